//! One direction of a connection.
use std::{
    collections::VecDeque,
    io,
    pin::Pin,
    task::{Context, Poll, Waker},
    time::Duration,
};

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::{Ends, Network};
use crate::host::Host;

/// The bytes that a pipe holds before its writer has to wait.
const CAPACITY: usize = 1 << 20;

/// The number of a [`Pipe`].
pub(super) type PipeId = u64;

/// One direction of a connection: messages on their way, and those that have arrived.
pub(super) struct Pipe {
    pub(super) from: Host,
    pub(super) to: Host,
    pub(super) ends: Ends,
    /// The messages on their way with the time of their arrival. `None` is the end of the stream.
    sent: VecDeque<(Duration, Option<Bytes>)>,
    arrived: VecDeque<Bytes>,
    n_bytes: usize,
    /// The time of the last write, and the bytes of all writes at that time.
    burst: (Duration, usize),
    /// Whether the end of the stream has arrived.
    is_ended: bool,
    is_reset: bool,
    has_reader: bool,
    has_writer: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl Pipe {
    pub(super) fn new(from: Host, to: Host, ends: Ends) -> Self {
        Self {
            from,
            to,
            ends,
            sent: VecDeque::new(),
            arrived: VecDeque::new(),
            n_bytes: 0,
            burst: (Duration::ZERO, 0),
            is_ended: false,
            is_reset: false,
            has_reader: true,
            has_writer: true,
            reader: None,
            writer: None,
        }
    }

    /// Delivers the messages that arrive up to `now`. Returns the reader if it waits for them.
    pub(super) fn deliver(&mut self, now: Duration) -> Option<Waker> {
        let mut has_arrived = false;
        while let Some((_, message)) = self.sent.pop_front_if(|(at, _)| *at <= now) {
            match message {
                Some(bytes) => self.arrived.push_back(bytes),
                None => self.is_ended = true,
            }
            has_arrived = true;
        }
        self.reader.take_if(|_| has_arrived)
    }

    /// Counts a write of `n_bytes`. Returns the bytes of all writes at `now`, which share their packets.
    pub(super) fn add_to_burst(&mut self, n_bytes: usize, now: Duration) -> usize {
        let earlier = if self.burst.0 == now { self.burst.1 } else { 0 };
        self.burst = (now, earlier + n_bytes);
        self.burst.1
    }

    /// Makes all operations fail. Returns those who wait for one.
    pub(super) fn reset(&mut self) -> impl Iterator<Item = Waker> + use<> {
        self.is_reset = true;
        self.reader.take().into_iter().chain(self.writer.take())
    }

    /// Sends a message that arrives at `at`, but not before earlier ones.
    fn send(&mut self, at: Duration, message: Option<Bytes>) {
        let last = self.sent.back().map_or(Duration::ZERO, |(at, _)| *at);
        self.n_bytes += message.as_ref().map_or(0, Bytes::len);
        self.sent.push_back((at.max(last), message));
    }
}

/// One end of a connection.
pub(super) struct End {
    network: Network,
    incoming: PipeId,
    outgoing: PipeId,
}

impl End {
    pub(super) fn new(network: Network, incoming: PipeId, outgoing: PipeId) -> Self {
        Self {
            network,
            incoming,
            outgoing,
        }
    }

    /// Ends the outgoing stream.
    fn finish(&self) {
        let mut state = self.network.0.lock();
        let at = state.arrival(self.outgoing, 0);
        if let Some(pipe) = state.pipes.get_mut(&self.outgoing) {
            pipe.send(at, None);
        }
    }
}

impl AsyncRead for End {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut state = self.network.0.lock();
        let pipe = state.pipes.get_mut(&self.incoming);
        let Some(pipe) = pipe.filter(|pipe| !pipe.is_reset) else {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        };
        let Some(mut bytes) = pipe.arrived.pop_front() else {
            if pipe.is_ended {
                return Poll::Ready(Ok(()));
            }
            pipe.reader = Some(cx.waker().clone());
            return Poll::Pending;
        };
        let n = bytes.len().min(buf.remaining());
        buf.put_slice(&bytes.split_to(n));
        if !bytes.is_empty() {
            pipe.arrived.push_front(bytes);
        }
        pipe.n_bytes -= n;
        let writer = pipe.writer.take();
        drop(state);
        writer.into_iter().for_each(Waker::wake);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for End {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut state = self.network.0.lock();
        let at = state.arrival(self.outgoing, bytes.len());
        let state = &mut *state;
        let pipe = state.pipes.get_mut(&self.outgoing);
        let Some(pipe) = pipe.filter(|pipe| !pipe.is_reset) else {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        };
        if !pipe.has_reader {
            // The writer learns it from the end of the incoming stream.
            return Poll::Ready(Ok(bytes.len()));
        }
        if pipe.n_bytes >= CAPACITY {
            pipe.writer = Some(cx.waker().clone());
            return Poll::Pending;
        }
        let n = bytes.len().min(CAPACITY - pipe.n_bytes);
        if n > 0 {
            pipe.send(at, Some(Bytes::copy_from_slice(&bytes[..n])));
            state.trace.record_message(pipe.from, pipe.to, n);
        }
        Poll::Ready(Ok(n))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.finish();
        Poll::Ready(Ok(()))
    }
}

impl Drop for End {
    fn drop(&mut self) {
        self.finish();
        let mut state = self.network.0.lock();
        let mut writer = None;
        if let Some(pipe) = state.pipes.get_mut(&self.incoming) {
            pipe.has_reader = false;
            writer = pipe.writer.take();
        }
        if let Some(pipe) = state.pipes.get_mut(&self.outgoing) {
            pipe.has_writer = false;
        }
        for id in [self.incoming, self.outgoing] {
            let is_unused = |pipe: &Pipe| !pipe.has_reader && !pipe.has_writer;
            if state.pipes.get(&id).is_some_and(is_unused) {
                state.pipes.remove(&id);
            }
        }
        drop(state);
        writer.into_iter().for_each(Waker::wake);
    }
}
