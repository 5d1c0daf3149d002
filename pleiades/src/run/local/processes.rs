//! The processes of a local cluster. Each change of a member's state is written to `cluster.json`.
use std::{
    collections::HashMap, fs, fs::OpenOptions, path::PathBuf, process::Stdio, sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, bail};
use runtime::Components;
use rustix::{
    io::Errno,
    process::{Pid, Signal, kill_process},
};
use tokio::{
    process::Command,
    sync::mpsc,
    task::{AbortHandle, JoinSet},
};

use super::{
    layout::{self, ClusterSettings},
    ready,
    roster::{self, Member, Roster, State},
};

/// How long a member may take to stop before it is killed.
const GRACE: Duration = Duration::from_secs(15);

/// A change in the life of a member's process.
pub(super) enum Event {
    /// The process `pid` is ready.
    Ready { id: String, pid: u32 },
    /// The process `pid` has ended.
    Exited { id: String, pid: u32 },
}

/// The members of a cluster and their processes.
pub(super) struct Processes {
    pub(super) settings: ClusterSettings,
    pub(super) roster: Roster,
    program: PathBuf,
    client: Arc<fetch::Client>,
    events: mpsc::Receiver<Event>,
    notify: mpsc::Sender<Event>,
    watchers: JoinSet<()>,
    ready_watchers: HashMap<String, AbortHandle>,
    /// The size of each member's log when its current process started.
    log_offsets: HashMap<String, usize>,
}

impl Processes {
    /// The processes of `roster`, none of which has been started.
    pub(super) fn new(settings: ClusterSettings, roster: Roster) -> anyhow::Result<Self> {
        let client = fetch::Client::new(config::HttpClient::default(), &Components::system());
        let (notify, events) = mpsc::channel(64);
        let mut processes = Self {
            settings,
            roster: Roster::default(),
            program: std::env::current_exe().context("find this program")?,
            client: Arc::new(client),
            events,
            notify,
            watchers: JoinSet::new(),
            ready_watchers: HashMap::new(),
            log_offsets: HashMap::new(),
        };
        processes.set_roster(roster)?;
        Ok(processes)
    }

    /// Replaces the members, and writes the files that list them.
    pub(super) fn set_roster(&mut self, roster: Roster) -> anyhow::Result<()> {
        let path = layout::members_path(&self.settings.data_dir);
        roster::replace(&path, &layout::members_file_sd(&roster))?;
        self.roster = roster;
        self.roster.write(&self.settings.data_dir)
    }

    /// Waits for the next event of a process.
    pub(super) async fn event(&mut self) -> Event {
        self.events.recv().await.expect("this struct owns a sender")
    }

    /// Returns the IDs of all members.
    pub(super) fn ids(&self) -> Vec<String> {
        self.roster.members.iter().map(|m| m.id.clone()).collect()
    }

