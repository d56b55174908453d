//! Verifies the identity proofs that a site's pages send for a visitor: a signed token, or the HMAC of a user ID.
//! Invariant: the algorithm is always HMAC-SHA256, regardless of the token's header, and a proof is valid for only one
//! site.

use base64ct::{Base64UrlUnpadded, Encoding};
use node_base::util::secrets::hash_token;
use proto::client::limits::ATTRIBUTE_BYTES_MAX;
use proto::log::command::{SecretBytes, TokenHash};
use proto::model::identity::SignedIdentity;
use ring::hmac;
use serde::Deserialize;
use serde_json::{Map, Value};
use utoipa::ToSchema;

/// The maximum size of a token, in bytes.
const TOKEN_BYTES_MAX: usize = 4 << 10;
/// The maximum lifetime of a token, in seconds.
const LIFE_S_MAX: f64 = 86_400.0;
/// The allowed clock skew, in seconds.
const LEEWAY_S: f64 = 60.0;
/// Length of an HMAC, in hexadecimal digits.
const HASH_CHARS: usize = 64;

/// Proof of a visitor's identity, sent by the page that embeds the widget.
#[derive(Debug, Clone, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[schema(as = IdentityProof)]
pub enum Given {
    /// A JSON Web Token signed with HS256, with the claims `sub`, `aud`, `exp` and `jti`.
    Token(String),
    Hmac(HmacProof),
}

/// A user identifier and its hex-encoded HMAC-SHA256.
#[derive(Debug, Clone, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HmacProof {
    user: String,
    hash: String,
}

/// A visitor whose identity was verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedIdentity {
    pub identity: SignedIdentity,
    /// Whether the site has checked that the email address belongs to the user.
    pub is_email_verified: bool,
    /// Identifies a token, so that a replay is detected. An HMAC can be reused until its key is removed, so it gets a
    /// new value each time.
    pub proof: TokenHash,
    /// When the proof expires, in milliseconds since 1970.
    pub until_ms: u64,
    /// The key with which the proof was signed.
    pub signed_by: SecretBytes,
}

/// Why a proof is refused. The message tells the page's developer what is wrong.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    #[error("the site has no identity key: create one with PUT /v1/identity-keys/NAME")]
    NoKey,
    /// No key of the site signed it.
    #[error("{0}")]
    Unsigned(&'static str),
    /// A claim of a signed token is missing or wrong.
    #[error("{claim} {reason}")]
    Claim { claim: &'static str, reason: String },
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    /// Extensions that must be understood. This node understands none.
    crit: Option<Value>,
}

/// Encodes a key as the text that is shown to its creator.
pub fn encode_key(secret: &SecretBytes) -> String {
    Base64UrlUnpadded::encode_string(&secret.0)
}

/// Checks a proof that a page of the site named `site` has sent.
/// # Errors
/// The proof is refused.
pub fn verify(
    keys: &[(String, SecretBytes)],
    site: &str,
    given: &Given,
    now_ms: u64,
) -> Result<VerifiedIdentity, IdentityError> {
    if keys.is_empty() {
        return Err(IdentityError::NoKey);
    }
    match given {
        Given::Token(token) => verify_token(keys, site, token, now_ms),
        Given::Hmac(HmacProof { user, hash }) => verify_hmac(keys, user, hash, now_ms),
    }
}

/// Accepts a signature made with the secret's bytes or with its text, because most libraries use the text as is.
fn is_signed(secret: &SecretBytes, message: &[u8], signature: &[u8]) -> bool {
    let is_signed_with = |key: &[u8]| hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, key), message, signature).is_ok();
    is_signed_with(&secret.0) || is_signed_with(encode_key(secret).as_bytes())
}

/// Whether the text can be an attribute of the visitor.
fn is_valid_value(text: &str) -> bool {
    text.len() <= ATTRIBUTE_BYTES_MAX && !text.trim().is_empty() && !text.chars().any(char::is_control)
}

