//! Finds the country and city of an address in a file in the MaxMind DB format.
//! Invariant: the file is read into memory, never mapped. A file that is truncated during a replacement cannot crash
//! the process and is not used.

use maxminddb::Reader;
use parking_lot::{Mutex, RwLock};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime};

/// How often the file is checked for changes.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The maximum file size in bytes. The largest commercial databases have a few hundred MiB.
const FILE_BYTES_MAX: u64 = 1 << 30;
/// The maximum length of a city name, in bytes.
const CITY_BYTES_MAX: usize = 128;

/// The location of a client, as far as the database knows it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Place {
    /// The ISO 3166-1 code, such as `NZ`.
    pub country: Option<Box<str>>,
    pub city: Option<Box<str>>,
}

/// Shows whether the file has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FileStamp {
    modified: SystemTime,
    bytes: u64,
}

/// The GeoIP database. Without a file, every location is unknown.
pub struct GeoIp {
    path: Option<PathBuf>,
    reader: RwLock<Option<Arc<Reader<Vec<u8>>>>>,
    stamp: Mutex<Option<FileStamp>>,
}

/// Why the file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum GeoError {
    #[error("cannot be read: {0}")]
    Unreadable(#[from] std::io::Error),
    #[error("is not a valid MaxMind DB file: {0}")]
    Broken(#[from] maxminddb::MaxMindDbError),
    #[error("is larger than {FILE_BYTES_MAX} bytes")]
    TooLarge,
    #[error("is compressed: extract it and use the .mmdb file inside")]
    Compressed,
}

/// The fields that are read from a database entry. MaxMind nests them; other vendors store them flat.
#[derive(Deserialize)]
struct Entry {
    country: Option<Country>,
    country_code: Option<String>,
    city: Option<City>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Country {
    Code(String),
    Of { iso_code: Option<String> },
}

#[derive(Deserialize)]
#[serde(untagged)]
enum City {
    Name(String),
    Of { names: BTreeMap<String, String> },
}

impl GeoIp {
    /// Reads the file, if there is one.
    /// # Errors
    /// The file does not exist, is too large, or has another format.
    pub fn open(path: Option<&Path>) -> Result<GeoIp, GeoError> {
        let Some(path) = path else { return Ok(GeoIp::none()) };
        let (stamp, reader) = (stamp_of(path)?, read(path)?);
        Ok(GeoIp {
            path: Some(path.to_owned()),
            reader: RwLock::new(Some(Arc::new(reader))),
            stamp: Mutex::new(Some(stamp)),
        })
    }

    pub fn none() -> GeoIp {
        GeoIp { path: None, reader: RwLock::new(None), stamp: Mutex::new(None) }
    }

    /// Looks up the location of an address. Private addresses have none, even if the database lists them.
    pub fn place(&self, address: Option<IpAddr>) -> Place {
        let reader = self.reader.read().clone();
        let address = address.map(|address| address.to_canonical()).filter(|address| is_public(*address));
        let (Some(reader), Some(address)) = (reader, address) else {
            return Place::default();
        };
        let entry = reader.lookup(address).and_then(|found| found.decode::<Entry>());
        let Ok(Some(entry)) = entry else { return Place::default() };
        let is_code = |code: &String| code.len() == 2 && code.bytes().all(|byte| byte.is_ascii_alphabetic());
        let country = match entry.country {
            Some(Country::Code(code)) => Some(code),
            Some(Country::Of { iso_code }) => iso_code,
            None => None,
        };
        // IPinfo's free file has the country's name in `country`, and its code in `country_code`.
        let country = country.filter(is_code).or_else(|| entry.country_code.filter(is_code));
        let city = match entry.city {
            Some(City::Name(name)) => Some(name),
            Some(City::Of { mut names }) => names.remove("en").or_else(|| names.into_values().next()),
            None => None,
        };
        let is_name = |name: &String| (1..=CITY_BYTES_MAX).contains(&name.len()) && !name.chars().any(char::is_control);
        Place {
            country: country.map(|code| code.to_ascii_uppercase().into_boxed_str()),
            city: city.filter(is_name).map(String::into_boxed_str),
        }
    }

    /// Reloads the file if it has changed. If that fails, the previous version stays in use.
    fn reload_if_changed(&self) {
        let Some(path) = &self.path else { return };
        // While the file is being replaced, there may be none.
        let Ok(stamp) = stamp_of(path) else { return };
        if self.stamp.lock().replace(stamp) == Some(stamp) {
            return;
        }
        match read(path) {
            Ok(reader) => {
                tracing::info!(built = reader.metadata().build_epoch, "reloaded the GeoIP database");
                *self.reader.write() = Some(Arc::new(reader));
            }
            Err(error) => tracing::warn!(%error, "failed to reload the GeoIP database; keeping the previous one"),
        }
    }
}

fn stamp_of(path: &Path) -> std::io::Result<FileStamp> {
    let metadata = std::fs::metadata(path)?;
    Ok(FileStamp { modified: metadata.modified()?, bytes: metadata.len() })
}

fn read(path: &Path) -> Result<Reader<Vec<u8>>, GeoError> {
    if std::fs::metadata(path)?.len() > FILE_BYTES_MAX {
        return Err(GeoError::TooLarge);
    }
    let bytes = std::fs::read(path)?;
    // GeoIP databases are distributed as .gz, .tar.gz and .zip.
    if bytes.starts_with(b"\x1f\x8b") || bytes.starts_with(b"PK\x03\x04") {
        return Err(GeoError::Compressed);
    }
    Ok(Reader::from_source(bytes)?)
}

/// Checks the file for changes until `geo` is dropped.
pub async fn watch(geo: Weak<GeoIp>) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(geo) = geo.upgrade() else { return };
        if geo.path.is_none() {
            return;
        }
        // Reading a large file takes a moment, so it does not run on an async thread.
        if tokio::task::spawn_blocking(move || geo.reload_if_changed()).await.is_err() {
            tracing::error!("the check for GeoIP database changes panicked");
        }
    }
}

