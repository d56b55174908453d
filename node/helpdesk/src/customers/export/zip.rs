//! Streams an export as one ZIP file: each page of JSON, followed by the files that it refers to.
//! Invariant: memory holds one page, one part of a file, and the archive's list of names. If anything cannot be read, the
//! response is aborted before the archive's directory, so a partial export never looks complete.

use super::Additions;
use super::page::{Cursor, ExportPage, ExportedFile, Place, read_page};
use crate::customers::directory::if_exists;
use crate::customers::directory::person::Person;
use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::{Bytes, Data};
use cluster::shard::now_ms;
use flate2::Compression;
use flate2::write::DeflateEncoder;
use futures_util::stream::{self, LocalBoxStream};
use futures_util::{StreamExt, TryStreamExt, future};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::attachments::{read_email_html, stream_file};
use rawzip::time::UtcDateTime;
use rawzip::{CompressionMethod, ZipArchiveWriter};
use std::cell::RefCell;
use std::io::{self, Write};
use std::rc::Rc;
use tokio::sync::mpsc;

pub(super) const MEDIA_TYPE: &str = "application/zip";
/// How much JSON is compressed before the thread serves other requests, in bytes.
const JSON_PART_BYTES: usize = 64 << 10;
/// A regular file that everyone can read. Without a Unix mode, an entry counts as written by MS-DOS, and `unzip` reports
/// an error for each name outside ASCII.
const FILE_MODE: u32 = 0o100_644;

/// The content of one entry.
type Parts = LocalBoxStream<'static, Result<Bytes, Problem>>;

/// # Errors
/// The node sends too many exports, or the first page cannot be read.
pub(super) async fn respond(app: Data<App>, person: Person, additions: Additions) -> Result<HttpResponse, Problem> {
    let permit = app.streams.exports.take(person.site);
    let permit = permit.ok_or_else(|| Problem::unavailable("too many exports are in progress: try again later"))?;
    let first = Box::pin(read_page(&app, &person, additions, Cursor::default())).await?;
    let disposition = format!("attachment; filename=\"customer-{}.zip\"", person.sessions[person.sessions.len() - 1]);
    let (sender, mut receiver) = mpsc::channel(1);
    let write = async move {
        let _permit = permit;
        let archive = Archive::new(sender.clone());
        if let Err(problem) = Box::pin(write_pages(&app, &person, additions, first, archive)).await {
            tracing::warn!(detail = %problem.detail, "an export was aborted");
            // This fails only if the client has left.
            let _ = sender.send(Err(problem)).await;
        }
    };
    // The body drives the writer, so the export stops when the client leaves.
    let writer = stream::once(Box::pin(write)).filter_map(|()| future::ready(None));
    let body = stream::select(stream::poll_fn(move |context| receiver.poll_recv(context)), writer);
    Ok(HttpResponse::Ok()
        .content_type(MEDIA_TYPE)
        .insert_header((header::CONTENT_DISPOSITION, disposition))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .streaming(body.map_err(actix_web::Error::from)))
}

async fn write_pages(
    app: &Data<App>,
    person: &Person,
    additions: Additions,
    mut page: ExportPage,
    mut archive: Archive,
) -> Result<(), Problem> {
    let mut deleted = String::new();
    for number in 1.. {
        let json = Bytes::from(page_json(&page, number).map_err(fault)?);
        archive.add(&page_path(number), Compression::fast(), split(json)).await?;
        for file in &page.files {
            let path = path_of(file);
            match if_exists(Box::pin(open(app, file)).await)? {
                // Most attachments are compressed already.
                Some(parts) => archive.add(&path, Compression::none(), parts).await?,
                None => deleted.extend([path.as_str(), "\n"]),
            }
        }
        let Some(cursor) = page.next else { break };
        page = Box::pin(read_page(app, person, additions, cursor)).await?;
    }
    if !deleted.is_empty() {
        archive.add("deleted-files.txt", Compression::fast(), split(deleted.into())).await?;
    }
    archive.finish().await
}

