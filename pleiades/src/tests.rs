//! The tests that need the definition of the command line.
mod deploy;
mod reference;
mod surface;

use clap::CommandFactory as _;

#[test]
fn the_command_line_definition_is_valid() {
    super::Cli::command().debug_assert();
}