/// Whether an address is public. Private, link-local and loopback addresses have no country.
pub(crate) fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => {
            !(address.is_private()
                || address.is_loopback()
                || address.is_link_local()
                || address.is_unspecified()
                || address.is_broadcast()
                || address.is_multicast()
                // Carrier-grade NAT addresses (RFC 6598).
                || (address.octets()[0] == 100 && address.octets()[1] & 0xc0 == 64))
        }
        IpAddr::V6(address) => {
            !(address.is_loopback()
                || address.is_unspecified()
                || address.is_unique_local()
                || address.is_unicast_link_local()
                || address.is_multicast())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &[u8] = include_bytes!("../../../testdata/places.mmdb");

    fn in_file(bytes: &[u8]) -> (tempfile::TempDir, PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("places.mmdb");
        std::fs::write(&path, bytes).unwrap();
        (dir, path)
    }

    fn place(geo: &GeoIp, address: &str) -> (Option<String>, Option<String>) {
        let Place { country, city } = geo.place(Some(address.parse().unwrap()));
        (country.map(Into::into), city.map(Into::into))
    }

    #[test]
    fn lookup_returns_country_and_city() {
        let (_dir, path) = in_file(SAMPLE);
        let geo = GeoIp::open(Some(&path)).unwrap();
        for (address, country, city) in [
            ("192.0.2.77", Some("NZ"), Some("Wellington")),
            ("::ffff:192.0.2.77", Some("NZ"), Some("Wellington")),
            ("198.51.100.7", Some("CN"), Some("北京")),
            ("198.51.100.130", Some("CA"), None),
            ("198.51.100.200", None, None),
            ("203.0.113.1", Some("PT"), Some("Porto")),
            ("2001:db8::1", Some("IS"), None),
            ("2001:db9::1", None, None),
        ] {
            assert_eq!(place(&geo, address), (country.map(str::to_owned), city.map(str::to_owned)), "{address}");
        }
        assert_eq!(geo.place(None), Place::default());
    }

    #[test]
    fn private_and_loopback_addresses_are_not_public() {
        for (address, public) in [
            ("10.1.2.3", false),
            ("192.168.0.1", false),
            ("127.0.0.1", false),
            ("169.254.1.1", false),
            ("100.64.0.1", false),
            ("100.128.0.1", true),
            ("::1", false),
            ("fd00::1", false),
            ("fe80::1", false),
            ("::ffff:10.0.0.1", false),
            ("8.8.8.8", true),
            ("2606:4700::1", true),
        ] {
            let parsed: IpAddr = address.parse().unwrap();
            assert_eq!(is_public(parsed.to_canonical()), public, "{address}");
        }
    }

    #[test]
    fn bad_file_is_an_error_and_no_file_means_no_locations() {
        let (_dir, path) = in_file(&SAMPLE[..SAMPLE.len() / 2]);
        assert!(matches!(GeoIp::open(Some(&path)), Err(GeoError::Broken(_))));
        std::fs::write(&path, b"\x1f\x8b\x08places").unwrap();
        assert!(matches!(GeoIp::open(Some(&path)), Err(GeoError::Compressed)));
        assert!(matches!(GeoIp::open(Some(&path.with_extension("gone"))), Err(GeoError::Unreadable(_))));
        let none = GeoIp::open(None).unwrap();
        none.reload_if_changed();
        assert_eq!(place(&none, "192.0.2.77"), (None, None));
    }

    #[test]
    fn changed_file_is_reloaded_unless_it_is_broken() {
        let (_dir, path) = in_file(SAMPLE);
        let geo = GeoIp::open(Some(&path)).unwrap();
        let at = SAMPLE.windows(2).position(|pair| pair == b"NZ").unwrap();
        let mut moved = SAMPLE.to_vec();
        moved[at..at + 2].copy_from_slice(b"AU");
        let write = |bytes: &[u8], seconds: u64| {
            std::fs::write(&path, bytes).unwrap();
            let file = std::fs::File::options().write(true).open(&path).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)).unwrap();
            geo.reload_if_changed();
            place(&geo, "192.0.2.1").0.unwrap()
        };
        assert_eq!(write(&moved, 1), "AU");
        assert_eq!(write(&SAMPLE[..100], 2), "AU");
        std::fs::remove_file(&path).unwrap();
        geo.reload_if_changed();
        assert_eq!(place(&geo, "192.0.2.1").0.unwrap(), "AU");
        assert_eq!(write(SAMPLE, 3), "NZ");
    }
}
