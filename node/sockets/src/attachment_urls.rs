//! Creates signed URLs that give short-lived access to attachments without a token, because an `<img>` cannot send one.
//! Each attachment has its own random key, which is stored and deleted together with it.
//! Invariant: a URL gives access to only one attachment, and expires.

use proto::client;
use proto::ids::{AttachmentId, SessionId};
use proto::model::attachment::{Attachment, UrlSecret, Variant};
use ring::hmac;
use std::borrow::Cow;

/// URLs change only on the hour, so that browsers can cache the files.
const HOUR_S: u64 = 3_600;
/// How many days a link in an email stays valid after the day on which it was sent.
const EMAIL_DAYS: u64 = 14;
/// Bytes of a signature: half of an HMAC-SHA256.
const SIGNATURE_BYTES: usize = 16;

/// The path of an attachment: images can be shown by a browser, other files can only be downloaded.
pub fn path(session: SessionId, id: AttachmentId, is_image: bool, variant: Variant) -> String {
    match (is_image, variant) {
        (false, _) => format!("/v1/files/{session}/{id}"),
        (true, Variant::Whole) => format!("/v1/images/{session}/{id}"),
        (true, Variant::Thumbnail) => format!("/v1/images/{session}/{id}/thumbnail"),
    }
}

/// The path at which an email's HTML is displayed.
pub fn html_path(session: SessionId, id: AttachmentId) -> String {
    format!("/v1/emails/{session}/{id}")
}

/// Returns the signed URL of an email's HTML. The signature of a download is not valid for it.
pub fn for_html(session: SessionId, html: &Attachment, now_ms: u64) -> String {
    signed(html.secret, &html_path(session, html.id), now_ms)
}

fn sign(secret: UrlSecret, path: &str, until_s: u64) -> [u8; SIGNATURE_BYTES] {
    let key = hmac::Key::new(hmac::HMAC_SHA256, &secret.0);
    let tag = hmac::sign(&key, format!("{path}\n{until_s}").as_bytes());
    tag.as_ref().first_chunk().copied().unwrap_or_default()
}

/// Returns the signed URL. It is valid for the rest of this hour and the whole next one.
fn signed(secret: UrlSecret, path: &str, now_ms: u64) -> String {
    signed_until(secret, path, (now_ms / 1_000 / HOUR_S + 2) * HOUR_S)
}

/// Returns the signed download URL for an email. It stays the same for a whole day, so that a resent email has the same
/// text.
pub fn for_email(session: SessionId, attachment: &Attachment, now_ms: u64) -> String {
    signed_for_email(attachment.secret, &path(session, attachment.id, false, Variant::Whole), now_ms)
}

/// Like `for_email`, for an image's preview. Returns `None` for other files.
pub fn preview_for_email(session: SessionId, attachment: &Attachment, now_ms: u64) -> Option<String> {
    let path = path(session, attachment.id, true, preview_variant(attachment));
    attachment.is_image().then(|| signed_for_email(attachment.secret, &path, now_ms))
}

/// An image without a thumbnail is small enough to be its own preview.
pub fn preview_variant(image: &Attachment) -> Variant {
    if image.thumbnail > 0 { Variant::Thumbnail } else { Variant::Whole }
}

fn signed_for_email(secret: UrlSecret, path: &str, now_ms: u64) -> String {
    let day_s = 24 * HOUR_S;
    signed_until(secret, path, (now_ms / 1_000 / day_s + 1 + EMAIL_DAYS) * day_s)
}

fn signed_until(secret: UrlSecret, path: &str, until_s: u64) -> String {
    let sign = hex::encode(sign(secret, path, until_s));
    format!("{path}?until={until_s}&sign={sign}")
}

/// Whether the signature belongs to this path and has not expired.
pub fn is_valid(secret: UrlSecret, path: &str, (until_s, text): (u64, &str), now_ms: u64) -> bool {
    let expected = hex::encode(sign(secret, path, until_s));
    // Compare in constant time.
    let differing = expected.bytes().zip(text.bytes()).fold(0, |differing, (a, b)| differing | (a ^ b));
    let is_same = std::hint::black_box(differing) == 0 && expected.len() == text.len();
    is_same && now_ms / 1_000 < until_s
}

