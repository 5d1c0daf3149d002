//! Processes that are killed when their test ends.
use std::{
    net::Ipv4Addr,
    process::{Output, Stdio},
    sync::atomic::{AtomicU16, Ordering},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader, Lines},
    process::{Child, ChildStdout, Command},
};

/// The binary under test.
pub(crate) const BINARY: &str = env!("CARGO_BIN_EXE_pleiades");

fn command() -> Command {
    clean(Command::new(BINARY))
}

/// Prepares `command` for a test: no standard input, killed on drop, and no `PLEIADES_` variables of the developer's
/// shell.
pub(crate) fn clean(mut command: Command) -> Command {
    command.stdin(Stdio::null()).kill_on_drop(true);

    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("PLEIADES_") {
            command.env_remove(name);
        }
    }
    command
}

/// Runs `pleiades` with `args` until it exits.
pub(crate) async fn pleiades(args: &[&str]) -> Output {
    output(command(), args).await
}

/// Runs `pleiades` like [`pleiades`], but without root's privilege to ignore file permissions.
pub(crate) async fn without_privileges(args: &[&str]) -> Output {
    if !rustix::process::geteuid().is_root() {
        return pleiades(args).await;
    }
    let mut command = clean(Command::new("setpriv"));
    command.args(["--bounding-set=-all", "--inh-caps=-all", "--"]);
    command.arg(BINARY);
    output(command, args).await
}

async fn output(mut command: Command, args: &[&str]) -> Output {
    let run = command.args(args).output();
    let limit = Duration::from_secs(150);
    let output = tokio::time::timeout(limit, run).await;
    output
        .unwrap_or_else(|_| panic!("pleiades {args:?} did not end within {limit:?}"))
        .expect("run pleiades")
}

/// A running `pleiades`, which is killed on drop.
pub(crate) struct Process {
    child: Child,
    stdout: Lines<BufReader<ChildStdout>>,
}

impl Process {
    /// Starts `pleiades` with `args`. Its standard error is that of the test.
    pub(crate) fn start(args: &[&str]) -> Self {
        Self::within(command(), args)
    }

    /// Starts `pleiades` through `command`, such as a shell.
    pub(crate) fn within(mut command: Command, args: &[&str]) -> Self {
        command.args(args).stdout(Stdio::piped());
        let mut child = command.spawn().expect("start pleiades");
        let stdout = child.stdout.take().expect("it is piped");
        Self {
            child,
            stdout: BufReader::new(stdout).lines(),
        }
    }

    /// Waits until the process prints `line`.
    pub(crate) async fn prints(&mut self, line: &str, limit: Duration) {
        let read = async {
            while let Some(printed) = self.stdout.next_line().await.expect("read its output") {
                if printed == line {
                    return;
                }
            }
            panic!("pleiades ended before it printed {line:?}");
        };
        let read = tokio::time::timeout(limit, read).await;
        read.unwrap_or_else(|_| panic!("pleiades did not print {line:?} within {limit:?}"));
    }

    /// Returns the process ID.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id().expect("it was not waited for")
    }

    /// Sends a signal.
    pub(crate) fn signal(&self, signal: Signal) {
        self::signal(self.pid(), signal);
    }

    /// Waits until the process exits. Returns true if it was successful.
    pub(crate) async fn ended(mut self, limit: Duration) -> bool {
        let status = tokio::time::timeout(limit, self.child.wait()).await;
        status
            .unwrap_or_else(|_| panic!("pleiades did not end within {limit:?}"))
            .expect("wait for pleiades")
            .success()
    }
}

/// Returns true if a process has released its files and locks. It may still be a zombie.
pub(crate) fn has_ended(pid: u32) -> bool {
    let Ok(status) = std::fs::read_to_string(format!("/proc/{pid}/status")) else {
        return true;
    };
    // The state is that of the main thread. The files stay open until the last thread has exited.
    status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n")
}

/// Sends `signal` to the process `pid`, if it exists.
pub(crate) fn signal(pid: u32, signal: Signal) {
    let pid = i32::try_from(pid).ok().and_then(Pid::from_raw);
    // The process may have exited.
    let _ = kill_process(pid.expect("process IDs are positive"), signal);
}

/// Returns a free address on a loopback host of its own, so that no other test takes the port of a process that is down.
pub(crate) fn free_address() -> String {
    static NEXT: AtomicU16 = AtomicU16::new(1);
    let [high, low] = NEXT.fetch_add(1, Ordering::Relaxed).to_be_bytes();
    let listener = runtime::free_listener_on(Ipv4Addr::new(127, 32, high, low));
    let address = listener.expect("find a free port").local_addr();
    address.expect("it is bound").to_string()
}
