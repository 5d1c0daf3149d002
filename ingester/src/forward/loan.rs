//! A holder **lends** the unsent rows of its members of a family to the leader. They count as sent when the leader's marks say so.
use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use futures::TryStreamExt as _;
use model::{GroupKey, Millis, TimeRange, Timestamp};
use proto::v1::{self, loan_response::Content};
use tonic::Status;
use tsdb::TsdbError;
use xxhash_rust::xxh3::xxh3_64;

use super::{
    Forwarding, LastRows,
    chunk::{Part, closed},
    peers::Peer,
    plan::{MAX_REPAIR, Window},
    pushed::gap_end,
    question::Question,
    reader::{Next, Reader, Terms},
    relatives::Relations,
    scraped::{is_end, time_of},
};

/// How long another ingester may take to read and pass its rows.
const LOAN_TIME: Duration = Duration::from_secs(30);

/// What a holder has of some members up to a time.
pub(super) enum Loan {
    /// All their unsent rows.
    Parts(Vec<Part>),
    /// The row of this time has to wait, and with it the later rows of all members.
    Waits(Timestamp),
}

/// The blocking half of a loan.
struct Reading {
    reader: Reader,
    parts: Vec<Part>,
}

impl Loan {
    const REFUSED: Self = Self::Waits(Timestamp::MIN);
}

impl Relations {
    /// Borrows the rows of `groups` up to `until` from their `holder`, or from this ingester. `live` are all live members of their family.
    pub(super) async fn borrow_from(
        &self,
        holder: Option<&Peer>,
        groups: &[GroupKey],
        live: &[GroupKey],
        until: Timestamp,
    ) -> Result<Loan, TsdbError> {
        let Some(peer) = holder else {
            return self.read_loan(groups, until).await;
        };
        let request = v1::LoanRequest {
            name: self.queue.name.clone(),
            live: live.iter().map(|group| group.0).collect(),
            groups: groups.iter().map(|group| group.0).collect(),
            until_millis: until.as_millis(),
            marks: self.queue.marks.lock().of_members(groups),
        };
        let call = peer.call_within(LOAN_TIME, request, async |mut client, request| {
            let messages = client.lend_rows(request).await?.into_inner();
            messages.try_collect().await.map(tonic::Response::new)
        });
        let loan = match call.await {
            Ok(messages) => self.forwarding.compute(|| loan_of(messages)).await,
            Err(status) => Err(status),
        };
        Ok(loan.unwrap_or_else(|status| {
            self.record_failure(peer, &status);
            Loan::REFUSED
        }))
    }

    /// Answers the `request` of a leader.
    pub(super) async fn lend(
        &self,
        request: v1::LoanRequest,
    ) -> Result<Vec<v1::LoanResponse>, TsdbError> {
        let [groups, live] =
            [request.groups, request.live].map(|all| Vec::from_iter(all.into_iter().map(GroupKey)));
        let is_claimed = {
            // From now on, no round of this ingester sends them alone.
            let families = &mut self.queue.shared.lock().families;
            families.join(&live);
            families.has_claimed(&groups)
        };
        let now = self.forwarding.node.now();
        self.queue.marks.lock().add_messages(request.marks, now);
        let loan = if is_claimed {
            Loan::REFUSED
        } else {
            let until = Timestamp::from_millis(request.until_millis);
            self.read_loan(&groups, until).await?
        };
        let targets = self.sends_metadata.then(|| self.forwarding.targets.clone());
        let encode = move || {
            let (parts, waiting_millis) = match loan {
                Loan::Parts(parts) => (parts, None),
                Loan::Waits(at) => (Vec::new(), Some(at.as_millis())),
            };
            let parts = (parts.into_iter()).flat_map(|part| part.into_messages(targets.as_ref()));
            let end = Content::End(v1::LoanEnd { waiting_millis });
            let contents = parts.map(Content::Part).chain([end]).map(Some);
            Vec::from_iter(contents.map(|content| v1::LoanResponse { content }))
        };
        Ok(self.forwarding.compute(encode).await)
    }

