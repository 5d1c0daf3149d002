//! Whole configuration and rule files.
mod corpus;
mod examples;
mod values;
mod verdicts;
