//! Reads and writes objects in a directory or an S3-compatible store.
//! Invariant: an object exists completely or not at all, and no path escapes the location.

use super::BackupError;
use super::directory::Directory;
use futures_util::{StreamExt, TryStreamExt};
use node_base::isolation;
use node_base::util::egress::same_origin_client;
use opendal::layers::{RetryLayer, TimeoutLayer};
use opendal::{ErrorKind, HttpTransporter, Lister, Operator, services};
use opendal_http_transport_reqwest::ReqwestTransport;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// The maximum length of a location, in bytes.
const LOCATION_BYTES_MAX: usize = 1024;
/// The maximum number of retries of a failed request.
const RETRIES_MAX: usize = 4;
/// Time limit for one request to a store, and for one read of a part.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// A write also gets the time that it needs at this rate: its share of 2 Mbit/s, among a backup's 12 uploads.
const WRITE_BYTES_PER_S_MIN: u64 = 20_000;
/// The region for stores that have none.
const REGION_DEFAULT: &str = "us-east-1";
/// A hint for errors. Without `s3:ListBucket`, a store answers "access denied" for an object that does not exist.
const PERMISSIONS_HINT: &str =
    "; the access key needs s3:GetObject, s3:PutObject and s3:DeleteObject, and s3:ListBucket for the bucket";
/// The variable that chooses whether the bucket's name is in the path or in the host name.
const STYLE: &str = "EVERDESK_S3_STYLE";
/// The variable that chooses the checksum that is sent with each object.
const CHECKSUM: &str = "EVERDESK_S3_CHECKSUM";

/// The location of backups or of the archive: a directory or an object store.
#[derive(Clone, Debug)]
pub struct BackupLocation {
    store: Operator,
    /// The store without time limits and retries, because the limit of a write depends on its size.
    bare_store: Arc<Operator>,
    /// The writer, if the location is a directory.
    directory: Option<Arc<Directory>>,
    text: String,
    /// Holds the next write, which waits here twice: to show that it has started, and then to continue.
    #[cfg(test)]
    pub(crate) gate: Arc<parking_lot::Mutex<Option<Arc<tokio::sync::Barrier>>>>,
    /// Simulates a volume without a free block, which can still create empty files.
    #[cfg(test)]
    pub(crate) is_full: bool,
}

impl BackupLocation {
    /// Opens a directory (`/dir`, `file:///dir`) or a store (`s3://bucket/prefix`, with the usual `AWS_…` variables).
    /// With `make`, a missing directory is created.
    /// # Errors
    /// `Invalid`: the location has an unknown format, the path is not absolute, or there is no such directory.
    pub fn open(text: &str, make: bool) -> Result<BackupLocation, BackupError> {
        if text.len() > LOCATION_BYTES_MAX || text.chars().any(char::is_control) {
            return Err(BackupError::Invalid(format!(
                "the location must be plain text of at most {LOCATION_BYTES_MAX} bytes"
            )));
        }
        let (store, directory) = match text.split_once("://") {
            Some(("s3", rest)) => bucket(rest).map(|store| (store, None)),
            Some(("file", path)) => directory(path, make),
            None => directory(text, make),
            Some((other, _)) => {
                return Err(BackupError::Invalid(format!("`{other}://` is not supported: use a directory or s3://")));
            }
        }?;
        Ok(BackupLocation {
            store: with_limits(store.clone(), REQUEST_TIMEOUT),
            bare_store: Arc::new(store),
            directory,
            text: text.to_owned(),
            #[cfg(test)]
            gate: Arc::default(),
            #[cfg(test)]
            is_full: false,
        })
    }

