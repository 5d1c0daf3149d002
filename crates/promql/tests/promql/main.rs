//! Parsing and evaluation through the public interface.
mod coverage;
mod parse;
mod promqltest;
