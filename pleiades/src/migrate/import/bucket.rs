//! Buckets of S3, Google Cloud Storage and Azure. `object_store` takes their settings from the environment, and uses the HTTP client of this program.
mod credentials;

use std::{
    fmt,
    fs::File,
    io::{Seek as _, Write as _},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, bail};
use futures::TryStreamExt as _;
use http_body_util::BodyExt as _;
use object_store::{
    ClientOptions, ObjectStore, ObjectStoreExt as _,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
        HttpResponseBody, HttpService,
    },
    path::Path,
};
use runtime::Components;
use tokio::{runtime::Handle, time::timeout};

/// How long a server may be silent.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The objects below a prefix.
pub(super) struct Bucket {
    store: Box<dyn ObjectStore>,
    prefix: String,
    scratch: PathBuf,
}

impl Bucket {
    /// Copies will be in the directory `scratch`. Blocks.
    pub(super) fn open(url: &str, scratch: PathBuf) -> anyhow::Result<Self> {
        let (scheme, rest) = url.split_once("://").unwrap_or_default();
        let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
        let mut settings = config::HttpClient::default();
        settings.proxy.from_environment = true;
        settings.tls.ca = fetch::aws_ca_bundle().filter(|_| scheme == "s3");
        let http = Http(Arc::new(fetch::Client::new(
            settings,
            &Components::system(),
        )));
        let store: Box<dyn ObjectStore> = match scheme {
            "s3" => Box::new(
                Handle::current()
                    .block_on(credentials::s3())
                    .with_bucket_name(name)
                    .with_http_connector(http)
                    .build()?,
            ),
            "gs" => Box::new(
                credentials::google()
                    .with_bucket_name(name)
                    .with_http_connector(http)
                    .build()?,
            ),
            "az" => Box::new(
                credentials::azure()
                    .with_container_name(name)
                    .with_http_connector(http)
                    .build()?,
            ),
            _ => bail!(
                "{scheme}:// is no source: name a server as http:// or https://, a folder, a file, or a bucket as s3://, gs:// or az://"
            ),
        };
        tempfile::tempfile_in(&scratch)
            .with_context(|| format!("cannot write to {}: set --scratch-dir", scratch.display()))?;
        Ok(Self {
            store,
            prefix: prefix.to_owned(),
            scratch,
        })
    }

    /// Returns the key of `name` as it is written. `Path::from` would encode characters such as `~`.
    fn path(&self, name: &str) -> anyhow::Result<Path> {
        let segments = self.prefix.split('/').chain(name.split('/'));
        let segments: Vec<&str> = segments.filter(|segment| !segment.is_empty()).collect();
        Ok(Path::parse(segments.join("/"))?)
    }

    pub(super) async fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        let found = self
            .store
            .list_with_delimiter(Some(&self.path(folder)?))
            .await
            .map_err(flat)?;
        let paths = found
            .objects
            .iter()
            .map(|object| &object.location)
            .chain(&found.common_prefixes);
        Ok(paths
            .filter_map(Path::filename)
            .map(str::to_owned)
            .collect())
    }

    /// Returns a copy without a name, which thus vanishes with the process.
    pub(super) async fn download(&self, name: &str) -> anyhow::Result<File> {
        let mut file = tempfile::tempfile_in(&self.scratch)?;
        let mut parts = self
            .store
            .get(&self.path(name)?)
            .await
            .map_err(flat)?
            .into_stream();
        while let Some(part) = timeout(TIMEOUT, parts.try_next())
            .await
            .context("the download stalls")?
            .map_err(flat)?
        {
            file.write_all(&part)
                .context("cannot write to --scratch-dir")?;
        }
        file.rewind()?;
        Ok(file)
    }
}

/// Returns `error` without its causes, which its text repeats.
fn flat(error: object_store::Error) -> anyhow::Error {
    anyhow::anyhow!("{error}")
}

#[derive(Clone)]
struct Http(Arc<fetch::Client>);

impl fmt::Debug for Http {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Http")
    }
}

impl HttpConnector for Http {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[tonic::async_trait]
impl HttpService for Http {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let request = http::Request::from_parts(head, body.collect().await?.to_bytes());
        let response = timeout(TIMEOUT, self.0.send(request))
            .await
            .map_err(|error| HttpError::new(HttpErrorKind::Timeout, error))?;
        let response = response.map_err(|error| HttpError::new(HttpErrorKind::Request, error))?;
        Ok(response.map(|body| {
            HttpResponseBody::new(
                body.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error)),
            )
        }))
    }
}