    /// Starts the process of `id` and watches it until it is ready and until it ends.
    pub(super) fn spawn(&mut self, id: &str) -> anyhow::Result<()> {
        let member = self.roster.get(id)?.clone();
        let log = self.settings.data_dir.join(format!("{id}.log"));
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&log)
            .with_context(|| format!("open {}", log.display()))?;
        let offset = log.metadata().map_or(0, |log| log.len() as usize);
        self.log_offsets.insert(id.to_owned(), offset);
        let mut child = Command::new(&self.program)
            .args(layout::command_line(&self.settings, &self.roster, &member))
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            // Ctrl-C must reach only this process, which then stops the members gracefully.
            .process_group(0)
            .spawn()
            .with_context(|| format!("start {id}"))?;
        let pid = child.id().context("a running process has an ID")?;
        self.update(id, |member| {
            member.pid = pid;
            member.state = State::Starting;
        })?;
        let (id, notify) = (id.to_owned(), self.notify.clone());
        let (client, http) = (Arc::clone(&self.client), member.http);
        let polled = (id.clone(), notify.clone());
        let handle = self.watchers.spawn(async move {
            ready::wait_until_ready(&client, &http).await;
            let (id, notify) = polled;
            // The receiver is closed only when the cluster stops.
            let _ = notify.send(Event::Ready { id, pid }).await;
        });
        self.ready_watchers.insert(id.clone(), handle);
        self.watchers.spawn(async move {
            // Whatever the exit status is, the process has ended.
            let _ = child.wait().await;
            let _ = notify.send(Event::Exited { id, pid }).await;
        });
        Ok(())
    }

    /// Applies an event to the roster.
    pub(super) fn apply(&mut self, event: Event) -> anyhow::Result<()> {
        match event {
            Event::Ready { id, pid } => self.update(&id, |member| {
                if member.pid == pid && member.state == State::Starting {
                    member.state = State::Running;
                }
            }),
            Event::Exited { id, pid } => {
                if let Some(watcher) = self.ready_watchers.remove(&id) {
                    watcher.abort();
                }
                self.update(&id, |member| {
                    if member.pid == pid {
                        member.state = State::Down;
                    }
                })
            }
        }
    }

    /// Changes the member `id` in the roster and writes the roster.
    pub(super) fn update(
        &mut self,
        id: &str,
        change: impl FnOnce(&mut Member),
    ) -> anyhow::Result<()> {
        if let Some(member) = self.roster.members.iter_mut().find(|m| m.id == id) {
            change(member);
        }
        self.roster.write(&self.settings.data_dir)
    }

    /// Returns the state of the member `id`.
    pub(super) fn state(&self, id: &str) -> anyhow::Result<State> {
        Ok(self.roster.get(id)?.state)
    }

    /// Sends a signal to the process of `id`. Fails if the member is down.
    pub(super) fn signal(&self, id: &str, signal: Signal) -> anyhow::Result<()> {
        let member = self.roster.get(id)?;
        if member.state == State::Down {
            bail!("{id} is down");
        }
        let pid = i32::try_from(member.pid).ok().and_then(Pid::from_raw);
        let pid = pid.with_context(|| format!("{id} has no process"))?;
        match kill_process(pid, signal) {
            // ESRCH: the process has just ended, and its event follows.
            Ok(()) | Err(Errno::SRCH) => Ok(()),
            Err(error) => {
                Err(error).with_context(|| format!("signal {id}, process {}", member.pid))
            }
        }
    }

    /// Stops `id` with SIGTERM, and with SIGKILL after the grace period.
    pub(super) async fn stop(&mut self, id: &str) -> anyhow::Result<()> {
        self.signal(id, Signal::TERM)?;
        // A frozen process handles SIGTERM only after it is resumed.
        self.signal(id, Signal::CONT)?;
        if tokio::time::timeout(GRACE, self.wait_until_down(id))
            .await
            .is_err()
        {
            tracing::warn!(id, "member did not stop in time, killing it");
            self.signal(id, Signal::KILL)?;
            self.wait_until_down(id).await?;
        }
        Ok(())
    }

    /// Waits until the process of `id` has ended.
    pub(super) async fn wait_until_down(&mut self, id: &str) -> anyhow::Result<()> {
        while self.state(id)? != State::Down {
            let event = self.event().await;
            self.apply(event)?;
        }
        Ok(())
    }

    /// Waits until `id` is ready. Fails with the end of its log if its process ends.
    pub(super) async fn wait_until_running(&mut self, id: &str) -> anyhow::Result<()> {
        loop {
            match self.state(id)? {
                State::Running | State::Paused => return Ok(()),
                State::Down => bail!(self.exit_message(id)),
                State::Starting => {}
            }
            let event = self.event().await;
            self.apply(event)?;
        }
    }

    /// Waits until all members are ready. Fails as soon as the process of any member ends.
    pub(super) async fn wait_until_all_running(&mut self) -> anyhow::Result<()> {
        loop {
            let first_in = |state| self.roster.members.iter().find(|m| m.state == state);
            if let Some(down) = first_in(State::Down) {
                bail!(self.exit_message(&down.id));
            }
            if first_in(State::Starting).is_none() {
                return Ok(());
            }
            let event = self.event().await;
            self.apply(event)?;
        }
    }

    /// Returns why a member ended unexpectedly: the error that it printed, or the last lines of its log.
    fn exit_message(&self, id: &str) -> String {
        let path = self.settings.data_dir.join(format!("{id}.log"));
        let log = fs::read_to_string(&path).unwrap_or_default();
        let offset = self.log_offsets.get(id).copied().unwrap_or_default();
        let lines: Vec<&str> = log.get(offset..).unwrap_or_default().lines().collect();
        let error = lines
            .iter()
            .rposition(|line| line.starts_with("pleiades: "));
        let start = error.unwrap_or(lines.len().saturating_sub(5));
        let last = lines[start..].join("\n");
        format!(
            "{id} ended unexpectedly; the end of {}:\n{last}",
            path.display()
        )
    }

    /// Stops all members, clients before the servers that they call. Returns the first error, after trying all members.
    pub(super) async fn stop_all(mut self) -> anyhow::Result<()> {
        let mut outcome = Ok(());
        for role in ["ruler", "querier", "ingester", "discoverer"] {
            let is_up = |member: &&Member| member.state != State::Down;
            let of_role = self.roster.of_role(role).filter(is_up);
            let ids: Vec<String> = of_role.map(|member| member.id.clone()).collect();
            // The members of a role stop concurrently; `stop` then waits for one after the other.
            for id in &ids {
                outcome = outcome.and(self.signal(id, Signal::TERM));
            }
            for id in &ids {
                if self.state(id)? != State::Down {
                    outcome = outcome.and(self.stop(id).await);
                }
            }
        }
        outcome
    }
}