    /// The location as the operator wrote it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Writes an object, or replaces it. When this returns, the object is stored durably, so other copies of it may be
    /// deleted.
    /// # Errors
    /// `Location`.
    pub async fn put(&self, path: &str, bytes: Vec<u8>) -> Result<(), BackupError> {
        isolation::check().map_err(|why| BackupError::Busy(why.into()))?;
        #[cfg(test)]
        {
            if self.is_full && !bytes.is_empty() {
                return Err(self.failed("write", path, from_io_error(std::io::ErrorKind::StorageFull.into())));
            }
            let gate = self.gate.lock().take();
            if let Some(gate) = gate {
                gate.wait().await;
                gate.wait().await;
            }
        }
        let timeout = write_timeout(bytes.len() as u64);
        let Some(directory) = self.directory.clone() else {
            let store = with_limits(Operator::clone(&self.bare_store), timeout);
            let written = Box::pin(store.write(path, bytes)).await;
            return written.map(drop).map_err(|cause| self.failed("write", path, cause));
        };
        let name = path.to_owned();
        let writing = tokio::task::spawn_blocking(move || directory.put(&name, &bytes));
        let written = match tokio::time::timeout(timeout, writing).await {
            Ok(Ok(written)) => written,
            Ok(Err(join_error)) => Err(join_error.into()),
            Err(elapsed) => Err(elapsed.into()),
        };
        written.map_err(|cause| self.failed("write", path, from_io_error(cause)))
    }

    /// Reads an object; `None` if it does not exist.
    /// # Errors
    /// `Location`; `Damaged` if it has more than `bytes_max` bytes.
    pub async fn get(&self, path: &str, bytes_max: u64) -> Result<Option<Vec<u8>>, BackupError> {
        let Some(size) = self.size(path).await? else { return Ok(None) };
        if size > bytes_max {
            return Err(BackupError::Damaged(format!("{path} is too large: {size} bytes")));
        }
        match self.store.read(path).await {
            Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(None),
            read => Ok(Some(read.map_err(|cause| self.failed("read", path, cause))?.to_vec())),
        }
    }

    /// Reads a range of an object; `None` if it does not exist. Fewer bytes are returned only at the object's end.
    /// # Errors
    /// `Location`.
    pub async fn get_part(&self, path: &str, bytes: Range<u64>) -> Result<Option<Vec<u8>>, BackupError> {
        match self.store.read_with(path).range(bytes).await {
            Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(None),
            read => Ok(Some(read.map_err(|cause| self.failed("read", path, cause))?.to_vec())),
        }
    }

    /// The first `bytes_max` bytes of an object; `None` if it does not exist.
    /// # Errors
    /// `Location`.
    pub async fn get_start(&self, path: &str, bytes_max: u64) -> Result<Option<Vec<u8>>, BackupError> {
        match self.size(path).await? {
            Some(size) => self.get_part(path, 0..size.min(bytes_max)).await,
            None => Ok(None),
        }
    }

    /// The size of an object in bytes; `None` if it does not exist.
    pub(crate) async fn size(&self, path: &str) -> Result<Option<u64>, BackupError> {
        match self.store.stat(path).await {
            Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(None),
            stat => Ok(Some(stat.map_err(|cause| self.failed("read", path, cause))?.content_length())),
        }
    }

    /// The names of all objects below `folder`, which must end in `/`, in no particular order.
    /// # Errors
    /// `Location`.
    pub async fn list(&self, folder: &str) -> Result<Vec<String>, BackupError> {
        let paths = self.list_paths(folder).await?;
        Ok(paths.iter().filter_map(|path| path.rsplit('/').next()).map(str::to_owned).collect())
    }

    /// Like [`BackupLocation::list`], but with the whole paths.
    /// # Errors
    /// `Location`.
    pub async fn list_paths(&self, folder: &str) -> Result<Vec<String>, BackupError> {
        let (mut listing, mut found) = (self.listing(folder).await?, Vec::new());
        while let Some(path) = listing.next_path().await? {
            found.push(path);
        }
        Ok(found)
    }

