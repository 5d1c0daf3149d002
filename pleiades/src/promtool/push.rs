//! `pleiades push metrics`: sends pages of metrics by remote write.
use std::{collections::BTreeMap, path::PathBuf};

use anyhow::{Context as _, ensure};
use exposition::{Entry, Format, Parser};
use model::{Labels, Metadata, Millis, Sample};
use remote::{Encoder, Version};
use runtime::{Clock as _, SystemClock};

use crate::{
    client::{ClientArgs, pair},
    print,
};

/// What is sent.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Send files in the text format. Samples without a timestamp get the current time.
    Metrics(Metrics),
}

/// Arguments of `push metrics`.
#[derive(Debug, clap::Args)]
pub(crate) struct Metrics {
    /// The URL of the receiver. Give it by position or as --url.
    server: String,
    /// The files. Without any, standard input is read.
    files: Vec<PathBuf>,
    /// A label for the series that lack it, as name=value. May be repeated.
    #[arg(long = "label", default_value = "job=promtool", value_parser = pair)]
    labels: Vec<(String, String)>,
    /// How long a request may take.
    #[arg(long, default_value = "30s", value_parser = model::parse_duration)]
    timeout: Millis,
    /// prometheus.WriteRequest, or io.prometheus.write.v2.Request for remote write 2.0.
    #[arg(long = "protobuf_message", default_value_t)]
    version: Version,
    /// The path of the receiver. Defaults to /api/v1/write if the URL has none.
    #[arg(long = "remote-write.path")]
    path: Option<String>,
}

pub(crate) async fn run(
    Command::Metrics(args): Command,
    client: &ClientArgs,
) -> anyhow::Result<()> {
    if args.files.is_empty() {
        print("Parsing standard input");
        args.send(client, &std::io::read_to_string(std::io::stdin())?)
            .await?;
        print("  SUCCESS: metrics pushed to remote write.");
    }
    for file in &args.files {
        print(&format!("Parsing metrics file {}", file.display()));
        async { args.send(client, &config::read_text(file)?).await }
            .await
            .with_context(|| file.display().to_string())?;
        print(&format!(
            "  SUCCESS: metrics file {} pushed to remote write.",
            file.display()
        ));
    }
    Ok(())
}

impl Metrics {
    async fn send(&self, client: &ClientArgs, page: &str) -> anyhow::Result<()> {
        let has_path = self
            .server
            .replacen("://", "", 1)
            .trim_end_matches('/')
            .contains('/');
        let path = self
            .path
            .as_deref()
            .unwrap_or(if has_path { "" } else { "/api/v1/write" });
        let (client, request) = client.open(&self.server, path, self.timeout.to_std())?;
        let body = remote::compress(&self.encode(page)?).into();
        let response = client
            .submit(
                &request.with_headers(self.version.headers()),
                self.version.content_type(),
                body,
            )
            .await?;
        ensure!(response.status.is_success(), "{}", response.error());
        Ok(())
    }

    fn encode(&self, page: &str) -> anyhow::Result<Vec<u8>> {
        let page = page.replace("\r\n", "\n").replace('\r', "\n") + "\n";
        let (mut parser, mut encoder) = (
            Parser::new(page.as_bytes(), Format::Text),
            Encoder::new(self.version),
        );
        let (defaults, now, mut metadata) = (
            Labels::from_pairs(self.labels.clone()),
            SystemClock.now(),
            BTreeMap::<_, Metadata>::new(),
        );
        while let Some(entry) = parser.next() {
            let line = || format!("line {}", parser.line());
            match entry.with_context(line)? {
                Entry::Help { metric, help } => {
                    metadata.entry(metric).or_default().help = help.into()
                }
                Entry::Type { metric, kind } => {
                    metadata.entry(metric).or_default().metric_type = kind
                }
                Entry::Series(series) => {
                    let (labels, sample) = (
                        series.labels().with_context(line)?.with_defaults(&defaults),
                        Sample {
                            at: series.timestamp.unwrap_or(now),
                            value: series.value,
                        },
                    );
                    let family = ["", "_bucket", "_sum", "_count"].iter().find_map(|suffix| {
                        metadata.get(labels.metric_name().strip_suffix(suffix)?)
                    });
                    encoder.add(&remote::Entry {
                        metadata: family,
                        ..remote::Entry::new(&labels, sample)
                    });
                }
                Entry::Unit { .. } | Entry::Comment(_) => {}
            }
        }
        metadata
            .iter()
            .for_each(|(metric, metadata)| encoder.add_metadata(metric, metadata));
        let message = encoder.finish();
        ensure!(
            message.len() < 1 << 30,
            "the request would have more than 1 GiB; split the file"
        );
        Ok(message)
    }
}
