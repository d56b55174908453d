//! Loads a certificate and its key from files, and again when they change.
//! Invariant: files that cannot be used leave the current certificate in place.

use super::certificate::{Certificate, CertificateError};
use super::family::Family;
use super::served;
use cluster::shard::now_ms;
use node_base::telemetry::warnings;
use node_base::util::time::format_time;
use std::path::{Path, PathBuf};
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const FILE_BYTES_MAX: u64 = 1 << 20;
/// A certificate that was just issued may start this far in the future, because the CA's clock may be ahead.
const CLOCK_SKEW_MS_MAX: u64 = 60_000;

#[derive(Debug, Clone)]
pub struct Files {
    pub family: Family,
    pub chain: PathBuf,
    pub key: PathBuf,
}

/// The bytes of the chain and of the key.
type Contents = (Vec<u8>, Vec<u8>);

impl Files {
    /// # Errors
    /// The files cannot be used. The message names the flag, the file and the cause.
    pub fn load(&self) -> Result<Certificate, String> {
        self.read().and_then(|contents| parse(self.family, &contents)).map_err(|error| self.explain(&error))
    }

    /// Serves the files' certificate whenever they contain a new one. It compares contents, so it also follows symbolic
    /// links that are replaced.
    pub async fn watch(self) {
        let (mut loaded, mut last_error) = (None, None);
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let files = self.clone();
            let Ok(contents) = tokio::task::spawn_blocking(move || files.read()).await else { continue };
            let error = contents
                .and_then(|contents| reload(self.family, contents, &mut loaded))
                .err()
                .map(|error| self.explain(&error));
            // The two files are replaced one after the other, so an error counts only when it is seen twice.
            if error == last_error {
                warnings::replace(error.clone().map(|why| self.family.files_warning(why)), |known| {
                    self.family.is_files_warning(known)
                });
            }
            last_error = error;
        }
    }

    fn read(&self) -> Result<Contents, CertificateError> {
        Ok((read(&self.chain).map_err(CertificateError::Chain)?, read(&self.key).map_err(CertificateError::Key)?))
    }

    fn explain(&self, error: &CertificateError) -> String {
        let (chain_flag, key_flag) = self.family.flags();
        match error {
            CertificateError::Chain(why) => format!("{chain_flag} {} {why}", self.chain.display()),
            CertificateError::Key(why) => format!("{key_flag} {} {why}", self.key.display()),
        }
    }
}

fn reload(family: Family, contents: Contents, loaded: &mut Option<Contents>) -> Result<(), CertificateError> {
    if loaded.as_ref() != Some(&contents) {
        served::replace(parse(family, &contents)?);
        *loaded = Some(contents);
    }
    Ok(())
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    let unreadable = |error: std::io::Error| format!("cannot be read: {error}");
    let metadata = std::fs::metadata(path).map_err(unreadable)?;
    if !metadata.is_file() || metadata.len() > FILE_BYTES_MAX {
        return Err("must be a PEM file of at most 1 MiB".into());
    }
    std::fs::read(path).map_err(unreadable)
}

