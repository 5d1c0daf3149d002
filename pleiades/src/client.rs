//! The flags of all commands that call a server over HTTP.
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use config::HttpClient;
use fetch::{Client, Request};
use runtime::Components;

/// How a server is called.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct ClientArgs {
    /// A YAML file with the HTTP settings of a scrape job, such as basic_auth and tls_config.
    #[arg(long = "http.config.file", global = true)]
    http_config_file: Option<PathBuf>,
    /// A header for each request, as name=value. May be repeated.
    #[arg(long = "header", global = true, value_parser = header)]
    headers: Vec<(String, String)>,
    /// The team for which the requests are made, if the server has --teams.file. Join several with |.
    #[arg(long, global = true, value_parser = team)]
    team: Option<(String, String)>,
}

/// Parses `name=value` or `name: value`.
pub(crate) fn pair(text: &str) -> anyhow::Result<(String, String)> {
    let (name, value) = text.split_once(['=', ':']).context("write name=value")?;
    Ok((name.to_owned(), value.trim().to_owned()))
}

fn header(text: &str) -> anyhow::Result<(String, String)> {
    let (name, value) = pair(text)?;
    http::Request::builder().header(&name, &value).body(())?;
    Ok((name, value))
}

fn team(name: &str) -> anyhow::Result<(String, String)> {
    header(&format!("X-Scope-OrgID={name}"))
}

/// Returns the URL of a server that may be given as an address.
pub(crate) fn with_scheme(server: &str) -> String {
    let scheme = if server.contains("://") {
        ""
    } else {
        "http://"
    };
    format!("{scheme}{server}")
}

impl ClientArgs {
    pub(crate) fn of_file(http_config_file: Option<PathBuf>) -> Self {
        Self {
            http_config_file,
            ..Self::default()
        }
    }

    /// Returns the client, and a request for `path` at `server`, whose scheme may be left out.
    pub(crate) fn open(
        &self,
        server: &str,
        path: &str,
        timeout: Duration,
    ) -> anyhow::Result<(Client, Request)> {
        let read = |file: &Path| {
            anyhow::Ok(HttpClient::parse(
                &config::read_text(file)?,
                file.parent().unwrap_or(file),
            )?)
        };
        let settings = self.http_config_file.as_ref().map(|file| {
            read(file).with_context(|| format!("cannot use --http.config.file {}", file.display()))
        });
        let url = format!("{}{path}", with_scheme(server).trim_end_matches('/'));
        Ok((
            Client::new(
                settings.transpose()?.unwrap_or_default(),
                &Components::system(),
            ),
            Request::new(url, timeout).with_headers(self.headers.iter().chain(&self.team).cloned()),
        ))
    }
}