fn verify_hmac(
    keys: &[(String, SecretBytes)],
    user: &str,
    hash: &str,
    now_ms: u64,
) -> Result<VerifiedIdentity, IdentityError> {
    if !is_valid_value(user) {
        return Err(IdentityError::Unsigned("user must be 1 to 256 bytes long, with no control characters"));
    }
    let signature = hex::decode(hash).ok().filter(|_| hash.len() == HASH_CHARS);
    let signature =
        signature.ok_or(IdentityError::Unsigned("hash must be an HMAC-SHA256 written as 64 hexadecimal digits"))?;
    let signed_by = keys.iter().find(|(_, secret)| is_signed(secret, user.as_bytes(), &signature));
    let signed_by = signed_by
        .ok_or(IdentityError::Unsigned("hash does not match the HMAC of user for any of this site's identity keys"))?;
    let mut nonce = [0; 16];
    getrandom::fill(&mut nonce)
        .map_err(|_| IdentityError::Unsigned("the node failed to generate random bytes: try again"))?;
    let proof = hash_token(&format!("hmac {nonce:?}"));
    #[expect(clippy::disallowed_methods, reason = "the HMAC was checked above")]
    let identity = SignedIdentity::from_proof(user.to_owned(), None, None);
    Ok(VerifiedIdentity { identity, is_email_verified: false, proof, until_ms: now_ms, signed_by: signed_by.1.clone() })
}

fn verify_token(
    keys: &[(String, SecretBytes)],
    site: &str,
    token: &str,
    now_ms: u64,
) -> Result<VerifiedIdentity, IdentityError> {
    let malformed = || IdentityError::Unsigned("the token must be a JSON Web Token of at most 4096 bytes");
    if token.len() > TOKEN_BYTES_MAX {
        return Err(malformed());
    }
    let (message, signature) = token.rsplit_once('.').ok_or_else(malformed)?;
    let (header, claims) = message.split_once('.').filter(|(_, claims)| !claims.contains('.')).ok_or_else(malformed)?;
    let decoded = |part: &str| Base64UrlUnpadded::decode_vec(part).map_err(|_| malformed());
    let signature = decoded(signature)?;
    let header: Header = serde_json::from_slice(&decoded(header)?).map_err(|_| malformed())?;
    if header.alg != "HS256" {
        return Err(IdentityError::Unsigned("alg in the token header must be HS256"));
    }
    if header.crit.is_some() {
        return Err(IdentityError::Unsigned("crit in the token header is not supported"));
    }
    let mut candidates = keys.iter().filter(|(name, _)| header.kid.as_ref().is_none_or(|kid| kid == name)).peekable();
    if candidates.peek().is_none() {
        return Err(IdentityError::Unsigned("kid in the token header does not match any of this site's identity keys"));
    }
    // The claims are read only after the signature was checked.
    let signed_by = candidates.find(|(_, secret)| is_signed(secret, message.as_bytes(), &signature));
    let no_signature = "the token is not signed with any of this site's identity keys";
    let signed_by = signed_by.ok_or(IdentityError::Unsigned(no_signature))?.1.clone();
    let claims: Map<String, Value> = serde_json::from_slice(&decoded(claims)?).map_err(|_| malformed())?;
    let until_s = valid_until_s(&claims, site, now_ms as f64 / 1_000.0)?;
    let (user, jti) = (required_claim(&claims, "sub")?, required_claim(&claims, "jti")?);
    let (user, name) = (value(user, "sub")?, text(&claims, "name")?.and_then(name_attribute));
    let email = text(&claims, "email")?.map(|email| value(email, "email")).transpose()?;
    // An address links the user to its owner's conversations and details.
    let email = email.filter(|_| claims.get("email_verified") != Some(&Value::Bool(false)));
    // Other values are no error, because earlier releases accepted tokens with them.
    let is_email_verified = email.is_some() && claims.get("email_verified") == Some(&Value::Bool(true));
    #[expect(clippy::disallowed_methods, reason = "the signature was checked above")]
    let identity = SignedIdentity::from_proof(user, name, email);
    Ok(VerifiedIdentity {
        identity,
        is_email_verified,
        proof: hash_token(&format!("jti {jti}")),
        until_ms: (until_s * 1_000.0) as u64,
        signed_by,
    })
}

fn wrong(claim: &'static str, reason: impl Into<String>) -> IdentityError {
    IdentityError::Claim { claim, reason: reason.into() }
}