fn parse(family: Family, (chain, key): &Contents) -> Result<Certificate, CertificateError> {
    let (certificate, now_ms) = (Certificate::parse(family, chain, key)?, now_ms());
    if certificate.expires_ms < now_ms {
        return Err(CertificateError::Chain(format!("expired on {}: renew it", format_time(certificate.expires_ms))));
    }
    if certificate.starts_ms > now_ms + CLOCK_SKEW_MS_MAX {
        let start = format_time(certificate.starts_ms);
        return Err(CertificateError::Chain(format!("is not valid before {start}: check this machine's clock")));
    }
    Ok(certificate)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    fn issue(years: (i32, i32)) -> (rcgen::Certificate, KeyPair) {
        let (mut params, key) =
            (CertificateParams::new(["chat.example".to_owned()]).unwrap(), KeyPair::generate().unwrap());
        (params.not_before, params.not_after) = (date_time_ymd(years.0, 1, 1), date_time_ymd(years.1, 1, 1));
        (params.self_signed(&key).unwrap(), key)
    }

    fn load(chain: impl AsRef<[u8]>, key: impl AsRef<[u8]>) -> Result<Certificate, String> {
        load_as(Family::Standard, chain, key)
    }

    fn load_paths(chain: &str, key: &str) -> Result<Certificate, String> {
        Files { family: Family::Standard, chain: chain.into(), key: key.into() }.load()
    }

    fn load_as(family: Family, chain: impl AsRef<[u8]>, key: impl AsRef<[u8]>) -> Result<Certificate, String> {
        let dir = tempfile::tempdir().unwrap();
        let files = Files { family, chain: dir.path().join("chain"), key: dir.path().join("key") };
        std::fs::write(&files.chain, chain).unwrap();
        std::fs::write(&files.key, key).unwrap();
        files.load()
    }

    #[test]
    fn unusable_certificate_files_name_their_cause() {
        let ((good, key), (other, other_key)) = (issue((2020, 2200)), issue((2020, 2200)));
        let ((old, old_key), (early, early_key)) = (issue((2020, 2021)), issue((2199, 2200)));
        let (pem, key_pem) = (good.pem(), key.serialize_pem());
        let request = CertificateParams::default().serialize_request(&key).unwrap().pem().unwrap();
        let sm = |name| std::fs::read(format!("../../crypto/sm-tls/testdata/{name}")).unwrap();
        for (result, flag, cause) in [
            (load(old.pem(), old_key.serialize_pem()), "--tls-cert", "expired on 2021-01-01 00:00 UTC"),
            (load(early.pem(), early_key.serialize_pem()), "--tls-cert", "not valid before 2199-01-01"),
            (load(&pem, other_key.serialize_pem()), "--tls-key", "does not match"),
            (load(other.pem() + &pem, &key_pem), "--tls-cert", "wrong order"),
            (load(&key_pem, &pem), "--tls-cert", "swapped"),
            (load(good.der(), &key_pem), "--tls-cert", "DER or PKCS#12"),
            (load(&pem, key.serialize_der()), "--tls-key", "DER or PKCS#12"),
            (load(&pem[..200], &key_pem), "--tls-cert", "incomplete"),
            (load(request, &key_pem), "--tls-cert", "signing request"),
            (load(sm("first.crt"), sm("first.key")), "--tls-key", "use --sm-cert"),
            (load_as(Family::Sm, &pem, &key_pem), "--sm-key", "no SM2 key"),
            (load_as(Family::Sm, &pem, sm("first.key")), "--sm-key", "does not match"),
            (
                load_as(Family::Sm, [sm("root.crt"), sm("first.crt")].concat(), sm("first.key")),
                "--sm-cert",
                "wrong order",
            ),
            (load("", &key_pem), "--tls-cert", "no certificate"),
            (load(&pem, &pem), "--tls-key", "no private key"),
            (load(&pem, key_pem.replace("PRIVATE", "ENCRYPTED PRIVATE")), "--tls-key", "passphrase"),
            (load_paths("no-such.pem", "src"), "--tls-cert", "cannot be read"),
            (load_paths("Cargo.toml", "src"), "--tls-key", "must be a PEM file"),
        ] {
            let text = result.err().unwrap_or_else(|| panic!("accepted: {cause}"));
            assert!(text.starts_with(flag) && text.contains(cause), "{cause}: {text}");
        }
    }

    #[test]
    fn one_file_saved_on_windows_can_hold_chain_and_key() {
        let (certificate, key) = issue((2020, 2200));
        let text = format!("\u{feff}{}{}", key.serialize_pem(), certificate.pem()).replace('\n', "\r\n");
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), &utf16] {
            assert_eq!(load(bytes, bytes).unwrap().names, ["chat.example"]);
        }
    }
}