    /// Like [`BackupLocation::list_paths`], but without holding all paths in memory.
    /// # Errors
    /// `Location`.
    pub async fn listing(&self, folder: &str) -> Result<Listing<'_>, BackupError> {
        let entries = match self.store.lister_with(folder).recursive(true).await {
            Err(cause) if cause.kind() == ErrorKind::NotFound => None,
            entries => Some(entries.map_err(|cause| self.failed("list", folder, cause))?),
        };
        Ok(Listing { place: self, folder: folder.to_owned(), entries })
    }

    fn failed(&self, what: &'static str, path: &str, cause: opendal::Error) -> BackupError {
        let is_refused = self.directory.is_none() && cause.kind() == ErrorKind::PermissionDenied;
        let hint = if is_refused { PERMISSIONS_HINT } else { "" };
        BackupError::Location { what, path: path.to_owned(), cause: Box::new(cause), hint }
    }

    /// Deletes objects. Missing ones count as deleted.
    /// # Errors
    /// `Location`: the first failure.
    pub async fn delete(&self, paths: impl Iterator<Item = String>) -> Result<(), BackupError> {
        /// The maximum number of concurrent requests.
        const CONCURRENCY: usize = 8;
        isolation::check().map_err(|why| BackupError::Busy(why.into()))?;
        let delete = |path: String| async move {
            self.store.delete(&path).await.map_err(|cause| self.failed("delete", &path, cause))
        };
        futures_util::stream::iter(paths.map(delete)).buffer_unordered(CONCURRENCY).try_collect().await
    }
}

/// The objects below a folder, in no particular order.
pub struct Listing<'a> {
    place: &'a BackupLocation,
    folder: String,
    entries: Option<Lister>,
}

impl Listing<'_> {
    /// The whole path of the next object; `None` after the last one.
    /// # Errors
    /// `Location`.
    pub async fn next_path(&mut self) -> Result<Option<String>, BackupError> {
        let Some(entries) = &mut self.entries else { return Ok(None) };
        loop {
            match entries.try_next().await {
                Ok(Some(entry)) if entry.metadata().is_file() => return Ok(Some(entry.path().to_owned())),
                Ok(Some(_)) => {}
                Ok(None) => return Ok(None),
                // A directory that does not exist contains no objects.
                Err(cause) if cause.kind() == ErrorKind::NotFound => return Ok(None),
                Err(cause) => return Err(self.place.failed("list", &self.folder, cause)),
            }
        }
    }
}

fn with_limits(store: Operator, io_timeout: Duration) -> Operator {
    let retry = RetryLayer::new().with_jitter().with_max_times(RETRIES_MAX);
    let timeout = TimeoutLayer::new().with_timeout(REQUEST_TIMEOUT).with_io_timeout(io_timeout);
    store.layer(timeout).layer(retry)
}

fn write_timeout(bytes: u64) -> Duration {
    REQUEST_TIMEOUT + Duration::from_secs(bytes / WRITE_BYTES_PER_S_MIN)
}

fn failed(what: &'static str, path: &str, cause: opendal::Error) -> BackupError {
    BackupError::Location { what, path: path.to_owned(), cause: Box::new(cause), hint: "" }
}

/// Turns an error of the file system into the form that stores report.
fn from_io_error(cause: std::io::Error) -> opendal::Error {
    let kind = match cause.kind() {
        std::io::ErrorKind::PermissionDenied => ErrorKind::PermissionDenied,
        _ => ErrorKind::Unexpected,
    };
    opendal::Error::new(kind, "the directory cannot be written").set_source(cause)
}

fn directory(path: &str, make: bool) -> Result<(Operator, Option<Arc<Directory>>), BackupError> {
    let dir = Path::new(path);
    if !dir.is_absolute() || path.contains("..") {
        return Err(BackupError::Invalid(format!("`{path}`: use an absolute path or s3://BUCKET/PREFIX")));
    }
    if !make && !dir.is_dir() {
        return Err(BackupError::Invalid(format!("there is no directory {path}")));
    }
    let writer = Directory::at(dir);
    if make {
        writer.make().map_err(|cause| failed("open", path, from_io_error(cause)))?;
    }
    let reader = Operator::new(services::Fs::default().root(path)).map_err(|cause| failed("open", path, cause))?;
    Ok((reader, Some(Arc::new(writer))))
}

