//! Gives processes another wall clock. Go programs such as Prometheus bypass the C library, and keep the real time.
use std::{
    ffi::OsStr,
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use tokio::process::Command;

use crate::{command, run};

/// A wall clock with an offset from the real one. Monotonic clocks are not affected.
#[derive(Debug)]
pub struct ShiftedClock {
    library: PathBuf,
    link: PathBuf,
}

impl ShiftedClock {
    /// Compiles a clock that is `seconds` ahead. Its files are in `dir`, an absolute path.
    pub async fn new(dir: &Path, seconds: i64) -> anyhow::Result<Self> {
        fs::write(dir.join("clock.c"), include_str!("clock.c"))?;
        let flags = ["-shared", "-fPIC", "-oclock.so", "clock.c"];
        run(command("cc").args(flags).current_dir(dir)).await?;
        let clock = Self {
            library: dir.join("clock.so"),
            link: dir.join("clock.offset"),
        };
        clock.set_offset(seconds)?;
        Ok(clock)
    }

    /// Returns a [`command`] that has this clock, as do the processes that it starts.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = command(program);
        command.env("LD_PRELOAD", &self.library);
        command.env("CLOCK_OFFSET_LINK", &self.link);
        command
    }

    /// Steps the clock to `seconds` ahead of the real time, in all its processes at once.
    pub fn set_offset(&self, seconds: i64) -> io::Result<()> {
        let new = self.link.with_extension("new");
        symlink(seconds.to_string(), &new)?;
        fs::rename(new, &self.link)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_clock_steps_in_both_directions() {
        let time = async |mut date: Command| -> i64 {
            run(date.arg("+%s")).await.unwrap().parse().unwrap()
        };
        // This test may itself run with a shifted clock.
        let real = || {
            let mut date = command("date");
            date.env_remove("LD_PRELOAD");
            date
        };
        let dir = tempfile::tempdir().unwrap();
        let clock = ShiftedClock::new(dir.path(), 0).await.unwrap();
        for offset in [400 * 86_400, -86_400] {
            clock.set_offset(offset).unwrap();
            let before = time(real()).await;
            let shifted = time(clock.command("date")).await;
            let after = time(real()).await;
            assert!((before..=after).contains(&(shifted - offset)), "{shifted}");
        }
    }
}
