//! Creates, reads and checks tokens and passwords.
//! Invariant: a secret is revealed once, to its owner. Only hashes are stored.

use super::saved_text;
use actix_web::http::header::{AUTHORIZATION, HeaderMap};
use argon2::password_hash::{Ident, PasswordHash, PasswordHasher, PasswordVerifier, SaltString};
use argon2::{Algorithm, Argon2, Params, Version};
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};
use proto::client::limits::TOKEN_BYTES_MAX;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{SecretBytes, TokenHash};
use sha2::{Digest, Sha256};
use std::borrow::Cow;
use std::fmt;
use std::io::Read;
use std::path::Path;
use std::sync::LazyLock;

/// The length of a token's secret part. Each character has 6 random bits, for 258 bits in total.
const SECRET_CHARS: usize = 43;
/// The length of a generated password. Each character has 6 random bits, for 120 bits in total.
const PASSWORD_CHARS: usize = 20;
/// The alphabet of base64url: 64 characters that need no quoting anywhere.
const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const SALT_BYTES: usize = 16;
/// The minimum length of an operator-supplied admin token, in characters. It equals 128 bits in hex.
const ADMIN_TOKEN_CHARS_MIN: usize = 32;

/// The holder that a token claims to belong to. Only the shard of that session or agent can validate the token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bearer {
    /// `v1.<session>.<secret>`, or `v2.<session>.<site>.<key>.<secret>` for a visitor whose identity was proved with an
    /// identity key.
    Visitor { session: SessionId, proven_by: Option<IdentityKey> },
    /// `a3.<agent>.<generation>.<proof>.<secret>`. When the account's generation grows, all earlier tokens stop being
    /// valid, even where their hashes are still stored. Tokens from before format version 5 have no proof:
    /// `a2.<agent>.<generation>.<secret>`, or `a1.<agent>.<secret>` for generation 0.
    Agent { agent: AgentId, generation: u32, proof: Option<Proof> },
}

/// How an agent obtained a token. The stored hash covers the whole token, so its holder cannot change this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// A password, or a link with which one was set.
    Password,
    /// An identity at the site's provider.
    Provider,
    /// An identity at the site's provider, which also reported that it checked a second factor.
    ProviderFactor,
    /// One of the account's own second factors.
    Factor,
}

impl Proof {
    pub const ALL: [Proof; 4] = [Proof::Password, Proof::Provider, Proof::ProviderFactor, Proof::Factor];

    /// Tokens outlive upgrades, so these names must not change.
    pub fn name(self) -> &'static str {
        match self {
            Proof::Password => "pwd",
            Proof::Provider => "sso",
            Proof::ProviderFactor => "sso-mfa",
            Proof::Factor => "mfa",
        }
    }
}

/// Identifies the key with which a site signed a visitor's identity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct IdentityKey {
    pub site: SiteId,
    /// The first 8 bytes of the key's hash.
    pub hash: u64,
}

impl IdentityKey {
    pub fn new(site: SiteId, secret: &SecretBytes) -> IdentityKey {
        let digest =
            Sha256::new_with_prefix(b"identity key").chain_update(site.0.to_be_bytes()).chain_update(&secret.0);
        let hash: [u8; 32] = digest.finalize().into();
        IdentityKey { site, hash: u64::from_be_bytes(hash[..8].try_into().expect("a SHA-256 hash has 32 bytes")) }
    }

    fn parse(text: &str) -> Option<IdentityKey> {
        let (site, hash) = text.split_once('.')?;
        let key = IdentityKey { site: site.parse().ok()?, hash: u64::from_str_radix(hash, 16).ok()? };
        // Each key has one spelling only: another spelling would give the token another hash.
        (key.to_string() == text).then_some(key)
    }
}

impl fmt::Display for IdentityKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:016x}", self.site, self.hash)
    }
}

/// A secret text that does not show up in logs.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

