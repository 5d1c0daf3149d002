//! Checks passwords and remembers the results, since a check takes tens of milliseconds.
use std::{
    collections::{HashMap, HashSet, hash_map::RandomState},
    hash::BuildHasher as _,
    sync::Arc,
};

use config::WebConfig;
use parking_lot::Mutex;
use runtime::Offload;

/// The most wrong logins that are remembered.
const MAX_WRONG: usize = 10_000;

/// The results so far. They outlast a reload: each is for a user, a password and a bcrypt hash.
#[derive(Default)]
pub(crate) struct Passwords {
    results: Arc<Mutex<Results>>,
    random: RandomState,
    /// One password is checked at a time, as in Prometheus.
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// Keyed hashes of logins.
#[derive(Default)]
struct Results {
    /// One for each user, so that nobody else can displace it.
    correct: HashMap<String, u64>,
    wrong: HashSet<u64>,
}

impl Passwords {
    /// Returns whether `user` has this `password`. Waits only if that was not asked before.
    pub(crate) async fn is_correct(&self, config: &WebConfig, user: &str, password: &str) -> bool {
        // An unknown user takes as long as a wrong password.
        let own = config.users.get(user);
        let Some(hash) = own.or_else(|| config.users.values().next()) else {
            return false;
        };
        let (is_user, login) = (
            own.is_some(),
            self.random
                .hash_one((user, password, own.map(|hash| hash.reveal()))),
        );
        let known = || self.results.lock().get(user, login);
        if let Some(is_correct) = known() {
            return is_correct;
        }
        let turn = Arc::clone(&self.turn).lock_owned().await;
        // A sender begins with many requests at once.
        if let Some(is_correct) = known() {
            return is_correct;
        }
        let (results, hash, user, password) = (
            Arc::clone(&self.results),
            hash.clone(),
            user.to_owned(),
            password.to_owned(),
        );
        // This ends, and its result stays, even if the client is gone.
        let check = move || {
            let is_correct = bcrypt::verify(password, hash.reveal()).unwrap_or(false) && is_user;
            results.lock().insert(user, login, is_correct);
            drop(turn);
            is_correct
        };
        Offload::Threads.run(check).await
    }
}

impl Results {
    fn get(&self, user: &str, login: u64) -> Option<bool> {
        let is_correct = self.correct.get(user) == Some(&login);
        (is_correct || self.wrong.contains(&login)).then_some(is_correct)
    }

    fn insert(&mut self, user: String, login: u64, is_correct: bool) {
        if is_correct {
            self.correct.insert(user, login);
            return;
        }
        if self.wrong.len() >= MAX_WRONG {
            self.wrong.clear();
        }
        self.wrong.insert(login);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    fn config(users: &[(&str, &str)]) -> WebConfig {
        let lines = String::from_iter(
            users
                .iter()
                .map(|(user, hash)| format!("  {user}: {hash}\n")),
        );
        WebConfig::parse(&format!("basic_auth_users:\n{lines}"), "".as_ref()).unwrap()
    }

    #[tokio::test]
    async fn a_result_needs_no_turn_until_the_hash_of_its_user_changes() {
        let (passwords, [old, new]) = (
            Passwords::default(),
            ["old", "new"].map(|text| bcrypt::hash(text, 4).unwrap()),
        );
        let before = config(&[("stays", &old), ("changes", &old), ("leaves", &old)]);
        for user in ["stays", "changes", "leaves", "joins"] {
            assert_eq!(
                passwords.is_correct(&before, user, "old").await,
                user != "joins"
            );
        }
        for other in 0..2 * MAX_WRONG as u64 {
            passwords
                .results
                .lock()
                .insert(other.to_string(), other, other % 4 == 0);
        }
        assert!(!passwords.is_correct(&before, "stays", "new").await);

        let after = config(&[("stays", &old), ("changes", &new), ("joins", &old)]);
        let of_another_login = passwords.turn.lock().await;
        let at_once = ["old", "new"].map(|password| {
            passwords
                .is_correct(&after, "stays", password)
                .now_or_never()
        });
        assert_eq!(at_once, [Some(true), Some(false)]);
        drop(of_another_login);
        for user in ["changes", "leaves", "joins"] {
            assert_eq!(
                passwords.is_correct(&after, user, "old").await,
                user == "joins"
            );
        }
    }
}
