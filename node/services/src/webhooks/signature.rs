//! Signs deliveries, so that a receiver can check that they come from Everdesk and are recent.
//! Invariant: the signature covers id, time and body. Source: the Standard Webhooks specification, 1.0.

use base64ct::{Base64, Encoding};
use cluster::meta::WebhookSecretRow;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use ring::hmac;

/// The length of a signing secret, in bytes.
pub const SECRET_BYTES: usize = 32;

/// Formats a secret as it is shown to the webhook's owner.
pub fn secret_text(secret: &[u8]) -> String {
    format!("whsec_{}", Base64::encode_string(secret))
}

/// The value of the `webhook-signature` header: one signature for each secret that is valid at that time.
pub fn sign(secrets: &WebhookSecretRow, id: &str, at_ms: u64, body: &str) -> String {
    let signed = format!("{id}.{}.{body}", at_ms / 1_000);
    let before = secrets.before.iter().filter(|(_, until_ms)| at_ms < *until_ms).map(|(secret, _)| secret);
    let signatures = std::iter::once(&secrets.secret).chain(before).map(|secret| {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &secret.0);
        format!("v1,{}", Base64::encode_string(hmac::sign(&key, signed.as_bytes()).as_ref()))
    });
    signatures.collect::<Vec<_>>().join(" ")
}

/// The headers of a delivery.
pub(super) fn signed_headers(secrets: &WebhookSecretRow, id: &str, at_ms: u64, body: &str) -> HeaderMap {
    let plain = |text: &str| HeaderValue::from_str(text).expect("ids, numbers and signatures are plain text");
    HeaderMap::from_iter([
        (CONTENT_TYPE, HeaderValue::from_static("application/json")),
        (HeaderName::from_static("webhook-id"), plain(id)),
        (HeaderName::from_static("webhook-timestamp"), plain(&(at_ms / 1_000).to_string())),
        (HeaderName::from_static("webhook-signature"), plain(&sign(secrets, id, at_ms, body))),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::SecretBytes;

    #[test]
    fn signature_matches_the_spec_and_old_secret_signs_until_expiry() {
        // This test vector comes from the Standard Webhooks reference libraries.
        let secret = Base64::decode_vec("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        let (id, at_ms, body) = ("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330_000, r#"{"test": 2432232314}"#);
        let expected = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=";
        let secrets = WebhookSecretRow { secret: SecretBytes(secret.clone()), before: None };
        assert_eq!(sign(&secrets, id, at_ms, body), expected);
        assert_eq!(secret_text(&secret), "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw");
        let rotated =
            WebhookSecretRow { secret: SecretBytes(vec![1; 32]), before: Some((SecretBytes(secret), at_ms + 1)) };
        let both = sign(&rotated, id, at_ms, body);
        assert!(both.ends_with(&format!(" {expected}")) && both.len() == 2 * expected.len() + 1, "{both}");
        let later = sign(&rotated, id, at_ms + 1, body);
        assert_eq!(later.split(' ').count(), 1);
    }
}
