//! One round: reads what is unsent of some groups, and waits until the receiver has answered for all of it.
use std::sync::Arc;

use model::Timestamp;
use tokio_util::sync::CancellationToken;
use tsdb::TsdbError;

use super::{
    Forwarding,
    chunk::Part,
    endpoint::Endpoint,
    lanes::{Effort, Lanes},
    packer::Packer,
    question::Question,
    queue::Queue,
    reader::{Next, Reader},
    relatives::Relations,
};

/// How many requests are prepared before the lanes get them.
const N_PREPARED: usize = 4;
/// After this many chunks, other work of the queues gets the core.
const MAX_CHUNKS: usize = 256;

/// The blocking half of a round.
pub(super) struct Round {
    reader: Reader,
    packer: Packer,
    /// The rows of a family that are packed next.
    borrowed: Option<Vec<Part>>,
}

/// Releases the claims of a round when it is dropped, also by a sender that is aborted.
struct Claims<'a>(&'a Queue);

/// A round of which the receiver has got everything.
pub(super) struct Finished {
    pub(super) effort: Effort,
    /// The earliest time that is left for later rounds.
    pub(super) left: Option<Timestamp>,
    /// Whether a family has further rows that could leave at once.
    pub(super) has_more: bool,
}

/// Why [`Round::prepare`] has returned.
enum Prepared {
    Some,
    Question(Question),
    /// All that it has is in requests.
    All,
    Stopped,
}

impl Round {
    pub(super) const fn new(reader: Reader, packer: Packer) -> Self {
        Self {
            reader,
            packer,
            borrowed: None,
        }
    }

    /// Returns `None` if the sender was stopped meanwhile. What the receiver has got is in the marks, also after an error.
    pub(super) async fn run(
        mut self,
        forwarding: &Arc<Forwarding>,
        endpoint: &Endpoint,
        relations: &Relations,
        n_lanes: usize,
    ) -> Result<Option<Finished>, TsdbError> {
        // Dropped after the lanes, which add the marks.
        let _claims = Claims(&endpoint.queue);
        let mut lanes = Lanes::start(endpoint, n_lanes);
        let (mut families, mut has_more) = (None, false);
        let is_whole = loop {
            let (stop, is_last) = (
                endpoint.stop.clone(),
                families.as_ref().is_none_or(Vec::is_empty),
            );
            let prepared;
            (prepared, self) = forwarding
                .compute(move || (self.prepare(&stop, is_last), self))
                .await;
            let Packer { ready, marks, .. } = &mut self.packer;
            if !lanes
                .send(std::mem::take(ready), std::mem::take(marks))
                .await
            {
                break Ok(false);
            }
            match prepared {
                Ok(Prepared::Some) => {}
                Ok(Prepared::Question(question)) => match relations.answer(question).await {
                    Ok(answer) => self.reader.set_answer(answer),
                    Err(error) => break Err(error),
                },
                Ok(Prepared::All) => {
                    let families = families.get_or_insert_with(|| endpoint.queue.active_families());
                    let Some(group) = families.pop() else {
                        break Ok(true);
                    };
                    match relations.lead(group).await {
                        Ok(Some(borrowed)) => {
                            has_more |= borrowed.has_more;
                            self.borrowed = Some(borrowed.parts);
                        }
                        Ok(None) => {}
                        Err(error) => break Err(error),
                    }
                }
                Ok(Prepared::Stopped) => break Ok(false),
                Err(error) => break Err(error),
            }
        };
        let effort = lanes.finish().await;
        let (true, Some(effort)) = (is_whole?, effort) else {
            return Ok(None);
        };
        let reader = self.reader;
        let left = forwarding.compute(move || reader.finish()).await?.since;
        Ok(Some(Finished {
            effort,
            left,
            has_more,
        }))
    }

    /// Prepares the next requests. Unless it `is_last`, those that are not full stay open for further families. Blocks.
    fn prepare(&mut self, stop: &CancellationToken, is_last: bool) -> Result<Prepared, TsdbError> {
        let mut n_chunks = 0;
        let end = loop {
            if self.packer.ready.len() >= N_PREPARED || n_chunks == MAX_CHUNKS {
                return Ok(Prepared::Some);
            }
            if !self.packer.is_idle() {
                self.packer.pack();
                continue;
            }
            if stop.is_cancelled() {
                break Ok(Prepared::Stopped);
            }
            n_chunks += 1;
            let borrowed = self.borrowed.take().map(Next::Chunk);
            match borrowed.map_or_else(|| self.reader.next(), Ok) {
                Ok(Next::Chunk(parts)) => self.packer.begin(parts),
                Ok(Next::Question(question)) => return Ok(Prepared::Question(question)),
                Ok(Next::End) if is_last => break Ok(Prepared::All),
                Ok(Next::End) => return Ok(Prepared::All),
                Err(error) => break Err(error),
            }
        };
        self.packer.flush();
        end
    }
}

impl Drop for Claims<'_> {
    fn drop(&mut self) {
        self.0.shared.lock().families.release_all();
    }
}
