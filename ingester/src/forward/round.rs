//! One round: reads what is unsent of some groups, and waits until the receiver has answered for all of it.
use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use tsdb::TsdbError;

use super::{
    Forwarding,
    endpoint::Endpoint,
    lanes::{Effort, Lanes},
    packer::Packer,
    reader::{Left, Next, Reader},
    relatives::{Question, Relations},
};

/// How many requests are prepared before the lanes get them.
const N_PREPARED: usize = 4;
/// After this many chunks, other work of the queues gets the core.
const MAX_CHUNKS: usize = 256;

/// The blocking half of a round.
pub(super) struct Round {
    pub(super) reader: Reader,
    pub(super) packer: Packer,
}

/// A round of which the receiver has got everything.
pub(super) struct Finished {
    pub(super) effort: Effort,
    pub(super) left: Left,
}

/// Why [`Round::prepare`] has returned.
enum Prepared {
    Some,
    Question(Question),
    All,
    Stopped,
}

impl Round {
    /// Returns `None` if the sender was stopped meanwhile. What the receiver has got is in the marks, also after an error.
    pub(super) async fn run(
        mut self,
        forwarding: &Arc<Forwarding>,
        endpoint: &Endpoint,
        relations: &Relations,
        n_lanes: usize,
    ) -> Result<Option<Finished>, TsdbError> {
        let mut lanes = Lanes::start(endpoint, n_lanes);
        let is_whole = loop {
            let stop = endpoint.stop.clone();
            let prepared;
            (prepared, self) = forwarding
                .compute(move || (self.prepare(&stop), self))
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
                Ok(Prepared::Question(question)) => {
                    self.reader.set_relatives(relations.answer(question).await)
                }
                Ok(Prepared::All) => break Ok(true),
                Ok(Prepared::Stopped) => break Ok(false),
                Err(error) => break Err(error),
            }
        };
        let (effort, left) = (lanes.finish().await, self.reader.left);
        is_whole.map(|is_whole| {
            effort
                .filter(|_| is_whole)
                .map(|effort| Finished { effort, left })
        })
    }

    /// Prepares the next requests. Blocks.
    fn prepare(&mut self, stop: &CancellationToken) -> Result<Prepared, TsdbError> {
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
            match self.reader.next() {
                Ok(Next::Chunk(parts)) => self.packer.begin(parts),
                Ok(Next::Question(question)) => return Ok(Prepared::Question(question)),
                Ok(Next::End) => break Ok(Prepared::All),
                Err(error) => break Err(error),
            }
        };
        self.packer.flush();
        end
    }
}