/// Why a secret could not be made or checked.
#[derive(Debug, thiserror::Error)]
pub enum AuthError {
    /// The system provides no random bytes. The caller can only report it.
    #[error("failed to generate random bytes: {0}")]
    NoRandomness(String),
    /// The hash could not be computed. The password is not at fault.
    #[error("password hash: {0}")]
    Hash(String),
    /// The admin token file cannot be used. The text gives the reason.
    #[error("admin token file {0}")]
    TokenFile(String),
}

impl Secret {
    pub fn new(text: String) -> Secret {
        Secret(text)
    }

    /// The secret itself, for its owner.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// The hash that is stored instead of the secret.
    pub fn hash(&self) -> TokenHash {
        hash_token(&self.0)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

impl std::str::FromStr for Secret {
    type Err = std::convert::Infallible;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(Secret(text.to_owned()))
    }
}

/// # Errors
/// `NoRandomness`.
pub fn mint_visitor_token(session: SessionId, proven_by: Option<IdentityKey>) -> Result<Secret, AuthError> {
    match proven_by {
        None => mint_token(&format!("v1.{session}")),
        Some(key) => mint_token(&format!("v2.{session}.{key}")),
    }
}

/// Only the sign-in gate may call this, which `clippy.toml` enforces.
/// # Errors
/// `NoRandomness`.
pub fn mint_agent_token(agent: AgentId, generation: u32, proof: Proof) -> Result<Secret, AuthError> {
    mint_token(&format!("a3.{agent}.{generation}.{}", proof.name()))
}

fn mint_token(prefix: &str) -> Result<Secret, AuthError> {
    Ok(Secret(format!("{prefix}.{}", random_text(SECRET_CHARS)?)))
}

/// Creates a token without a bearer, such as a join or admin token. The prefix `kind` makes its purpose recognizable.
/// # Errors
/// `NoRandomness`.
pub fn mint_plain_token(kind: &str) -> Result<Secret, AuthError> {
    Ok(Secret(format!("{kind}.{}", random_text(SECRET_CHARS)?)))
}

/// Reads an operator-supplied admin token. Surrounding whitespace is ignored.
/// # Errors
/// `TokenFile`.
pub fn read_admin_token(file: &Path) -> Result<Secret, AuthError> {
    let to_error = |reason: &str| AuthError::TokenFile(format!("{}: {reason}", file.display()));
    let mut bytes = Vec::new();
    let opened = std::fs::File::open(file).map_err(|error| to_error(&error.to_string()))?;
    opened.take(4 << 10).read_to_end(&mut bytes).map_err(|error| to_error(&error.to_string()))?;
    let text = saved_text::decoded(&bytes).map_err(|error| to_error(&format!("the token {error}")))?;
    checked_admin_token(&text).map_err(|reason| to_error(&reason))
}

/// Checks the admin token in a file's text.
pub fn checked_admin_token(text: &str) -> Result<Secret, String> {
    let token = text.trim();
    if !(ADMIN_TOKEN_CHARS_MIN..=TOKEN_BYTES_MAX).contains(&token.len()) {
        return Err(format!("the admin token must have {ADMIN_TOKEN_CHARS_MIN} to {TOKEN_BYTES_MAX} characters"));
    }
    if !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err("the admin token must contain only ASCII characters and no spaces".into());
    }
    Ok(Secret::new(token.to_owned()))
}

/// Returns the request's credential for the scheme `Bearer` or `Basic`. Schemes are case-insensitive (RFC 9110, section
/// 11.1).
pub fn credential<'a>(headers: &'a HeaderMap, scheme: &str) -> Option<&'a str> {
    let (given, credential) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    given.eq_ignore_ascii_case(scheme).then(|| credential.trim_start())
}

/// Creates a password for a person.
/// # Errors
/// `NoRandomness`.
pub fn mint_password() -> Result<Secret, AuthError> {
    random_text(PASSWORD_CHARS).map(Secret)
}