fn bucket(rest: &str) -> Result<Operator, BackupError> {
    let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | '/');
    if bucket.is_empty() || !rest.chars().all(is_plain) || rest.contains("..") {
        let text = "an S3 location must be s3://BUCKET/PREFIX; set the endpoint and keys with AWS_ENDPOINT_URL, AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
        return Err(BackupError::Invalid(text.into()));
    }
    install_http()?;
    let mut builder = builder(bucket, prefix, &StoreSettings::from_environment()?);
    if ["AWS_REGION", "AWS_DEFAULT_REGION"].iter().all(|name| std::env::var_os(name).is_none()) {
        builder = builder.region(REGION_DEFAULT);
    }
    Operator::new(builder).map_err(|cause| failed("open", rest, cause))
}

/// Settings for differences between stores that the usual `AWS_…` variables do not cover.
#[derive(Debug, PartialEq, Eq)]
struct StoreSettings {
    /// The bucket's name is in the host name, not in the path. Some stores accept only that.
    is_virtual_hosted: bool,
    /// The checksum sent with each object. Buckets with object lock refuse objects without one.
    checksum: Option<&'static str>,
}

impl StoreSettings {
    fn from_environment() -> Result<StoreSettings, BackupError> {
        let read = |name: &str| std::env::var(name).unwrap_or_default();
        StoreSettings::read(&read(STYLE), &read(CHECKSUM))
    }

    /// Parses the two variables. Empty texts select the defaults.
    fn read(style: &str, checksum: &str) -> Result<StoreSettings, BackupError> {
        let is_virtual_hosted = match style {
            "" | "path" => false,
            "host" => true,
            _ => return Err(BackupError::Invalid(format!("{STYLE} must be `path` or `host`"))),
        };
        let checksum = match checksum {
            "" | "crc32c" => Some("crc32c"),
            "md5" => Some("md5"),
            "none" => None,
            _ => return Err(BackupError::Invalid(format!("{CHECKSUM} must be `crc32c`, `md5` or `none`"))),
        };
        Ok(StoreSettings { is_virtual_hosted, checksum })
    }
}

fn builder(bucket: &str, prefix: &str, settings: &StoreSettings) -> services::S3 {
    let mut builder = services::S3::default().bucket(bucket).root(&format!("/{prefix}")).disable_ec2_metadata();
    if settings.is_virtual_hosted {
        builder = builder.enable_virtual_host_style();
    }
    if let Some(algorithm) = settings.checksum {
        builder = builder.checksum_algorithm(algorithm);
    }
    builder
}

