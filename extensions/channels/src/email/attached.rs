//! Turns the parts of an email that are not its text into files that an agent can open.
//! Invariant: a part is unwrapped, stored, or named in an omission. Only signatures and Mac metadata are skipped.

use super::headers::one_line;
use super::mime::Part;
use super::reply_body::{Content, FILES_MAX};
use super::smime::{is_signed, is_smime};
use super::tnef::Tnef;
use host::File;
use knowledge::charset;
use mail_parser::MimeHeaders;
use proto::client::limits::ATTACHMENT_BYTES_MAX;

/// Subtypes of parts that only mail clients use.
const SIGNATURE_MIME_SUBTYPES: [&str; 4] = ["pkcs7-signature", "x-pkcs7-signature", "pgp-signature", "pgp-keys"];
/// The first bytes of a Mac file with its metadata, and of the metadata alone. Source: RFC 1740.
const APPLE_SINGLE: [u8; 4] = [0, 5, 0x16, 0];
const APPLE_DOUBLE: [u8; 4] = [0, 5, 0x16, 7];
/// Bytes of an invitation that are read.
const CALENDAR_BYTES_MAX: usize = 64 << 10;
const CALENDAR_FIELDS: [(&str, &str); 4] =
    [("SUMMARY", "Title"), ("DTSTART", "Start"), ("DTEND", "End"), ("LOCATION", "Location")];
const EXTENSIONS_BY_SUBTYPE: [(&str, &str); 18] = [
    ("rfc822", "eml"),
    ("calendar", "ics"),
    ("ics", "ics"),
    ("vcard", "vcf"),
    ("x-vcard", "vcf"),
    ("html", "html"),
    ("csv", "csv"),
    ("rtf", "rtf"),
    ("pdf", "pdf"),
    ("heic", "heic"),
    ("zip", "zip"),
    ("msword", "doc"),
    ("vnd.ms-excel", "xls"),
    ("vnd.ms-powerpoint", "ppt"),
    ("vnd.ms-outlook", "msg"),
    ("vnd.openxmlformats-officedocument.wordprocessingml.document", "docx"),
    ("vnd.openxmlformats-officedocument.spreadsheetml.sheet", "xlsx"),
    ("vnd.openxmlformats-officedocument.presentationml.presentation", "pptx"),
];
/// QQ Mail and Foxmail declare most files as `application/octet-stream`.
const EXTENSIONS_BY_START: [(&[u8], &str); 6] = [
    (b"%PDF-", "pdf"),
    (b"\x89PNG", "png"),
    (b"\xff\xd8\xff", "jpg"),
    (b"GIF8", "gif"),
    (b"Rar!", "rar"),
    (b"PK\x03\x04", "zip"),
];

impl Content {
    /// Returns the text inside a `winmail.dat`. `has_text`: whether the email has a text outside it.
    pub(super) fn add_part(&mut self, part: &Part<'_>, has_text: bool) -> Option<String> {
        let decoded = part.decoded();
        let given = part.headers.attachment_name();
        let subtype = part.media_type().1;
        let is_metadata = subtype == "applefile" && decoded.starts_with(&APPLE_DOUBLE);
        if decoded.is_empty() && given.is_none() || is_metadata || SIGNATURE_MIME_SUBTYPES.contains(&subtype) {
            return None;
        }
        let bytes: &[u8] = apple_single_data(&decoded).unwrap_or(&decoded);
        if let Some(tnef) = Tnef::read(bytes) {
            for (name, content) in &tnef.files {
                self.add_file(with_extension(if name.is_empty() { "file" } else { name }, "", content), content, None);
            }
            if !tnef.is_complete || !has_text && tnef.text.is_empty() {
                let remark = "Part of the email is in winmail.dat, which only Outlook can open.";
                self.omissions.push(format!("{remark} Ask the sender to send it as HTML or plain text."));
                self.add_file("winmail.dat".to_owned(), bytes, None);
            }
            return Some(tnef.text).filter(|text| !text.is_empty());
        }
        let name = with_extension(&given.map_or_else(|| default_name(part, bytes), str::to_owned), subtype, bytes);
        // Google Calendar sends each invitation twice.
        let remark = remark(part, &name, bytes).filter(|remark| !self.omissions.contains(remark));
        self.omissions.extend(remark);
        self.add_file(name, bytes, part.headers.content_id());
        None
    }

    fn add_file(&mut self, name: String, bytes: &[u8], content_id: Option<&str>) {
        if bytes.is_empty() {
            self.omit_file(&name, "it is empty");
        } else if bytes.len() > ATTACHMENT_BYTES_MAX {
            self.omit_file(&name, &format!("it is larger than {} MiB", ATTACHMENT_BYTES_MAX >> 20));
        } else if self.files.len() == FILES_MAX {
            self.omit_file(&name, &format!("the email has more than {FILES_MAX} files"));
        } else {
            self.content_ids.extend(content_id.map(|id| (self.files.len(), id.to_owned())));
            self.files.push(File { name, bytes: bytes.to_vec() });
        }
    }
}