/// Returns the token's claimed bearer and the hash by which the shard validates it, or `None` if the token is
/// malformed.
pub fn parse_token(text: &str) -> Option<(Bearer, TokenHash)> {
    if text.len() > TOKEN_BYTES_MAX {
        return None;
    }
    let (kind, rest) = text.split_once('.')?;
    let (id, secret) = rest.rsplit_once('.')?;
    if secret.len() != SECRET_CHARS || !secret.bytes().all(|byte| ALPHABET.contains(&byte)) {
        return None;
    }
    let bearer = match kind {
        "v1" => Bearer::Visitor { session: id.parse().ok()?, proven_by: None },
        "v2" => {
            let (id, key) = id.split_once('.')?;
            Bearer::Visitor { session: id.parse().ok()?, proven_by: Some(IdentityKey::parse(key)?) }
        }
        "a1" => Bearer::Agent { agent: id.parse().ok()?, generation: 0, proof: None },
        "a2" => {
            let (id, number) = id.split_once('.')?;
            let generation = number.parse().ok().filter(|n: &u32| *n > 0 && n.to_string() == number)?;
            Bearer::Agent { agent: id.parse().ok()?, generation, proof: None }
        }
        "a3" => {
            let [id, number, name] = id.split('.').collect::<Vec<_>>()[..] else { return None };
            let generation = number.parse().ok().filter(|n: &u32| n.to_string() == number)?;
            let proof = Proof::ALL.into_iter().find(|proof| proof.name() == name)?;
            Bearer::Agent { agent: id.parse().ok()?, generation, proof: Some(proof) }
        }
        _ => return None,
    };
    Some((bearer, hash_token(text)))
}

/// SHA-256 of the whole token. Tokens are random, so a slow hash would add nothing.
pub fn hash_token(text: &str) -> TokenHash {
    Sha256::digest(text.as_bytes()).into()
}

/// Compares two hashes in constant time.
pub fn same_hash(one: &TokenHash, other: &TokenHash) -> bool {
    let differing = one.iter().zip(other).fold(0, |differing, (a, b)| differing | (a ^ b));
    std::hint::black_box(differing) == 0
}

/// Hashes a password with argon2id, in PHC format. Takes about 30 ms and 19 MiB, so never call it on an async thread.
/// # Errors
/// `NoRandomness` or `Hash`.
pub fn hash_password(password: &str) -> Result<String, AuthError> {
    let mut salt = [0; SALT_BYTES];
    getrandom::fill(&mut salt).map_err(|error| AuthError::NoRandomness(error.to_string()))?;
    let to_error = |error: argon2::password_hash::Error| AuthError::Hash(error.to_string());
    let salt = SaltString::encode_b64(&salt).map_err(to_error)?;
    Ok(hasher().hash_password(password.as_bytes(), &salt).map_err(to_error)?.to_string())
}

/// Checks a password in each of its `password_forms`, so it computes up to three hashes. Without a stored hash it
/// takes the same time and returns false, so that timing does not reveal which accounts exist. Never call it on an
/// async thread.
/// # Errors
/// `Hash` if the stored text is not an argon2id hash.
pub fn verify_password(password: &str, stored: Option<&str>) -> Result<bool, AuthError> {
    let to_error = |error: argon2::password_hash::Error| AuthError::Hash(error.to_string());
    let parsed = PasswordHash::new(stored.unwrap_or(&DUMMY_HASH)).map_err(to_error)?;
    if parsed.algorithm != Ident::new_unwrap("argon2id") {
        return Err(AuthError::Hash("stored hash is not argon2id".into()));
    }
    for form in password_forms(password) {
        match hasher().verify_password(form.as_bytes(), &parsed) {
            Ok(()) => return Ok(stored.is_some()),
            Err(argon2::password_hash::Error::Password) => {}
            Err(error) => return Err(to_error(error)),
        }
    }
    Ok(false)
}

