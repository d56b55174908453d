//! Uploads and downloads the temporary media of WeChat and WeCom.
//! Invariant: an error response is never returned as a file.

use super::{api, document};
use crate::wire::{self, header, text};
use crate::{Client, Content, Failure, Media, OutboundFile};
use host::{File, Response};
use mail_parser::decoders::charsets::map::charset_decoder;
use serde_json::{Value, json};

/// The largest voice message, in bytes.
pub const VOICE_BYTES_MAX: usize = 2 << 20;
/// The largest download that may be an error or a video's URL, in bytes.
const JSON_BYTES_MAX: usize = 8 << 10;
pub const AMR: &[u8] = b"#!AMR";

/// A message with one file. Until the download, its name is its kind: `image`, `voice`, `video` or `file`.
pub fn content(kind: &str, id: String, text: String) -> Content {
    Content::Message { text, files: vec![Media { id, name: kind.into() }] }
}

/// Returns the content of a message with the file. The platforms check the extension, so `name` must have the extension
/// of the file's type.
pub async fn upload(client: &Client<'_>, kind: &str, name: &str, file: &OutboundFile) -> Result<Value, Failure> {
    let url = format!("{}&type={kind}", api::url(client, "media/upload").await?);
    let request = wire::post_form(&url, None, &[], ("media", &OutboundFile { name: name.into(), ..file.clone() }))?;
    let uploaded = api::call(client, request).await?;
    let id = uploaded["media_id"].as_str().ok_or_else(|| Failure::retry("the platform did not store the file"))?;
    Ok(json!({ "media_id": id }))
}

pub async fn download(client: &Client<'_>, media: &Media) -> Result<File, Failure> {
    let url = format!("{}&media_id={}", api::url(client, "media/get").await?, wire::encode(&media.id));
    let mut response = client.fetch(wire::get(&url, None)?).await?;
    if let Some(body) = parse_json_response(media, &response) {
        let url = text(&api::check(body)?["video_url"]);
        if media.name == "video" && !url.is_empty() {
            response = client.fetch(host::without_secret(wire::get(&url, None)?)).await?;
        }
    }
    let is_page = header(response.headers(), "content-type").starts_with("text/html") && !is_document(media, &response);
    if response.status() != 200
        || response.body().is_empty()
        || is_page
        || parse_json_response(media, &response).is_some()
    {
        return Err(wire::unexpected(&response));
    }
    Ok(File { name: name(media, &response), bytes: response.into_body() })
}

/// Parses the JSON that the platform returned instead of the file, regardless of the `Content-Type`.
fn parse_json_response(media: &Media, response: &Response) -> Option<Value> {
    let may_be_json = response.body().len() <= JSON_BYTES_MAX && !is_document(media, response);
    may_be_json.then(|| document::json(response.body()))?
}

/// A visitor's document can have any content, even that of an error. Unlike an error, it has a name.
fn is_document(media: &Media, response: &Response) -> bool {
    media.name == "file" && response.headers().contains_key("content-disposition")
}

fn name(media: &Media, response: &Response) -> String {
    let given = response.headers().get("content-disposition").and_then(|value| file_name(value.as_bytes()));
    let extension = match media.name.as_str() {
        "file" => return given.unwrap_or_else(|| media.name.clone()),
        "voice" => voice_extension(response.body()),
        "video" => Some("mp4"),
        // The rest of the given name is the media id.
        _ => given.as_deref().and_then(|name| name.rsplit_once('.')).map(|(_, extension)| extension),
    };
    extension.map_or_else(|| media.name.clone(), |extension| format!("{}.{extension}", media.name))
}

/// The platforms call every recording `.amr`, whatever its format is.
fn voice_extension(bytes: &[u8]) -> Option<&'static str> {
    let formats = [(0, AMR, "amr"), (0, b"#!SILK", "silk"), (1, b"#!SILK", "silk"), (28, b"Speex", "spx")];
    let format = formats.into_iter().find(|(at, mark, _)| bytes.get(*at..).is_some_and(|rest| rest.starts_with(mark)));
    format.map(|(_, _, extension)| extension)
}

/// The name in a `Content-Disposition`: `filename*`, or else `filename` in UTF-8 or GBK.
fn file_name(header: &[u8]) -> Option<String> {
    let header = String::from_utf8(header.to_vec()).ok().or_else(|| Some(charset_decoder(b"gbk")?(header)))?;
    let parameter = |name: &str| {
        let value = header.split_once(name)?.1;
        value.strip_prefix('"').map_or_else(|| value.split(';').next(), |quoted| quoted.split('"').next())
    };
    let encoded = parameter("filename*=").and_then(|value| value.splitn(3, '\'').nth(2));
    // The parser is the one for queries, in which these two characters are special.
    let pair = format!("={}", encoded.or_else(|| parameter("filename="))?.replace('+', "%2B").replace('&', "%26"));
    let name = url::form_urlencoded::parse(pair.as_bytes()).next()?.1.trim().to_owned();
    (!name.is_empty()).then_some(name)
}
