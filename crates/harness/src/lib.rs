//! Runs real servers on loopback for the end-to-end tests and for `loadtest`. It needs Linux.
//!
//! [`ServerCommand`] starts one process, and [`Cluster`] starts `pleiades local up`. Both give an [`Api`], and kill their processes
//! on drop. [`Wait`] and [`until`] poll a condition. Each error names the command or request that failed.
mod api;
mod clock;
mod cluster;
mod process;
mod query;
mod server;
mod wait;

pub use self::{
    api::{Api, write_request},
    clock::ShiftedClock,
    cluster::{Cluster, Member, Ring},
    process::{Process, command, run},
    query::{Query, Series},
    server::{ServerCommand, free_address},
    wait::{TIMEOUT, Wait, equal, until},
};
