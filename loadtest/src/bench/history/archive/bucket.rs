//! An S3 server that lists and reads the files of a directory, and answers each request late.
use std::{
    collections::BTreeSet,
    fmt::Write as _,
    fs::{self, File},
    io,
    net::SocketAddr,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use axum::{
    Router,
    extract::{Request, State},
    response::{IntoResponse as _, Response},
    serve::ListenerExt as _,
};
use chrono::{DateTime, SecondsFormat, Utc};
use http::{StatusCode, header};
use tokio::{net::TcpListener, task::JoinSet};

/// A running server, which ends when it is dropped.
pub(super) struct SlowBucket {
    address: SocketAddr,
    files: Arc<Files>,
    _server: JoinSet<io::Result<()>>,
}

struct Files {
    folder: PathBuf,
    delay: Duration,
    /// The name and the size of each download from a pack.
    downloads: Mutex<Vec<(String, u64)>>,
}

impl SlowBucket {
    /// The flag of a reader.
    pub(super) const FLAG: &str = "--archive.url=s3://bucket";

    pub(super) async fn start(folder: PathBuf, delay: Duration) -> anyhow::Result<Self> {
        let files = Arc::new(Files {
            folder,
            delay,
            downloads: Mutex::default(),
        });
        let listener = TcpListener::bind(harness::free_address()).await?;
        let (address, mut server) = (listener.local_addr()?, JoinSet::new());
        let listener = listener.tap_io(|stream| drop(stream.set_nodelay(true)));
        let router = Router::new()
            .fallback(answer)
            .with_state(Arc::clone(&files));
        server.spawn(axum::serve(listener, router).into_future());
        Ok(Self {
            address,
            files,
            _server: server,
        })
    }

    /// Returns the variables of a reader. Without keys, it would ask the metadata address of a cloud for some.
    pub(super) fn environment(&self) -> [(&'static str, String); 4] {
        [
            ("AWS_ENDPOINT", format!("http://{}", self.address)),
            ("AWS_ALLOW_HTTP", "true".to_owned()),
            ("AWS_ACCESS_KEY_ID", "any".to_owned()),
            ("AWS_SECRET_ACCESS_KEY", "any".to_owned()),
        ]
    }

    /// Returns the number of downloads from packs since the last call, that of those packs, and that of the bytes.
    pub(super) fn take_traffic(&self) -> (usize, usize, u64) {
        let all = self.files.downloads.lock();
        let all = std::mem::take(&mut *all.unwrap_or_else(PoisonError::into_inner));
        let packs = BTreeSet::from_iter(all.iter().map(|(name, _)| name));
        (all.len(), packs.len(), all.iter().map(|(_, n)| n).sum())
    }
}

async fn answer(State(files): State<Arc<Files>>, request: Request) -> Response {
    tokio::time::sleep(files.delay).await;
    let mut query = form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes());
    let answer = if let Some((_, prefix)) = query.find(|(name, _)| name == "prefix") {
        let mut xml = "<ListBucketResult>".to_owned();
        let listed = files.list(Path::new(&*prefix), &mut xml);
        listed.map(|()| (xml + "</ListBucketResult>").into_response())
    } else {
        let range = request.headers().get(header::RANGE);
        let name = request.uri().path().trim_start_matches("/bucket/");
        files.read(
            name,
            range.and_then(|text| parse_range(text.to_str().ok()?)),
        )
    };
    answer.unwrap_or_else(|error| (StatusCode::NOT_FOUND, error.to_string()).into_response())
}

/// Returns the first and the last byte.
fn parse_range(text: &str) -> Option<(u64, u64)> {
    let (first, last) = text.strip_prefix("bytes=")?.split_once('-')?;
    first.parse().ok().zip(last.parse().ok())
}

impl Files {
    fn list(&self, prefix: &Path, xml: &mut String) -> io::Result<()> {
        for entry in fs::read_dir(self.folder.join(prefix))? {
            let entry = entry?;
            let (key, found) = (prefix.join(entry.file_name()), entry.metadata()?);
            if found.is_dir() {
                self.list(&key, xml)?;
                continue;
            }
            let written = DateTime::<Utc>::from(found.modified()?);
            let _ = write!(
                xml,
                "<Contents><Key>{}</Key><Size>{}</Size><LastModified>{}</LastModified></Contents>",
                key.display(),
                found.len(),
                written.to_rfc3339_opts(SecondsFormat::Millis, true)
            );
        }
        Ok(())
    }

    fn read(&self, name: &str, range: Option<(u64, u64)>) -> io::Result<Response> {
        let path = self.folder.join(name);
        let Some((first, last)) = range else {
            return Ok(fs::read(path)?.into_response());
        };
        let (file, mut bytes) = (File::open(path)?, vec![0; (last + 1 - first) as usize]);
        file.read_exact_at(&mut bytes, first)?;
        let downloads = self.downloads.lock();
        (downloads.unwrap_or_else(PoisonError::into_inner))
            .push((name.to_owned(), last + 1 - first));
        let range = format!("bytes {first}-{last}/{}", file.metadata()?.len());
        let headers = [(header::CONTENT_RANGE, range)];
        Ok((StatusCode::PARTIAL_CONTENT, headers, bytes).into_response())
    }
}
