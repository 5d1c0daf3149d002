//! Whole pages in each format.
mod client;
mod combined;
mod common;
mod conformance;
mod entries;
mod messages;
mod pages;
mod properties;
mod protobuf;
mod protobuf_page;
mod show;