/// Checks the token's audience and validity period. Returns its expiry plus the leeway, in seconds since 1970.
fn valid_until_s(claims: &Map<String, Value>, site: &str, now_s: f64) -> Result<f64, IdentityError> {
    let is_for_us = match claims.get("aud") {
        Some(Value::String(name)) => name == site,
        Some(Value::Array(names)) => names.iter().any(|name| name.as_str() == Some(site)),
        _ => false,
    };
    if !is_for_us {
        return Err(wrong("aud", format!("must be the name of this site, {site:?}")));
    }
    let exp =
        seconds(claims, "exp")?.ok_or_else(|| wrong("exp", "is missing: set it to the token's expiration time"))?;
    let until_s = exp + LEEWAY_S;
    if exp > now_s + LIFE_S_MAX + LEEWAY_S {
        return Err(wrong("exp", "is more than a day in the future: use a Unix timestamp in seconds"));
    }
    if until_s <= now_s {
        return Err(wrong("exp", "is in the past: sign a new token"));
    }
    if seconds(claims, "nbf")?.is_some_and(|nbf| nbf > now_s + LEEWAY_S) {
        return Err(wrong("nbf", "is in the future: check that the clocks of your server and this node are in sync"));
    }
    Ok(until_s)
}

/// Reads an RFC 7519 time: seconds since 1970, optionally with a fraction.
fn seconds(claims: &Map<String, Value>, claim: &'static str) -> Result<Option<f64>, IdentityError> {
    match claims.get(claim) {
        None | Some(Value::Null) => Ok(None),
        Some(value) => value.as_f64().map(Some).ok_or_else(|| wrong(claim, "must be a Unix timestamp in seconds")),
    }
}

/// Reads a string claim. Null and blank strings count as missing, because some pages send them for unknown values.
fn text<'a>(claims: &'a Map<String, Value>, claim: &'static str) -> Result<Option<&'a str>, IdentityError> {
    match claims.get(claim) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(text)) => Ok(Some(text.as_str()).filter(|text| !text.trim().is_empty())),
        Some(_) => Err(wrong(claim, "must be a string")),
    }
}

fn required_claim<'a>(claims: &'a Map<String, Value>, claim: &'static str) -> Result<&'a str, IdentityError> {
    text(claims, claim)?.ok_or_else(|| wrong(claim, "is missing or empty"))
}

fn value(text: &str, claim: &'static str) -> Result<String, IdentityError> {
    if is_valid_value(text) {
        return Ok(text.to_owned());
    }
    Err(wrong(claim, format!("must be at most {ATTRIBUTE_BYTES_MAX} bytes long, with no control characters")))
}