/// Converts an attachment to its client form, with newly signed URLs.
pub fn for_client(session: SessionId, attachment: &Attachment, now_ms: u64) -> client::Attachment<'_> {
    let Attachment { id, name, media, bytes, width, height, secret, .. } = attachment;
    let is_image = attachment.is_image();
    let at = |variant| signed(*secret, &path(session, *id, is_image, variant), now_ms);
    client::Attachment {
        id: *id,
        name: Cow::Borrowed(name),
        media: Cow::Borrowed(node_media::file_type::playable(media).unwrap_or(media)),
        bytes: *bytes,
        width: is_image.then_some(*width),
        height: is_image.then_some(*height),
        url: Cow::Owned(at(Variant::Whole)),
        thumbnail: is_image.then(|| Cow::Owned(at(preview_variant(attachment)))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: SessionId = SessionId(0xabc);
    const SECRET: UrlSecret = UrlSecret([7; 16]);
    const NOW_MS: u64 = 1_763_700_000_000;

    fn parts(url: &str) -> (&str, u64, &str) {
        let (path, query) = url.split_once('?').unwrap();
        let (until, sign) = query.split_once('&').unwrap();
        (path, until.strip_prefix("until=").unwrap().parse().unwrap(), sign.strip_prefix("sign=").unwrap())
    }

    #[test]
    fn signed_url_is_valid_only_for_its_attachment_until_it_expires() {
        let path = path(SESSION, AttachmentId(5), true, Variant::Whole);
        let url = signed(SECRET, &path, NOW_MS);
        let (named, until_s, sign) = parts(&url);
        assert_eq!(named, path);
        assert!((HOUR_S..=2 * HOUR_S).contains(&(until_s - NOW_MS / 1_000)));
        assert!(is_valid(SECRET, &path, (until_s, sign), NOW_MS));
        assert!(is_valid(SECRET, &path, (until_s, sign), until_s * 1_000 - 1));
        assert!(!is_valid(SECRET, &path, (until_s, sign), until_s * 1_000), "it has expired");
        assert!(!is_valid(SECRET, &path, (until_s + 1, sign), NOW_MS), "a later expiry is not signed");
        assert!(!is_valid(UrlSecret([8; 16]), &path, (until_s, sign), NOW_MS), "another attachment");
        for other in [
            super::path(SESSION, AttachmentId(6), true, Variant::Whole),
            super::path(SessionId(1), AttachmentId(5), true, Variant::Whole),
            super::path(SESSION, AttachmentId(5), true, Variant::Thumbnail),
            super::path(SESSION, AttachmentId(5), false, Variant::Whole),
        ] {
            assert!(!is_valid(SECRET, &other, (until_s, sign), NOW_MS), "{other}");
        }
        let flipped = format!("{}0", &sign[..sign.len() - 1]);
        for wrong in ["", "0", &sign[1..], &format!("{sign}0"), &sign.to_uppercase(), &flipped] {
            assert!(wrong == sign || !is_valid(SECRET, &path, (until_s, wrong), NOW_MS), "{wrong:?}");
        }
    }

    #[test]
    fn signed_urls_change_only_on_the_hour() {
        let at = |ms| signed(SECRET, "/v1/files/a/b", ms);
        let hour_ms = NOW_MS - NOW_MS % (HOUR_S * 1_000);
        assert_eq!(at(hour_ms), at(hour_ms + HOUR_S * 1_000 - 1));
        assert_ne!(at(hour_ms), at(hour_ms + HOUR_S * 1_000));
    }

    #[test]
    fn only_images_have_dimensions_and_an_image_url() {
        let file = Attachment {
            id: AttachmentId(5),
            name: "a.svg".into(),
            media: "image/svg+xml".into(),
            bytes: 9,
            width: 0,
            height: 0,
            thumbnail: 0,
            secret: SECRET,
        };
        let view = for_client(SESSION, &file, NOW_MS);
        assert!(view.url.starts_with("/v1/files/") && view.width.is_none() && view.thumbnail.is_none());
        let image = Attachment { width: 640, height: 480, thumbnail: 99, ..file.clone() };
        let view = for_client(SESSION, &image, NOW_MS);
        assert!(view.url.starts_with("/v1/images/") && view.thumbnail.unwrap().contains("/thumbnail?"));
        let small = Attachment { width: 64, height: 48, ..file };
        let view = for_client(SESSION, &small, NOW_MS);
        assert_eq!(view.thumbnail.as_ref(), Some(&view.url));
    }
}