fn default_name(part: &Part<'_>, bytes: &[u8]) -> String {
    match part.media_type() {
        ("message", _) => {
            let attached = Part::parse_email_header(bytes).ok();
            let subject = attached.as_ref().and_then(|email| email.headers.subject()).map(one_line);
            let stem = subject.filter(|subject| !subject.is_empty()).unwrap_or_else(|| "message".to_owned());
            format!("{}.eml", stem.replace(['/', '\\'], "-"))
        }
        ("text", "calendar") | ("application", "ics") => "invite".to_owned(),
        ("image", _) => "image".to_owned(),
        _ => "file".to_owned(),
    }
}

/// Adds an extension if the name has none, because a computer opens a file by it.
fn with_extension(name: &str, subtype: &str, bytes: &[u8]) -> String {
    let end = name.rsplit_once('.').map_or("", |(_, end)| end);
    // Outlook names an attached email after its subject, which can end in anything.
    let has_extension = if subtype == "rfc822" {
        end.eq_ignore_ascii_case("eml")
    } else {
        end.bytes().all(|byte| byte.is_ascii_alphanumeric()) && end.bytes().any(|byte| byte.is_ascii_alphabetic())
    };
    let declared = EXTENSIONS_BY_SUBTYPE.iter().find(|(known, _)| *known == subtype).map(|(_, extension)| *extension);
    let detected =
        EXTENSIONS_BY_START.iter().find(|(start, _)| bytes.starts_with(start)).map(|(_, extension)| *extension);
    match declared.or(detected).filter(|_| !has_extension) {
        Some(extension) => format!("{name}.{extension}"),
        None => name.to_owned(),
    }
}

/// What an agent must know about a file that the console cannot show.
fn remark(part: &Part<'_>, name: &str, bytes: &[u8]) -> Option<String> {
    let subtype = part.media_type().1;
    let is_enveloped = is_smime(part) && !is_signed(bytes);
    if is_enveloped || matches!(subtype, "pgp-encrypted" | "x-microsoft-rpmsg-message") {
        return Some("The email is encrypted. Ask the sender to send it without encryption.".to_owned());
    }
    if is_smime(part) || matches!(subtype, "mac-binhex40" | "ms-tnef" | "vnd.ms-tnef") {
        return Some(format!("The file \"{}\" could not be unpacked. Ask the sender for its content.", one_line(name)));
    }
    if !matches!(subtype, "calendar" | "ics") && !name.ends_with(".ics") {
        return None;
    }
    describe_event(&charset::decode(&bytes[..bytes.len().min(CALENDAR_BYTES_MAX)], part.parameter("charset")).text)
}

/// The first event of a calendar. Outlook's text has neither its time nor its place. Source: RFC 5545.
fn describe_event(calendar: &str) -> Option<String> {
    let unfolded = calendar.replace('\r', "").replace("\n ", "").replace("\n\t", "");
    let (head, rest) = unfolded.split_once("BEGIN:VEVENT")?;
    let event = rest.split_once("END:VEVENT").map_or(rest, |(event, _)| event);
    let kind = match head.lines().find_map(|line| line.strip_prefix("METHOD:")) {
        Some("CANCEL") => "a canceled event",
        Some("REPLY") => "a response to an invitation",
        _ => "a calendar invitation",
    };
    let mut out = format!("The email has {kind}.");
    for (field, label) in CALENDAR_FIELDS {
        let found = event.lines().find_map(|line| line.strip_prefix(field).filter(|rest| rest.starts_with([':', ';'])));
        let Some(line) = found else { continue };
        // The name of a time zone can have a colon, but a time cannot.
        let value = if field.starts_with("DT") {
            line.rsplit_once(':').map(|(parameters, time)| readable_time(parameters, time))
        } else {
            line.split_once(':').map(|(_, text)| text.replace("\\n", " ").replace('\\', ""))
        };
        out.extend(value.filter(|value| !value.is_empty()).map(|value| format!("\n{label}: {}", one_line(&value))));
    }
    Some(out)
}

/// Writes `20270104T093000Z` as `2027-01-04 09:30 UTC`.
fn readable_time(parameters: &str, time: &str) -> String {
    let digits = |start: usize, end: usize| time.get(start..end).unwrap_or_default();
    let date = format!("{}-{}-{}", digits(0, 4), digits(4, 6), digits(6, 8));
    if !time.contains('T') {
        return date;
    }
    let named = parameters.split(';').find_map(|one| one.strip_prefix("TZID=")).unwrap_or_default();
    let zone = if time.ends_with('Z') { "UTC" } else { named.trim_matches('"') };
    format!("{date} {}:{} {zone}", digits(9, 11), digits(11, 13))
}

/// The data fork of an AppleSingle file. Each entry of its table has an ID, an offset and a length.
fn apple_single_data(bytes: &[u8]) -> Option<&[u8]> {
    let number = |at: usize| Some(u32::from_be_bytes(*bytes.get(at..)?.first_chunk::<4>()?) as usize);
    let count = number(22).filter(|_| bytes.starts_with(&APPLE_SINGLE))? & 0xffff;
    let entry = (0..count).map(|index| 26 + 12 * index).find(|at| number(*at) == Some(1))?;
    bytes.get(number(entry + 4)?..)?.get(..number(entry + 8)?)
}

#[cfg(test)]
#[path = "attached_tests.rs"]
mod tests;
