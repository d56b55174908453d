//! Extracts the file from a `multipart/form-data` body, as `curl -F` and HTML forms send it.
//! Invariant: a body is either the file itself or a form with exactly one file. Nothing else in a form is ever stored
//! as a file.
//! Source: RFC 7578, RFC 2046 section 5.1.

use actix_web::http::header::{ContentDisposition, HeaderValue};
use actix_web::{HttpMessage, HttpRequest};
use bytes::Bytes;
use node_base::http::problem::Problem;
use std::convert::Infallible;

/// The maximum bytes that a form may add to its file.
pub const FORM_BYTES_MAX: usize = 64 << 10;

/// Limits of a form: its parts, the header of one part, and its boundary (RFC 2046).
const PARTS_MAX: usize = 64;
const HEAD_BYTES_MAX: usize = 8 << 10;
const BOUNDARY_BYTES_MAX: usize = 70;

pub fn is_form(request: &HttpRequest) -> bool {
    let kind = request.content_type();
    kind.get(..10).is_some_and(|start| start.eq_ignore_ascii_case("multipart/"))
}

/// Returns the file in a body, and its name if the body is a form.
/// # Errors
/// The form cannot be read, or does not hold exactly one file.
pub async fn extract_file(request: &HttpRequest, body: Vec<u8>) -> Result<(Option<String>, Vec<u8>), Problem> {
    if !is_form(request) {
        return Ok((None, body));
    }
    let invalid = |_| Problem::bad_request("the form ends early, or has another boundary than its Content-Type");
    let body = futures_util::stream::iter([Ok::<_, Infallible>(Bytes::from(body))]);
    let (mut form, mut found) = (multer::Multipart::new(body, boundary_of(request)?), None);
    while let Some(part) = form.next_field().await.map_err(invalid)? {
        let head_bytes: usize = part.headers().iter().map(|(name, value)| name.as_str().len() + value.len()).sum();
        if part.index() >= PARTS_MAX || head_bytes > HEAD_BYTES_MAX {
            return Err(Problem::bad_request("a form can have at most 64 parts, each with a header of at most 8 KiB"));
        }
        let name = part.headers().get("content-disposition").and_then(|value| parse_file_name(value.as_bytes()));
        // A form sends an empty name if no file was chosen.
        let Some(name) = name.filter(|name| !name.is_empty()) else { continue };
        if found.is_some() {
            return Err(Problem::bad_request("the form contains several files: send each in a separate request"));
        }
        found = Some((Some(name), part.bytes().await.map_err(invalid)?.into()));
    }
    found.ok_or_else(|| Problem::bad_request("the form contains no file: send one with `curl -F file=@photo.jpg`"))
}

fn boundary_of(request: &HttpRequest) -> Result<String, Problem> {
    let kind = request.mime_type().ok().flatten();
    let boundary = kind.as_ref().and_then(|kind| kind.get_param("boundary")).map(|boundary| boundary.as_str());
    let missing_boundary =
        || Problem::bad_request("the Content-Type has no boundary: let your HTTP client set this header");
    boundary
        .filter(|boundary| (1..=BOUNDARY_BYTES_MAX).contains(&boundary.len()))
        .map(str::to_owned)
        .ok_or_else(missing_boundary)
}

