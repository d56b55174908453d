//! Fills the shard with incompressible files, and reads them back. Each file's random content is seeded by its number.

use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config};
use futures_util::{StreamExt, TryStreamExt, stream};
use harness::http::Connection;
use harness::wait;
use proto::client::http::VisitorCreated;
use proto::client::limits::ATTACHMENTS_PER_MESSAGE_MAX;
use proto::client::{Attachment, Party};
use proto::ids::AttachmentId;

use crate::everdesk::create_visitors;

const FILE_MB: u64 = 10;
/// As many files as one message can have, which is well within a session's daily limit.
const FILES_PER_VISITOR: u64 = ATTACHMENTS_PER_MESSAGE_MAX as u64;
const VISITOR_CONCURRENCY: usize = 4;
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(120);
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The files that were uploaded and sent.
pub struct Files(Vec<Sender>);

struct Sender {
    visitor: VisitorCreated,
    /// The number and the ID of each file.
    files: Vec<(u64, AttachmentId)>,
}

impl Files {
    pub async fn upload(addr: &str, total_mb: u64) -> anyhow::Result<Files> {
        let (started, count) = (Instant::now(), total_mb.div_ceil(FILE_MB));
        let firsts = (0..count).step_by(FILES_PER_VISITOR as usize);
        let uploads = firsts.map(|first| Sender::upload(addr, first..count.min(first + FILES_PER_VISITOR)));
        let senders = stream::iter(uploads).buffer_unordered(VISITOR_CONCURRENCY).try_collect().await?;
        eprintln!("Uploaded {count} files of {FILE_MB} MB in {:.0?}.", started.elapsed());
        Ok(Files(senders))
    }

    /// Downloads every file and compares its bytes. Returns the number of files.
    pub async fn verify(&self, addr: &str) -> anyhow::Result<usize> {
        let checks = stream::iter(&self.0).map(|sender| sender.verify(addr));
        checks.buffer_unordered(VISITOR_CONCURRENCY).try_collect::<()>().await?;
        Ok(self.0.iter().map(|sender| sender.files.len()).sum())
    }
}

impl Sender {
    async fn upload(addr: &str, numbers: Range<u64>) -> anyhow::Result<Sender> {
        let visitor = create_visitors(addr, 1).await?.pop().context("no visitor")?;
        let mut sender = Sender { visitor, files: Vec::new() };
        for number in numbers {
            let body =
                sender.request(addr, "POST", "/v1/attachments?name=random.bin", number, &content(number)).await?;
            sender.files.push((number, serde_json::from_slice::<Attachment<'_>>(&body)?.id));
        }
        let Sender { visitor, files } = &sender;
        let config = Config::new(vec![addr.to_owned()], visitor.token.clone(), Party::Visitor(visitor.visitor));
        let (chat, _) = ChatClient::start(config);
        let sent = chat.send_files(visitor.session, "", files.iter().map(|(_, id)| *id).collect());
        tokio::time::timeout(TRANSFER_TIMEOUT, sent).await.context("sending files timed out")??;
        Ok(sender)
    }

    async fn verify(&self, addr: &str) -> anyhow::Result<()> {
        for (number, id) in &self.files {
            let path = format!("/v1/files/{}/{id}", self.visitor.session);
            ensure!(self.request(addr, "GET", &path, *number, b"").await? == content(*number), "{path} has changed");
        }
        Ok(())
    }

    /// Retries after a timeout or a 503, because the uploads saturate the disk.
    async fn request(&self, addr: &str, method: &str, path: &str, file: u64, body: &[u8]) -> anyhow::Result<Vec<u8>> {
        let (bearer, key) = (format!("Bearer {}", self.visitor.token), format!("file-{file}"));
        let headers = [("Authorization", bearer.as_str()), ("Idempotency-Key", &key)];
        let started = Instant::now();
        loop {
            let answer = Connection::open(addr).await?.request(method, path, &headers, body).await;
            let is_temporary = answer.as_ref().map_or(true, |answer| answer.status == 503);
            if !is_temporary || started.elapsed() > TRANSFER_TIMEOUT {
                let answer = answer.with_context(|| format!("{method} {path}"))?;
                ensure!(answer.status == 200, "{method} {path} returned {}: {}", answer.status, answer.text());
                return Ok(answer.body);
            }
            wait::pause(RETRY_AFTER).await;
        }
    }
}

fn content(number: u64) -> Vec<u8> {
    let mut bytes = vec![0; FILE_MB as usize * 1_000_000];
    fastrand::Rng::with_seed(number).fill(&mut bytes);
    bytes
}
