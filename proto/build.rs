//! Generates the messages, clients and servers from `proto/*.proto`.
fn main() -> std::io::Result<()> {
    let files = [
        "activity",
        "archive",
        "common",
        "cluster",
        "forwarding",
        "ingester",
        "pushdown",
        "querier",
        "raft",
        "remote",
        "ruler",
        "scrapes",
        "senders",
    ];
    let paths = files.map(|name| format!("proto/{name}.proto"));
    tonic_prost_build::configure().compile_protos(&paths, &["proto".to_owned()])
}
