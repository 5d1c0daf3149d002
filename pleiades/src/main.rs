//! The commands are in the library, which cargo can compile while it still optimizes the roles. A binary would have to wait for them.
use std::process::ExitCode;

fn main() -> ExitCode {
    pleiades::main()
}