/// The file name in a `Content-Disposition` header. `multer` does not decode `filename*`.
fn parse_file_name(header: &[u8]) -> Option<String> {
    let disposition =
        ContentDisposition::from_raw(&HeaderValue::from_str(&String::from_utf8_lossy(header)).ok()?).ok()?;
    match disposition.get_filename_ext() {
        Some(extended) => Some(String::from_utf8_lossy(&extended.value).into_owned()),
        // Browsers encode a quotation mark as `%22`.
        None => disposition.get_filename().map(|name| name.replace("%22", "\"")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;
    use futures_util::FutureExt;

    const FILE: &str =
        "Content-Disposition: form-data; name=\"file\"; filename=\"a.txt\"\r\nContent-Type: text/plain\r\n\r\n";
    const FIELD: &str = "content-disposition: form-data; name=\"note\"\r\n\r\n";

    fn form(parts: &[&str]) -> Vec<u8> {
        let parts: String = parts.iter().map(|part| format!("--xY\r\n{part}\r\n")).collect();
        format!("{parts}--xY--\r\n").into_bytes()
    }

    fn read(kind: &str, body: Vec<u8>) -> Result<(Option<String>, Vec<u8>), String> {
        let request = TestRequest::post().insert_header(("content-type", kind)).to_http_request();
        extract_file(&request, body).now_or_never().unwrap().map_err(|problem| problem.detail)
    }

    #[test]
    fn file_is_extracted_from_a_form_unchanged() {
        let bytes = "one\r\n--x\r\n\r\n退款";
        let file = &format!("{FILE}{bytes}");
        for (kind, body) in [
            ("multipart/form-data; boundary=xY", form(&[file])),
            ("Multipart/Form-Data; charset=utf-8; boundary=\"xY\"", form(&[&format!("{FIELD}hello"), file])),
            ("multipart/form-data; boundary=xY", [b"preamble\r\n".as_slice(), &form(&[file, FIELD])].concat()),
        ] {
            assert_eq!(read(kind, body), Ok((Some("a.txt".into()), bytes.as_bytes().to_vec())), "{kind}");
        }
        let plain = read("text/plain", b"--xY\r\n".to_vec());
        assert_eq!(plain, Ok((None, b"--xY\r\n".to_vec())), "the body is the file");
    }

    #[test]
    fn a_form_with_many_parts_or_a_long_header_is_refused() {
        let long = format!("X-Long: {}\r\n{FILE}", "a".repeat(HEAD_BYTES_MAX));
        for parts in [vec![FIELD; PARTS_MAX + 1], vec![&long]] {
            let refused = read("multipart/form-data; boundary=xY", form(&parts)).unwrap_err();
            assert!(refused.contains("at most 64 parts"), "{refused}");
        }
    }

    #[test]
    fn file_name_is_parsed_in_every_encoding() {
        for (written, name) in [
            ("filename=\"退款 1.pdf\"", "退款 1.pdf"),
            ("filename=bill.pdf", "bill.pdf"),
            ("FileName=\"say %22hi%22; 100%25.txt\"", "say \"hi\"; 100%25.txt"),
            ("filename=\"say \\\"hi\\\".txt\"", "say \"hi\".txt"),
            ("filename*=utf-8''%E9%80%80.pdf", "退.pdf"),
            ("filename=\"__.pdf\"; filename*=UTF-8''%E9%80%80.pdf", "退.pdf"),
        ] {
            let head = format!("form-data; name=\"f\"; {written}");
            assert_eq!(parse_file_name(head.as_bytes()).as_deref(), Some(name), "{written}");
        }
    }

    #[test]
    fn form_without_exactly_one_file_is_refused_with_a_hint() {
        let nothing_chosen = FILE.replace("a.txt", "");
        for (kind, body, expected) in [
            ("multipart/form-data; boundary=xY", form(&[FIELD]), "contains no file"),
            ("multipart/form-data; boundary=xY", form(&[&nothing_chosen]), "contains no file"),
            ("multipart/form-data; boundary=xY", form(&[FILE, FILE]), "several files"),
            ("multipart/form-data; boundary=other", form(&[FILE]), "another boundary"),
            ("multipart/form-data; boundary=xY", form(&[FILE])[..60].to_vec(), "ends early"),
            ("multipart/form-data", form(&[FILE]), "has no boundary"),
            ("multipart/form-data; boundary=xY", b"--xY".to_vec(), "ends early"),
        ] {
            let refused = read(kind, body).unwrap_err();
            assert!(refused.contains(expected), "{refused}");
        }
    }
}
