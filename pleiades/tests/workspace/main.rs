//! The workspace as a whole: its layers, its documentation, and its roles working together.
mod architecture;
mod cluster;
mod docs;
mod floors;
mod logs;
