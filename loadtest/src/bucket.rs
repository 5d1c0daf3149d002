//! An S3 server for the files of a directory, which answers late, and fails when it is told to. It has no multipart uploads.
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    fs::{self, File},
    io::{self, Write as _},
    net::SocketAddr,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, SystemTime},
};

use axum::{
    Router,
    extract::{DefaultBodyLimit, State},
    response::{IntoResponse as _, Response},
    serve::ListenerExt as _,
};
use bytes::Bytes;
use chrono::{DateTime, SecondsFormat, Utc};
use http::{Method, StatusCode, header, request::Parts};
use tokio::{net::TcpListener, task::JoinSet};

/// A running server, which ends when it is dropped.
#[derive(Debug)]
pub(crate) struct SlowBucket {
    address: SocketAddr,
    files: Arc<Mutex<Files>>,
    _server: JoinSet<io::Result<()>>,
}

#[derive(Debug, Default)]
struct Files {
    folder: PathBuf,
    delay: Duration,
    /// How far its clock is ahead of the real one.
    offset: Duration,
    /// One in this many requests fails, or none for 0.
    fails_every: u64,
    n_requests: u64,
    /// The name and the size of each download from a pack.
    downloads: Vec<(String, u64)>,
}

impl SlowBucket {
    /// The flag of an ingester.
    pub(crate) const FLAG: &str = "--archive.url=s3://bucket";

    pub(crate) async fn start(folder: PathBuf, delay: Duration) -> anyhow::Result<Self> {
        let files = Arc::new(Mutex::new(Files {
            folder,
            delay,
            ..Files::default()
        }));
        let listener = TcpListener::bind(harness::free_address()).await?;
        let (address, mut server) = (listener.local_addr()?, JoinSet::new());
        let listener = listener.tap_io(|stream| drop(stream.set_nodelay(true)));
        let router = Router::new()
            .fallback(answer)
            .layer(DefaultBodyLimit::disable());
        server.spawn(axum::serve(listener, router.with_state(Arc::clone(&files))).into_future());
        Ok(Self {
            address,
            files,
            _server: server,
        })
    }

    pub(crate) const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the variables of an ingester. Without keys, it would ask the metadata address of a cloud for some.
    pub(crate) fn environment(&self) -> [(&'static str, String); 5] {
        [
            ("AWS_ENDPOINT", format!("http://{}", self.address)),
            ("AWS_ALLOW_HTTP", "true".to_owned()),
            ("AWS_DISABLE_BULK_DELETE", "true".to_owned()),
            ("AWS_ACCESS_KEY_ID", "any".to_owned()),
            ("AWS_SECRET_ACCESS_KEY", "any".to_owned()),
        ]
    }

    /// Makes one in `n` requests fail, or none for 0. Half of those that fail have their effect nevertheless.
    pub(crate) fn fail_every(&self, n: u64) {
        lock(&self.files).fails_every = n;
    }

    pub(crate) fn set_clock_ahead(&self, offset: Duration) {
        lock(&self.files).offset = offset;
    }

    /// Returns the number of downloads from packs since the last call, that of those packs, and that of the bytes.
    pub(crate) fn take_traffic(&self) -> (usize, usize, u64) {
        let all = std::mem::take(&mut lock(&self.files).downloads);
        let packs = BTreeSet::from_iter(all.iter().map(|(name, _)| name));
        (all.len(), packs.len(), all.iter().map(|(_, n)| n).sum())
    }
}

fn lock(files: &Mutex<Files>) -> MutexGuard<'_, Files> {
    files.lock().expect("no request panics")
}

async fn answer(State(files): State<Arc<Mutex<Files>>>, request: Parts, body: Bytes) -> Response {
    let delay = lock(&files).delay;
    tokio::time::sleep(delay).await;
    let mut files = lock(&files);
    files.n_requests += 1;
    if files.n_requests.is_multiple_of(files.fails_every) {
        if files.fails_every > 1 && files.n_requests.is_multiple_of(2 * files.fails_every) {
            drop(files.answer(&request, &body));
        }
        return StatusCode::SERVICE_UNAVAILABLE.into_response();
    }
    let answer = files.answer(&request, &body);
    answer.unwrap_or_else(|error| (StatusCode::NOT_FOUND, error.to_string()).into_response())
}

/// Returns the first and the last byte.
fn parse_range(text: &str) -> Option<(u64, u64)> {
    let (first, last) = text.strip_prefix("bytes=")?.split_once('-')?;
    first.parse().ok().zip(last.parse().ok())
}

impl Files {
    fn answer(&mut self, request: &Parts, body: &[u8]) -> io::Result<Response> {
        let name = request.uri.path().trim_start_matches("/bucket/");
        let query = form_urlencoded::parse(request.uri.query().unwrap_or_default().as_bytes());
        let query = BTreeMap::from_iter(query);
        if let Some(prefix) = query.get("prefix") {
            let mut xml = "<ListBucketResult>".to_owned();
            let is_shallow = query.get("delimiter").is_some_and(|text| !text.is_empty());
            self.list(Path::new(&**prefix), is_shallow, &mut xml)?;
            return Ok((xml + "</ListBucketResult>").into_response());
        }
        let path = self.folder.join(name);
        match request.method {
            Method::PUT => {
                fs::create_dir_all(path.parent().unwrap_or(&path))?;
                let mut file = File::create(path)?;
                file.write_all(body)?;
                file.set_modified(SystemTime::now() + self.offset)?;
                Ok([(header::ETAG, "\"any\"")].into_response())
            }
            Method::DELETE => {
                // S3 deletes an absent object without an error.
                drop(fs::remove_file(path));
                Ok(StatusCode::NO_CONTENT.into_response())
            }
            _ => {
                let range = request.headers.get(header::RANGE);
                self.read(
                    name,
                    range.and_then(|text| parse_range(text.to_str().ok()?)),
                )
            }
        }
    }

    fn list(&self, prefix: &Path, is_shallow: bool, xml: &mut String) -> io::Result<()> {
        for entry in fs::read_dir(self.folder.join(prefix)).into_iter().flatten() {
            let entry = entry?;
            let (key, found) = (prefix.join(entry.file_name()), entry.metadata()?);
            if found.is_dir() && is_shallow {
                let _ = write!(
                    xml,
                    "<CommonPrefixes><Prefix>{}/</Prefix></CommonPrefixes>",
                    key.display()
                );
                continue;
            } else if found.is_dir() {
                self.list(&key, false, xml)?;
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

    fn read(&mut self, name: &str, range: Option<(u64, u64)>) -> io::Result<Response> {
        let path = self.folder.join(name);
        let file = File::open(&path)?;
        let found = file.metadata()?;
        let written = DateTime::<Utc>::from(found.modified()?).format("%a, %d %b %Y %T GMT");
        let written = (header::LAST_MODIFIED, written.to_string());
        let Some((first, last)) = range else {
            return Ok(([written], fs::read(path)?).into_response());
        };
        let last = last.min(found.len() - 1);
        let mut bytes = vec![0; (last + 1 - first) as usize];
        file.read_exact_at(&mut bytes, first)?;
        self.downloads.push((name.to_owned(), last + 1 - first));
        let range = format!("bytes {first}-{last}/{}", found.len());
        let headers = [written, (header::CONTENT_RANGE, range)];
        Ok((StatusCode::PARTIAL_CONTENT, headers, bytes).into_response())
    }
}