    async fn read_loan(&self, groups: &[GroupKey], until: Timestamp) -> Result<Loan, TsdbError> {
        for group in groups {
            if let Some(slot) = self.copy_after_removal(*group, until).await? {
                return Ok(Loan::Waits(slot));
            }
        }
        let mut windows = self.windows(groups);
        if windows.len() < groups.len() {
            return Ok(Loan::REFUSED);
        }
        let pushed = windows.iter().filter(|(group, _)| group.is_pushed());
        let pushed_end = pushed.map(|(_, window)| window.pushed_end).min();
        if let Some(end) = pushed_end.filter(|end| *end <= until) {
            return Ok(Loan::Waits(end));
        }
        // The holder sends the gap of a pushed group itself.
        windows.retain(|group, window| {
            !group.is_pushed() || gap_end(&self.queue, *group, *window).is_none()
        });
        let members = || self.queue.shared.lock().families.members(groups);
        let known = members();
        let (forwarding, queue) = (Arc::clone(&self.forwarding), Arc::clone(&self.queue));
        let (oldest_marked, has_peers) = (self.oldest_marked(), self.has_peers());
        let open = move || {
            for (group, window) in &mut windows {
                *window = forwarding.lent_window(*group, *window, until)?;
            }
            let receipt = forwarding.new_receipt();
            let reader = Reader::new(forwarding, queue, windows, oldest_marked, has_peers);
            Ok::<_, TsdbError>(Reading {
                reader: reader.for_loan(Terms { until, receipt }),
                parts: Vec::new(),
            })
        };
        let mut reading = self.forwarding.compute(open).await?;
        loop {
            let question;
            (question, reading) =
                (self.forwarding.compute(move || (reading.read(), reading))).await;
            match question? {
                Some(question) => reading.reader.set_answer(self.answer(question).await?),
                None => break,
            }
        }
        Ok(match reading.reader.left.first_waiting {
            // The rows have a series of a group that the leader has not asked for.
            _ if members() != known => Loan::REFUSED,
            Some(at) if at <= until => Loan::Waits(at),
            _ => Loan::Parts(std::mem::take(&mut reading.parts)),
        })
    }

    /// Copies what other replicas have scraped of `group` since its removal and up to `until`. Returns the first missing slot if more may come.
    async fn copy_after_removal(
        &self,
        group: GroupKey,
        until: Timestamp,
    ) -> Result<Option<Timestamp>, TsdbError> {
        let removed = self.forwarding.removed_targets.first_missing_slot(group);
        let Some(Ok(slots)) = removed.map(|slot| TimeRange::new(slot, until)) else {
            return Ok(None);
        };
        let rows = (self.forwarding.storage).with_db(move |db| db.headers(group, slots));
        let last = rows.await?.into_iter().rfind(|row| !is_end(row));
        let start = last.map_or(slots.start(), |row| row.slot + Millis::new(1));
        let Ok(slots) = TimeRange::new(start, until) else {
            return Ok(None);
        };
        let may_get_rows = self.copy_rows(group, slots).await == LastRows::Unknown;
        let is_recent = self.forwarding.node.now() - start < MAX_REPAIR;
        Ok(Some(start).filter(|_| may_get_rows && is_recent))
    }
}

impl Forwarding {
    /// Returns the part of `window` that a loan of `group` up to `until` reads. Blocks.
    fn lent_window(
        &self,
        group: GroupKey,
        mut window: Window,
        until: Timestamp,
    ) -> Result<Window, TsdbError> {
        if group.is_pushed() {
            (window.end, window.pushed_end) = (until + Millis::new(1), until + Millis::new(1));
        } else if let Some(slots) = closed(&(until..window.end)) {
            // The first row after the loan keeps the overflow of later ones back.
            let later = self.storage.db.headers(group, slots)?;
            if let Some(next) = later.iter().find(|row| time_of(row) > until) {
                window.end = next.slot + Millis::new(1);
            }
        }
        Ok(window)
    }

    /// Returns a key that no other loan of any ingester has had.
    fn new_receipt(&self) -> u64 {
        let (node, now) = (
            u64::from(self.node.id().0),
            self.node.now().as_millis() as u64,
        );
        let numbers = [node, now, self.n_loans.fetch_add(1, Relaxed)];
        xxh3_64(numbers.map(u64::to_le_bytes).as_flattened())
    }
}

impl Reading {
    /// Reads up to the end, or up to a question. Blocks.
    fn read(&mut self) -> Result<Option<Question>, TsdbError> {
        loop {
            match self.reader.next()? {
                Next::Chunk(parts) => self.parts.extend(parts),
                Next::Question(question) => return Ok(Some(question)),
                Next::End => return Ok(None),
            }
        }
    }
}

fn loan_of(messages: Vec<v1::LoanResponse>) -> Result<Loan, Status> {
    let mut parts = Vec::new();
    for content in messages.into_iter().filter_map(|message| message.content) {
        match content {
            Content::Part(part) => parts.push(Part::of_message(part)?),
            Content::End(end) => {
                let waiting = end.waiting_millis.map(Timestamp::from_millis);
                return Ok(waiting.map_or(Loan::Parts(parts), Loan::Waits));
            }
        }
    }
    Err(Status::data_loss("the loan ended early"))
}
