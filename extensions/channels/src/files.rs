//! Chooses the media type of a file for a platform, and handles file transfers that are slow or keep failing.

use crate::Failure;
use crate::admission::add_note;
use host::{Error, Host};
use proto::ids::{SessionId, SiteId};
use proto::model::channel::DEVICE_LEFT_OUT;
use std::time::Duration;

/// An attempt that fails after this time has timed out or broken off in the middle of the file.
pub const SLOW: Duration = Duration::from_secs(20);
const SLOW_ATTEMPTS_MAX: u32 = 3;
/// With the growing pauses, this many attempts take about four minutes.
const SEND_ATTEMPTS_MAX: u32 = 9;

/// The media types that are detected for Office documents and for texts in legacy encodings.
const VAGUE_TYPES: [&str; 3] = ["application/octet-stream", "application/zip", "application/x-ole-storage"];
const TYPES_BY_EXTENSION: [(&str, &str); 8] = [
    ("csv", "text/plain"),
    ("txt", "text/plain"),
    ("doc", "application/msword"),
    ("xls", "application/vnd.ms-excel"),
    ("ppt", "application/vnd.ms-powerpoint"),
    ("docx", "application/vnd.openxmlformats-officedocument.wordprocessingml.document"),
    ("xlsx", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"),
    ("pptx", "application/vnd.openxmlformats-officedocument.presentationml.presentation"),
];

/// The detected media type, or that of the name's extension if detection is vague.
pub fn media_type<'a>(name: &str, detected: &'a str) -> &'a str {
    let extension = name.rsplit_once('.').unwrap_or_default().1;
    let known = TYPES_BY_EXTENSION.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(extension));
    known.filter(|_| VAGUE_TYPES.contains(&detected)).map_or(detected, |(_, media)| media)
}

/// The failed attempts to transfer one file.
#[derive(Debug, Clone, Copy, Default)]
pub struct Attempts {
    pub failed: u32,
    pub slow: u32,
}

impl Attempts {
    /// Counts a failure, unless an account problem caused it or the platform asked to retry later.
    pub fn count(&mut self, failure: &Failure, took: Duration) {
        if matches!(failure, Failure::Retry(after, _) if after.is_zero()) {
            self.failed += 1;
            self.slow += u32::from(took >= SLOW);
        }
    }

    /// Later replies wait for an upload, and an agent can resend it.
    pub fn ends_upload(self) -> bool {
        self.ends_download() || self.failed >= SEND_ATTEMPTS_MAX
    }

    /// A download blocks nothing and cannot be retried manually, so its retries continue through a platform outage.
    pub fn ends_download(self) -> bool {
        self.slow >= SLOW_ATTEMPTS_MAX
    }
}

/// Adds one private note that the file with this cid is on its way.
/// # Errors
/// The session refuses the note, or its shard has no leader.
pub async fn announce(host: &impl Host, site: SiteId, session: SessionId, cid: &str) -> Result<(), Error> {
    let state = host.find_message(session, cid).await?;
    if state.is_linked && !state.is_erased {
        let (key, text) =
            (format!("{cid}\nannounced"), "The visitor has sent a file, which is still being downloaded.");
        add_note(host, site, session, (DEVICE_LEFT_OUT, &key), text.into()).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_extension_counts_only_if_detection_is_vague() {
        assert!(media_type("Offer.DOCX", "application/zip").ends_with("wordprocessingml.document"));
        assert_eq!(media_type("订单.txt", "application/octet-stream"), "text/plain");
        assert_eq!(media_type("a.txt", "application/pdf"), "application/pdf");
        assert_eq!(media_type("a.zip", "application/zip"), "application/zip");
    }

    #[test]
    fn a_slow_file_is_given_up_and_an_outage_loses_no_download() {
        let after = |failure: Failure, took: Duration, times: u32| {
            let mut attempts = Attempts::default();
            for _ in 0..times {
                attempts.count(&failure, took);
            }
            (attempts.ends_upload(), attempts.ends_download())
        };
        assert_eq!(after(Failure::retry("timed out"), SLOW, 2), (false, false));
        assert_eq!(after(Failure::retry("timed out"), SLOW, 3), (true, true));
        assert_eq!(after(Failure::retry("unreachable"), Duration::ZERO, 9), (true, false));
        assert_eq!(after(Failure::Retry(SLOW, "throttled".into()), SLOW, 9), (false, false));
        assert_eq!(after(Failure::Setup("wrong token".into()), SLOW, 9), (false, false));
    }
}
