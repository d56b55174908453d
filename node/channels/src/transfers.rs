//! Uploads a session's files to its platform and downloads the visitor's, and gives up on those that cannot be
//! transferred.
//! Invariant: a file is sent, sent as a link, or refused with a reason. The attempts are counted per leader.

use super::accounts::{LiveAccount, TRANSFERS_MAX};
use crate::site::site_email_settings;
use channels::files::{self, Attempts};
use channels::gate::Permit;
use channels::{Body, Failure, Media, OutboundFile, Part};
use chat::limits::ATTACHMENT_BYTES_MAX;
use cluster::shard::now_ms;
use host::{File, Host};
use node_media::picture;
use node_services::attachments::read_file;
use node_services::extensions::NodeHost;
use node_sockets::attachment_urls;
use parking_lot::Mutex;
use proto::ids::SessionId;
use proto::model::attachment::Attachment;
use proto::model::channel::{Download, FailureReason};
use std::collections::BTreeMap;
use std::time::Instant;
use tokio::sync::SemaphorePermit;

/// After this many failures, agents get a note about a download, and the session's other files go first.
const PATIENT_ATTEMPTS: u32 = 5;

/// The files that one worker is transferring.
pub struct Transfers {
    /// When the worker started, in milliseconds since 1970.
    pub started_ms: u64,
    /// By a part's key or a download's cid.
    attempts: Mutex<BTreeMap<String, Attempts>>,
}

impl Transfers {
    pub fn start() -> Transfers {
        Transfers { started_ms: now_ms(), attempts: Mutex::default() }
    }

    /// Waits until this file may be transferred. One that was too slow gets the account's whole bandwidth.
    pub async fn turn<'a>(&self, account: &'a LiveAccount, key: &str) -> Option<SemaphorePermit<'a>> {
        let permits = if self.attempts_of(key).slow > 0 { TRANSFERS_MAX } else { 1 };
        account.transfers.acquire_many(permits).await.ok()
    }

    /// The download to try next. `waiting` must not be empty.
    pub fn next<'a>(&self, waiting: &'a [Download]) -> &'a Download {
        waiting.iter().min_by_key(|file| self.attempts_of(&file.cid).failed / PATIENT_ATTEMPTS).unwrap_or(&waiting[0])
    }

    /// Sends a file as `part`, whose body is replaced. If the platform does not accept the file, it sends a link.
    pub async fn upload(
        &self,
        (host, account): (&NodeHost, &LiveAccount),
        permit: &Permit,
        to: &str,
        part: Part,
        file: &Attachment,
    ) -> Result<String, Failure> {
        let client = account.client(host);
        let sent = match Box::pin(prepare(host, account, part.session, file)).await {
            Ok(prepared) => {
                let (started, part) = (Instant::now(), Part { body: Body::File(prepared), ..part.clone() });
                let sent = permit.send(&client, to, &part).await;
                self.record(&part.key, started, sent, Attempts::ends_upload)
            }
            Err(failure) => Err(failure),
        };
        let Err(Failure::Refused(FailureReason::Unsupported, detail)) = &sent else { return sent };
        let (_, rules) =
            site_email_settings(&host.0, account.site).map_err(|problem| Failure::retry(problem.detail))?;
        if rules.base_url.is_empty() {
            let detail = format!("{detail}; to send such files as links, enter the Everdesk URL in the email settings");
            return Err(Failure::Refused(FailureReason::Unsupported, detail));
        }
        let path = attachment_urls::for_email(part.session, file, now_ms());
        let text = format!("{}\n{}\n{}{path}", part.caption, file.name, rules.base_url.trim_end_matches('/'));
        let body = Body::Text { text: text.trim_start_matches('\n').into(), choices: Vec::new() };
        permit.send(&client, to, &Part { body, caption: String::new(), ..part }).await
    }

    /// Downloads a file. Agents get a note if that takes long.
    pub async fn download(
        &self,
        (host, account): (&NodeHost, &LiveAccount),
        session: SessionId,
        file: &Download,
    ) -> Result<File, Failure> {
        let (client, media) = (account.client(host), Media { id: file.id.clone(), name: file.name.clone() });
        // The note is only a courtesy: the file or its placeholder follows in any case.
        let announce = || Box::pin(files::announce(host, account.site, session, &file.cid));
        if self.attempts_of(&file.cid).failed >= PATIENT_ATTEMPTS {
            let _ = announce().await;
        }
        let (started, mut download) = (Instant::now(), Box::pin(client.download(&media)));
        let in_time = tokio::time::timeout(files::SLOW, &mut download).await;
        let downloaded = match in_time {
            Ok(downloaded) => downloaded,
            Err(_) => futures_util::future::join(download, announce()).await.0,
        };
        self.record(&file.cid, started, downloaded, Attempts::ends_download)
    }

    fn attempts_of(&self, key: &str) -> Attempts {
        self.attempts.lock().get(key).copied().unwrap_or_default()
    }

    /// Counts a failed attempt, and makes the failure final if it was the last.
    fn record<T>(
        &self,
        key: &str,
        started: Instant,
        result: Result<T, Failure>,
        is_last: fn(Attempts) -> bool,
    ) -> Result<T, Failure> {
        let mut attempts = self.attempts.lock().remove(key).unwrap_or_default();
        let Err(failure @ (Failure::Retry(..) | Failure::Setup(_))) = &result else { return result };
        attempts.count(failure, started.elapsed());
        if is_last(attempts) {
            let detail = format!("the transfer failed {} times: {failure}", attempts.failed);
            return Err(Failure::Refused(FailureReason::Other, detail));
        }
        self.attempts.lock().insert(key.to_owned(), attempts);
        result
    }
}

/// Reads a file, and gives it a size and a type that the platform accepts.
async fn prepare(
    host: &NodeHost,
    account: &LiveAccount,
    session: SessionId,
    file: &Attachment,
) -> Result<OutboundFile, Failure> {
    // A file is in memory while it is sent to the platform.
    if file.bytes > ATTACHMENT_BYTES_MAX {
        let detail = format!("a file for a channel must not exceed {} MiB", ATTACHMENT_BYTES_MAX >> 20);
        return Err(Failure::Refused(FailureReason::Unsupported, detail));
    }
    let bytes = read_file(&host.0, session, file).await.map_err(|problem| match problem.status {
        404 => Failure::Refused(FailureReason::Other, "the file was deleted".into()),
        _ => Failure::retry(problem.detail),
    })?;
    let (media, bytes_max) = (files::media_type(&file.name, &file.media), account.platform.spec().image_bytes_max);
    if bytes.len() <= bytes_max || !matches!(media, "image/png" | "image/jpeg") {
        return Ok(OutboundFile { name: file.name.clone(), media: media.into(), bytes });
    }
    let smaller = host.parse(move || picture::within_bytes(&bytes, bytes_max)).await.ok().flatten();
    let too_large = || Failure::Refused(FailureReason::Unsupported, "the image is too large for the platform".into());
    let (bytes, media) = smaller.ok_or_else(too_large)?;
    Ok(OutboundFile { name: file.name.clone(), media: media.into(), bytes })
}