async fn open(app: &Data<App>, file: &ExportedFile) -> Result<Parts, Problem> {
    match file.place {
        Place::Email(_) => {
            Ok(split(Box::pin(read_email_html(app, file.session, &file.attachment, false)).await?.into()))
        }
        Place::Event { .. } => Box::pin(stream_file(app, file.session, &file.attachment)).await,
    }
}

fn split(bytes: Bytes) -> Parts {
    let starts = (0..bytes.len()).step_by(JSON_PART_BYTES);
    stream::iter(starts.map(move |at| Ok(bytes.slice(at..bytes.len().min(at + JSON_PART_BYTES))))).boxed_local()
}

/// The page as JSON, with paths in the archive in place of its cursor and its URLs, which expire.
fn page_json(page: &ExportPage, number: usize) -> serde_json::Result<Vec<u8>> {
    let mut json = serde_json::to_value(&page.export)?;
    json["next"] = page.next.map(|_| page_path(number + 1)).into();
    for file in &page.files {
        match file.place {
            Place::Email(at) => json["emails"][at]["html_url"] = path_of(file).into(),
            Place::Event { event, attachment } => {
                if let Some(fields) = json["events"][event]["attachments"][attachment].as_object_mut() {
                    fields.insert("url".into(), path_of(file).into());
                    fields.shift_remove("thumbnail");
                }
            }
        }
    }
    serde_json::to_vec_pretty(&json)
}

fn page_path(number: usize) -> String {
    if number == 1 { "export.json".to_owned() } else { format!("export-{number}.json") }
}

/// An attachment's ID is unique only within its session. Windows allows fewer characters in a name than uploads do.
fn path_of(file: &ExportedFile) -> String {
    let folder = if file.is_private { "private-files" } else { "files" };
    let name = match file.place {
        Place::Email(_) => "email.html".to_owned(),
        Place::Event { .. } => file.attachment.name.replace(['/', '\\', ':', '*', '?', '"', '<', '>', '|'], "_"),
    };
    format!("{folder}/{}/{}/{name}", file.session, file.attachment.id)
}

/// A ZIP file that is sent while it is written.
struct Archive {
    zip: ZipArchiveWriter<Output>,
    output: Output,
}

/// Collects what the ZIP writer produces, until it is sent.
#[derive(Clone)]
struct Output {
    buffer: Rc<RefCell<Vec<u8>>>,
    sender: mpsc::Sender<Result<Bytes, Problem>>,
}

impl Archive {
    fn new(sender: mpsc::Sender<Result<Bytes, Problem>>) -> Archive {
        let output = Output { buffer: Rc::default(), sender };
        Archive { zip: ZipArchiveWriter::new(output.clone()), output }
    }

    /// Every entry is deflated, because some programs cannot read a stored entry whose size follows its content.
    async fn add(&mut self, path: &str, compression: Compression, mut parts: Parts) -> Result<(), Problem> {
        let now = UtcDateTime::from_unix((now_ms() / 1_000) as i64);
        let file = self.zip.new_file(path).compression_method(CompressionMethod::DEFLATE).last_modified(now);
        let (entry, config) = file.unix_permissions(FILE_MODE).start().map_err(fault)?;
        let mut writer = config.wrap(DeflateEncoder::new(entry, compression));
        while let Some(part) = parts.try_next().await? {
            writer.write_all(&part).map_err(fault)?;
            self.output.send().await?;
        }
        let (encoder, descriptor) = writer.finish().map_err(fault)?;
        encoder.finish().map_err(fault)?.finish(descriptor).map(drop).map_err(fault)
    }

    async fn finish(self) -> Result<(), Problem> {
        self.zip.finish().map_err(fault)?;
        self.output.send().await
    }
}

impl Output {
    /// Waits until the client has room for the collected bytes.
    async fn send(&self) -> Result<(), Problem> {
        let bytes = self.buffer.take();
        // An empty chunk would end the response.
        if bytes.is_empty() {
            return Ok(());
        }
        self.sender.send(Ok(bytes.into())).await.map_err(fault)
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.buffer.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn fault(error: impl std::fmt::Display) -> Problem {
    Problem::fault(format!("cannot write the export: {error}"))
}