/// Converts the name to an attribute. A long name is truncated, because part of a name is better than none.
fn name_attribute(name: &str) -> Option<String> {
    let line: String = name.chars().map(|letter| if letter.is_control() { ' ' } else { letter }).collect();
    let line = line.trim();
    let kept = line[..line.floor_char_boundary(ATTRIBUTE_BYTES_MAX)].trim_end();
    (!kept.is_empty()).then(|| kept.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const NOW_MS: u64 = 1_795_420_800_000;

    fn keys() -> Vec<(String, SecretBytes)> {
        vec![("old".into(), SecretBytes(vec![1; 32])), ("new".into(), SecretBytes(vec![2; 32]))]
    }

    fn sign(key: &[u8], message: &str) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), message.as_bytes()).as_ref().to_vec()
    }

    fn token(key: &[u8], header: &Value, claims: &Value) -> String {
        let part = |value: &Value| Base64UrlUnpadded::encode_string(value.to_string().as_bytes());
        let message = format!("{}.{}", part(header), part(claims));
        format!("{message}.{}", Base64UrlUnpadded::encode_string(&sign(key, &message)))
    }

    fn claims(change: impl FnOnce(&mut Value)) -> Value {
        let mut claims = json!({"sub": "u17", "aud": "shop", "exp": NOW_MS / 1_000 + 600, "jti": "j1", "name": "Zoë"});
        change(&mut claims);
        claims
    }

    fn check(token: String) -> Result<VerifiedIdentity, IdentityError> {
        verify(&keys(), "shop", &Given::Token(token), NOW_MS)
    }

    #[test]
    fn token_signed_with_either_key_identifies_the_visitor() {
        for key in [1, 2] {
            let proven = check(token(&[key; 32], &json!({"alg": "HS256", "typ": "JWT"}), &claims(|_| {}))).unwrap();
            assert_eq!(proven.identity.values().collect::<Vec<_>>(), [("user", "u17"), ("name", "Zoë")]);
        }
        let named = json!({"alg": "HS256", "kid": "new"});
        assert!(check(token(&[2; 32], &named, &claims(|_| {}))).is_ok());
        assert!(
            matches!(check(token(&[1; 32], &named, &claims(|_| {}))), Err(IdentityError::Unsigned(_))),
            "other key"
        );
        let many = claims(|claims| claims["aud"] = json!(["other", "shop"]));
        let first = check(token(&[1; 32], &json!({"alg": "HS256"}), &many)).unwrap();
        let again = check(token(&[2; 32], &json!({"alg": "HS256"}), &many)).unwrap();
        assert_eq!(first.proof, again.proof, "tokens with the same jti have the same proof");
    }

    #[test]
    fn only_a_true_claim_verifies_an_address() {
        for (email, claim, is_verified) in [
            (json!("zoe@example.org"), json!(true), true),
            (json!("zoe@example.org"), json!("false"), false),
            (json!("zoe@example.org"), Value::Null, false),
            (Value::Null, json!(true), false),
        ] {
            let mut claims = claims(|claims| claims["email"] = email);
            claims["email_verified"] = claim;
            let proven = check(token(&[1; 32], &json!({"alg": "HS256"}), &claims)).unwrap();
            assert_eq!(proven.is_email_verified, is_verified, "{claims}");
        }
        let mut claims = claims(|claims| claims["email"] = json!("zoe@example.org"));
        claims["email_verified"] = json!(false);
        let proven = check(token(&[1; 32], &json!({"alg": "HS256"}), &claims)).unwrap();
        assert_eq!(proven.identity.get("email"), None);
    }

    #[test]
    fn secret_works_as_displayed_text_and_as_decoded_bytes() {
        let secret = SecretBytes(vec![2; 32]);
        let as_shown = token(encode_key(&secret).as_bytes(), &json!({"alg": "HS256"}), &claims(|_| {}));
        assert_eq!(check(as_shown).unwrap().signed_by, secret);
        let hash = hex::encode(sign(encode_key(&secret).as_bytes(), "u17"));
        let given = Given::Hmac(HmacProof { user: "u17".into(), hash });
        assert_eq!(verify(&keys(), "shop", &given, NOW_MS).unwrap().signed_by, secret);
    }

    #[test]
    fn all_claim_formats_of_rfc_7519_are_accepted() {
        let thai = "สมชาย ใจดีมากและเป็นลูกค้าประจำของร้านเรามานานหลายปีแล้ว";
        let proven =
            |change: fn(&mut Value)| check(token(&[1; 32], &json!({"alg": "HS256"}), &claims(change))).unwrap();
        for nameless in [json!(""), json!(" "), Value::Null] {
            let claims = claims(|claims| claims["name"] = nameless);
            assert_eq!(check(token(&[1; 32], &json!({"alg": "HS256"}), &claims)).unwrap().identity.get("name"), None);
        }
        let long = claims(|claims| claims["name"] = json!(thai));
        assert_eq!(check(token(&[1; 32], &json!({"alg": "HS256"}), &long)).unwrap().identity.get("name"), Some(thai));
        let truncated = proven(|claims| claims["name"] = json!("ก".repeat(100))).identity;
        assert_eq!(
            truncated.get("name").unwrap(),
            "ก".repeat(ATTRIBUTE_BYTES_MAX / 3),
            "truncated at a character boundary"
        );
        assert_eq!(proven(|claims| claims["name"] = json!("Zoë\nMay")).identity.get("name"), Some("Zoë May"));
        let until_ms = proven(|claims| claims["exp"] = json!(1_795_420_860.5)).until_ms;
        assert_eq!(until_ms, NOW_MS + 60_500 + 60_000);
        assert_eq!(proven(|claims| claims["nbf"] = json!(1_795_420_800.25)).identity.get("user"), Some("u17"));
        assert_eq!(proven(|claims| claims["jti"] = json!("j".repeat(500))).identity.get("user"), Some("u17"));
        assert_eq!(proven(|claims| claims["iat"] = json!("who knows")).identity.get("user"), Some("u17"));
    }

    #[test]
    fn tokens_without_a_valid_signature_are_refused() {
        let good = json!({"alg": "HS256"});
        let is_unsigned = |token: String| matches!(check(token), Err(IdentityError::Unsigned(_)));
        for header in [
            json!({"alg": "none"}),
            json!({"alg": "hs256"}),
            json!({"alg": "HS512"}),
            json!({"alg": "RS256"}),
            json!({"typ": "JWT"}),
            json!({"alg": "HS256", "crit": ["exp"]}),
            json!({"alg": "HS256", "kid": "../old"}),
        ] {
            assert!(is_unsigned(token(&[1; 32], &header, &claims(|_| {}))), "{header}");
        }
        let whole = token(&[1; 32], &good, &claims(|_| {}));
        let (message, _) = whole.rsplit_once('.').unwrap();
        for wrong in [
            message.to_owned(),
            format!("{message}."),
            format!("{whole}."),
            format!("{whole}.{whole}"),
            token(&[3; 32], &good, &claims(|_| {})),
            String::new(),
            "..".into(),
            "x".repeat(TOKEN_BYTES_MAX + 1),
        ] {
            assert!(is_unsigned(wrong.clone()), "{wrong}");
        }
        assert_eq!(verify(&[], "shop", &Given::Token(whole), NOW_MS), Err(IdentityError::NoKey));
    }

    #[test]
    fn a_refused_token_names_the_claim_that_is_wrong() {
        type Change = fn(&mut Value);
        let faults: [(&str, Change); 15] = [
            ("aud", |claims| claims["aud"] = json!("shop2")),
            ("aud", |claims| claims["aud"] = json!([])),
            ("aud", |claims| drop(claims.as_object_mut().unwrap().remove("aud"))),
            ("jti", |claims| drop(claims.as_object_mut().unwrap().remove("jti"))),
            ("exp", |claims| drop(claims.as_object_mut().unwrap().remove("exp"))),
            ("sub", |claims| claims["sub"] = json!("")),
            ("sub", |claims| claims["sub"] = json!(17)),
            ("sub", |claims| claims["sub"] = json!("a\nb")),
            ("sub", |claims| claims["sub"] = json!("x".repeat(ATTRIBUTE_BYTES_MAX + 1))),
            ("exp", |claims| claims["exp"] = json!(NOW_MS)),
            ("exp", |claims| claims["exp"] = json!("soon")),
            ("exp", |claims| claims["exp"] = json!(NOW_MS / 1_000 - 60)),
            ("nbf", |claims| claims["nbf"] = json!(NOW_MS / 1_000 + 61)),
            ("name", |claims| claims["name"] = json!({"first": "Zoë"})),
            ("email", |claims| claims["email"] = json!("x".repeat(ATTRIBUTE_BYTES_MAX + 1))),
        ];
        for (named, change) in faults {
            let claims = claims(change);
            let refused = check(token(&[1; 32], &json!({"alg": "HS256"}), &claims)).unwrap_err().to_string();
            assert!(refused.starts_with(&format!("{named} ")), "{claims}: {refused}");
        }
        let expired = check(token(&[1; 32], &json!({"alg": "HS256"}), &claims(|claims| claims["exp"] = json!(1))));
        assert_eq!(expired.unwrap_err().to_string(), "exp is in the past: sign a new token");
    }

    #[test]
    fn only_the_correct_hmac_verifies_a_user() {
        let hash = hex::encode(sign(&[2; 32], "u17"));
        let given = |user: &str, hash: &str| Given::Hmac(HmacProof { user: user.to_owned(), hash: hash.to_owned() });
        let check = |given: Given| verify(&keys(), "shop", &given, NOW_MS);
        let first = check(given("u17", &hash)).unwrap();
        assert_eq!(first.identity.get("user"), Some("u17"));
        assert_ne!(first.proof, check(given("u17", &hash.to_uppercase())).unwrap().proof);
        let odd = given("u17", &format!("{}é", &hash[..62]));
        for wrong in
            [given("u18", &hash), given("u17", &hash[2..]), given("u17", &"0".repeat(64)), given("", &hash), odd]
        {
            assert!(matches!(check(wrong.clone()), Err(IdentityError::Unsigned(_))), "{wrong:?}");
        }
    }
}