/// Installs the HTTP client, once for the process. The default one would repeat the session token and the object at
/// any address that a redirect names.
fn install_http() -> Result<(), BackupError> {
    static INSTALLED: LazyLock<Result<(), String>> = LazyLock::new(|| {
        same_origin_client().map(|client| HttpTransporter::install_default(ReqwestTransport::new(client)))
    });
    INSTALLED.clone().map_err(|why| BackupError::Invalid(format!("cannot create the S3 client: {why}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_copies_of_the_largest_objects_fit_through_2_mbit_s() {
        let bytes = proto::model::archive::FILE_OBJECT_BYTES;
        let needed_s = crate::backup::copy_archive::COPIES_MAX as u64 * bytes / 250_000;
        assert!(write_timeout(bytes).as_secs() > needed_s * 3 / 2);
        assert_eq!(write_timeout(100), REQUEST_TIMEOUT);
    }

    #[test]
    fn location_must_be_an_absolute_directory_or_a_bucket() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().to_str().unwrap();
        for good in [path.to_owned(), format!("file://{path}"), "s3://bucket/some/prefix".into(), "s3://bucket".into()]
        {
            assert!(BackupLocation::open(&good, true).is_ok(), "{good}");
        }
        let missing = format!("{path}/missing");
        let long = format!("/{}", "x".repeat(2000));
        for bad in [
            "relative/dir",
            "ftp://host/dir",
            "s3://",
            "s3://b?x=1",
            "s3://key:secret@b/x",
            "s3://b/../c",
            &missing,
            &long,
        ] {
            assert!(matches!(BackupLocation::open(bad, false), Err(BackupError::Invalid(_))), "{bad}");
        }
    }
    /// Returns the address and the header names of the request that writes an object.
    async fn write_request(style: &str, checksum: &str) -> (String, Vec<String>) {
        install_http().unwrap();
        let settings = StoreSettings::read(style, checksum).unwrap();
        let builder = builder("desk", "backups", &settings).disable_config_load().region(REGION_DEFAULT);
        let builder = builder.endpoint("https://store.example").access_key_id("key").secret_access_key("secret");
        let request = Operator::new(builder).unwrap().presign_write("a/b", Duration::from_secs(60)).await.unwrap();
        let names = request.header().keys().map(ToString::to_string).collect();
        (format!("{}{}", request.uri().host().unwrap(), request.uri().path()), names)
    }

    #[tokio::test]
    async fn requests_use_the_configured_checksum_and_bucket_style() {
        let (at, headers) = write_request("", "").await;
        assert_eq!(at, "store.example/desk/backups/a/b");
        assert!(headers.iter().any(|name| name == "x-amz-checksum-crc32c"), "{headers:?}");
        let (at, headers) = write_request("host", "md5").await;
        assert_eq!(at, "desk.store.example/backups/a/b");
        assert!(headers.iter().any(|name| name == "content-md5"), "{headers:?}");
        let (_, headers) = write_request("path", "none").await;
        assert!(!headers.iter().any(|name| name.contains("checksum") || name.contains("md5")), "{headers:?}");
        for (style, checksum) in [("virtual", ""), ("", "sha256")] {
            assert!(matches!(StoreSettings::read(style, checksum), Err(BackupError::Invalid(_))), "{style}{checksum}");
        }
    }

    #[tokio::test]
    async fn access_denied_error_lists_the_required_permissions() {
        let refused = || opendal::Error::new(ErrorKind::PermissionDenied, "403");
        let dir = tempfile::tempdir().unwrap();
        let (store, directory) =
            (BackupLocation::open("s3://desk", false), BackupLocation::open(dir.path().to_str().unwrap(), false));
        let text = store.unwrap().failed("read", "everdesk-archive", refused()).to_string();
        assert!(text.starts_with("cannot read everdesk-archive") && text.contains("s3:ListBucket"), "{text}");
        let text = directory.unwrap().failed("read", "everdesk-archive", refused()).to_string();
        assert!(!text.contains("s3:"), "{text}");
    }

    #[tokio::test]
    async fn requests_do_not_follow_a_redirect_to_another_origin() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let bind = async || tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (first, other) = (bind().await, bind().await);
        let (address, target) = (first.local_addr().unwrap(), other.local_addr().unwrap());
        let redirect = async {
            let response = format!(
                "HTTP/1.1 307 Moved\r\nlocation: http://{target}/\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
            );
            while let Ok((mut client, _)) = first.accept().await {
                client.read_u8().await.unwrap();
                client.write_all(response.as_bytes()).await.unwrap();
                let _ = client.read_to_end(&mut Vec::new()).await;
            }
        };
        install_http().unwrap();
        let builder = builder("desk", "", &StoreSettings::read("", "").unwrap()).disable_config_load();
        let builder = builder.region(REGION_DEFAULT).endpoint(&format!("http://{address}")).session_token("token");
        let store = Operator::new(builder.access_key_id("key").secret_access_key("secret")).unwrap();
        let requests = async {
            let error = store.stat("a").await.unwrap_err();
            assert!(error.to_string().contains("307"), "{error}");
        };
        tokio::select! {
            () = Box::pin(requests) => {}
            () = redirect => panic!("the server has stopped"),
            _ = other.accept() => panic!("the redirect was followed"),
        }
    }
}
