//! Pauses the attempts to reach a member by its name. Each of them is several DNS queries, and many tasks retry at once.
use std::{
    collections::HashMap,
    hash::{BuildHasher as _, RandomState},
    io,
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

use futures::future::{BoxFuture, ready};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::{Connection, Listener, Network};

const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// A member that has returned must be reached well within a lease.
const MAX_PAUSE: Duration = Duration::from_secs(3);
/// A failure is forgotten when nobody has asked for its address for this long.
const MEMORY: Duration = Duration::from_secs(60);

/// A network on which connecting fails at once for a while after it has failed, with the same error.
pub(crate) struct Backoff {
    network: Arc<dyn Network>,
    failures: Arc<Mutex<HashMap<String, Failure>>>,
}

struct Failure {
    kind: io::ErrorKind,
    text: String,
    pause: Duration,
    until: Instant,
}

impl Backoff {
    pub(crate) fn new(network: Arc<dyn Network>) -> Self {
        Self {
            network,
            failures: Arc::default(),
        }
    }
}

impl Network for Backoff {
    fn listen(&self, address: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        self.network.listen(address)
    }

    fn connect(&self, address: String) -> BoxFuture<'static, io::Result<Connection>> {
        if address.parse::<SocketAddr>().is_ok() {
            return self.network.connect(address);
        }
        if let Some(last) = self
            .failures
            .lock()
            .get(&address)
            .filter(|last| Instant::now() < last.until)
        {
            return Box::pin(ready(Err(io::Error::new(last.kind, last.text.clone()))));
        }
        let (connecting, failures) = (
            self.network.connect(address.clone()),
            Arc::clone(&self.failures),
        );
        Box::pin(async move {
            let connected = connecting.await;
            let mut failures = failures.lock();
            failures.retain(|_, failure| failure.until.elapsed() < MEMORY);
            let pause = failures
                .remove(&address)
                .map_or(FIRST_PAUSE, |last| MAX_PAUSE.min(2 * last.pause));
            if let Err(error) = &connected {
                let percent = 50 + RandomState::new().hash_one(&address) % 51;
                let until = Instant::now() + pause * percent as u32 / 100;
                failures.insert(
                    address,
                    Failure {
                        kind: error.kind(),
                        text: error.to_string(),
                        pause,
                        until,
                    },
                );
            }
            connected
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records when it was asked for a name, of which it knows none.
    #[derive(Default)]
    struct Unresolvable(Mutex<Vec<Instant>>);

    impl Network for Unresolvable {
        fn listen(&self, _: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
            unreachable!("nobody listens")
        }

        fn connect(&self, _: String) -> BoxFuture<'static, io::Result<Connection>> {
            self.0.lock().push(Instant::now());
            Box::pin(ready(Err(io::Error::other("no such host"))))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_name_is_looked_up_every_few_seconds_however_often_callers_retry() {
        let (dns, retry) = (Arc::new(Unresolvable::default()), Duration::from_millis(50));
        let network = Backoff::new(dns.clone());
        for _ in 0..1200 {
            let error = network
                .connect("discoverer-0:9095".to_owned())
                .await
                .err()
                .unwrap();
            assert_eq!(error.to_string(), "no such host");
            tokio::time::sleep(retry).await;
        }
        let lookups = dns.0.lock();
        assert!((20..=46).contains(&lookups.len()), "{}", lookups.len());
        assert!(
            lookups
                .windows(2)
                .all(|two| two[1] - two[0] <= MAX_PAUSE + retry)
        );
    }
}
