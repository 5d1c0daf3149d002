//! The random choices of a seed.
use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(super) struct Dice {
    seed: u64,
    n_rolls: u64,
}

impl Dice {
    pub(super) const fn new(seed: u64) -> Self {
        Self { seed, n_rolls: 0 }
    }

    pub(super) fn below(&mut self, n: usize) -> usize {
        self.n_rolls += 1;
        (xxh3_64_with_seed(&self.n_rolls.to_le_bytes(), self.seed) % n as u64) as usize
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Picks one of `choices` that is not `current`.
    pub(super) fn other<T: Copy + PartialEq>(&mut self, current: T, choices: &[T]) -> T {
        let others = choices.iter().copied().filter(|choice| *choice != current);
        self.pick(&Vec::from_iter(others))
    }
}
