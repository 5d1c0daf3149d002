//! The methods of [`Tsdb`](super::Tsdb). Each calls an operation, such as `Appender` or `Compactor`, which borrows only the parts of the
//! database that it uses.
mod read;
mod upkeep;
mod write;