/// Normalizes a password to NFC, as RFC 8265 does: `e` followed by an accent becomes `é`.
pub fn normalize_password(password: &str) -> Cow<'_, str> {
    ComposingNormalizerBorrowed::new_nfc().normalize(password)
}

/// The distinct forms in which a password may have been hashed: NFC, NFD and as typed. Earlier releases did not
/// normalize passwords.
fn password_forms(password: &str) -> Vec<Cow<'_, str>> {
    let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(password);
    let mut forms = vec![normalize_password(password), Cow::Borrowed(password), decomposed];
    forms.sort_unstable();
    forms.dedup();
    forms
}

/// The hash that is checked for accounts that do not exist.
static DUMMY_HASH: LazyLock<String> =
    LazyLock::new(|| hash_password("").expect("the system's random generator worked at startup"));

/// The parameters that OWASP recommends for argon2id: 19 MiB, 2 passes, 1 lane.
fn hasher() -> Argon2<'static> {
    Argon2::new(Algorithm::Argon2id, Version::V0x13, Params::DEFAULT)
}

fn random_text(chars: usize) -> Result<String, AuthError> {
    let mut bytes = vec![0; chars];
    getrandom::fill(&mut bytes).map_err(|error| AuthError::NoRandomness(error.to_string()))?;
    Ok(bytes.into_iter().map(|byte| char::from(ALPHABET[usize::from(byte & 63)])).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: IdentityKey = IdentityKey { site: SiteId(u32::MAX), hash: 0xab };

    #[test]
    fn auth_scheme_is_case_insensitive() {
        for given in ["Bearer t.0k", "bearer t.0k", "BEARER  t.0k"] {
            let mut headers = HeaderMap::new();
            headers.insert(AUTHORIZATION, given.parse().unwrap());
            assert_eq!(
                (credential(&headers, "Bearer"), credential(&headers, "Basic")),
                (Some("t.0k"), None),
                "{given}"
            );
        }
        assert_eq!(credential(&HeaderMap::new(), "Bearer"), None);
    }

    #[test]
    fn minted_token_parses_to_its_bearer_and_hash() {
        #[allow(clippy::disallowed_methods, reason = "the test issues no login")]
        let mint = |bearer: Bearer| match bearer {
            Bearer::Visitor { session, proven_by } => mint_visitor_token(session, proven_by),
            Bearer::Agent { agent, generation, proof: Some(proof) } => mint_agent_token(agent, generation, proof),
            // Earlier releases issued these.
            Bearer::Agent { agent, generation: 0, proof: None } => mint_token(&format!("a1.{agent}")),
            Bearer::Agent { agent, generation, proof: None } => mint_token(&format!("a2.{agent}.{generation}")),
        };
        let agent = |generation, proof| Bearer::Agent { agent: AgentId(12), generation, proof };
        let bearers = [
            Bearer::Visitor { session: SessionId(7), proven_by: None },
            Bearer::Visitor { session: SessionId(u128::MAX), proven_by: Some(KEY) },
            agent(0, None),
            agent(7, None),
        ];
        for bearer in bearers.into_iter().chain(Proof::ALL.map(|proof| agent(0, Some(proof)))) {
            let token = mint(bearer).expect("randomness");
            assert_eq!(parse_token(token.expose()), Some((bearer, hash_token(token.expose()))));
            assert_eq!(token.hash(), hash_token(token.expose()));
            assert!(token.expose().len() <= TOKEN_BYTES_MAX);
            assert_ne!(token, mint(bearer).expect("randomness"));
        }
    }

    #[test]
    fn malformed_tokens_are_rejected() {
        let good = mint_token("a1.a12").expect("randomness").expose().to_owned();
        let secret = good.rsplit('.').next().expect("three parts").to_owned();
        let session = SessionId(7);
        let bad = [
            String::new(),
            "a1".into(),
            "a1.a12".into(),
            "a1.a12.".into(),
            good[1..].to_owned(),
            good[..good.len() - 1].to_owned(),
            format!("{good}x"),
            format!("a1.a012.{secret}"),
            format!("a1.12.{secret}"),
            format!("v1.a12.{secret}"),
            format!("v2.a12.{secret}"),
            format!("v2.{session}.{secret}"),
            format!("v2.{session}.site1.ab.{secret}"),
            format!("v2.{session}.site1.00000000000000AB.{secret}"),
            format!("v2.{session}.1.00000000000000ab.{secret}"),
            format!("a2.a12.{secret}"),
            format!("a2.a12.07.{secret}"),
            format!("a2.a12.0.{secret}"),
            format!("a2.a12.+7.{secret}"),
            format!("a1.a12.7.{secret}"),
            format!("a2.a12.7.mfa.{secret}"),
            format!("a3.a12.7.{secret}"),
            format!("a3.a12.07.mfa.{secret}"),
            format!("a3.a12.7.other.{secret}"),
            format!("a1.a12. {}", &secret[1..]),
            format!("a1.a99999999999999999999.{secret}"),
            "x".repeat(TOKEN_BYTES_MAX + 1),
        ];
        for text in bad {
            assert_eq!(parse_token(&text), None, "{text}");
        }
    }

    #[test]
    fn password_matches_only_its_own_hash() {
        let hash = hash_password("correct horse").expect("hash");
        assert!(hash.starts_with("$argon2id$"), "{hash}");
        assert!(verify_password("correct horse", Some(&hash)).expect("verify"));
        assert!(!verify_password("correct horsf", Some(&hash)).expect("verify"));
        assert!(!verify_password("", None).expect("verify"), "the dummy hash never matches");
        assert!(verify_password("x", Some("plain")).is_err());
    }

    #[test]
    fn password_matches_in_composed_and_decomposed_form() {
        let (nfc, nfd, mixed) = ("Vi\u{1ec7}t", "Vie\u{323}\u{302}t", "Vi\u{ea}\u{323}t");
        for (stored, typed) in [(nfc, nfd), (nfc, mixed), (nfd, nfc), (nfd, nfd), (mixed, mixed)] {
            let hash = hash_password(stored).expect("hash");
            assert!(verify_password(typed, Some(&hash)).expect("verify"), "{stored:?} {typed:?}");
        }
        assert!(!verify_password("Viet", Some(&hash_password(nfc).expect("hash"))).expect("verify"));
        // The cost of a failed check depends only on the typed password.
        assert_eq!(["Viet", nfc, nfd, mixed].map(|typed| password_forms(typed).len()), [1, 2, 2, 3]);
    }

    #[test]
    fn admin_token_file_must_hold_a_long_ascii_token() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("token");
        let read = |text: &str| {
            std::fs::write(&file, text).expect("written");
            read_admin_token(&file).map(|token| token.expose().to_owned()).map_err(|error| error.to_string())
        };
        let good = "0123456789abcdef0123456789abcdef";
        assert_eq!(read(&format!("{good}\n")), Ok(good.to_owned()));
        for (text, reason) in [
            ("", "32 to"),
            ("short", "32 to"),
            (&good[1..], "32 to"),
            ("0123456789abcdef 0123456789abcdef", "no spaces"),
            (&"x".repeat(TOKEN_BYTES_MAX + 1), "32 to"),
        ] {
            assert!(read(text).is_err_and(|error| error.contains(reason)), "{text}");
        }
        assert!(read_admin_token(&dir.path().join("none")).is_err());
    }

    #[test]
    fn secrets_do_not_show_in_logs() {
        let secret = mint_plain_token("join").expect("randomness");
        assert_eq!(format!("{secret:?}"), "***");
        assert!(same_hash(&secret.hash(), &secret.hash()));
        assert!(!same_hash(&secret.hash(), &hash_token("other")));
    }
}
