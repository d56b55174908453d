//! An account's second factors: an authenticator app (TOTP, RFC 6238), recovery codes and passkeys.
//! Invariant: a code, ticket or challenge is accepted once, provided that the caller stores the record before it responds.

use crate::passkey::Passkey;
use crate::{encode, random, sha256};
use serde::{Deserialize, Serialize};
use totp_rs::{Builder, Secret};
use url::form_urlencoded::byte_serialize;
use utoipa::ToSchema;

const SECRET_BYTES: usize = 20;
const RECOVERY_CODES: usize = 10;
/// 16 characters of base32. With 80 random bits, a fast hash is enough.
const RECOVERY_CODE_BYTES: usize = 10;
const FAILURES_MAX: u32 = 5;
const BLOCK_MS: u64 = 15 * 60_000;
const PASSKEYS_MAX: usize = 10;
/// Used tickets and challenges are remembered for longer than they are valid, because the clocks of nodes differ.
const USED_TOKEN_RETENTION_MS: u64 = 10 * 60_000;
const USED_TOKENS_MAX: usize = 100;

/// Stored as JSON. The TOTP secret is stored separately, because backups leave it out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Factors {
    /// The time step of the last accepted code. `None`: there is no authenticator app.
    totp_step: Option<u64>,
    recovery_hashes: Vec<String>,
    pub passkeys: Vec<Passkey>,
    failures: u32,
    blocked_until_ms: u64,
    /// Hashes of used tickets and challenges, with the time of use.
    spent: Vec<(String, u64)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Rejected {
    #[error("the code is incorrect")]
    WrongCode,
    #[error("this code has already been used: wait for the next one")]
    UsedCode,
    #[error("codes from your authenticator app stopped working when a backup was restored: use a recovery code")]
    LostSecret,
    #[error("too many attempts: try again later")]
    Blocked { wait_ms: u64 },
    #[error("this sign-in has already been completed: start again")]
    Spent,
    #[error("an account can have at most 10 passkeys: remove one first")]
    TooManyPasskeys,
}

/// What an authenticator app needs to generate codes.
#[derive(Debug, Serialize, ToSchema)]
pub struct TotpSetup {
    /// The secret in base32, to be typed into the app.
    pub secret: String,
    /// An `otpauth://` URI, to be shown as a QR code.
    pub uri: String,
}

impl TotpSetup {
    /// `seed`: at least 20 secret bytes.
    pub fn new(seed: &[u8], account: &str) -> TotpSetup {
        let secret = base32(&seed[..SECRET_BYTES]);
        let account: String = byte_serialize(account.as_bytes()).collect();
        TotpSetup { uri: format!("otpauth://totp/Everdesk:{account}?secret={secret}&issuer=Everdesk"), secret }
    }
}

impl Factors {
    /// Whether signing in takes a second step.
    pub fn any(&self) -> bool {
        self.has_totp() || !self.passkeys.is_empty()
    }

    pub fn has_totp(&self) -> bool {
        self.totp_step.is_some()
    }

    pub fn recovery_codes_left(&self) -> usize {
        self.recovery_hashes.len()
    }

    /// Turns on the app that was set up with `seed`, and returns the secret to store.
    /// # Errors
    /// The code is not the app's current one.
    pub fn enable_totp(&mut self, seed: &[u8], code: &str, now_ms: u64) -> Result<Vec<u8>, Rejected> {
        let secret = &seed[..SECRET_BYTES];
        self.totp_step = Some(matching_time_step(secret, &normalize(code), now_ms).ok_or(Rejected::WrongCode)?);
        Ok(secret.to_vec())
    }

    pub fn remove_totp(&mut self) {
        self.totp_step = None;
        self.remove_unneeded_codes();
    }

    /// Adds a passkey, or replaces the one with the same ID.
    /// # Errors
    /// The account has too many passkeys.
    pub fn add_passkey(&mut self, passkey: Passkey) -> Result<(), Rejected> {
        self.passkeys.retain(|known| known.id != passkey.id);
        if self.passkeys.len() >= PASSKEYS_MAX {
            return Err(Rejected::TooManyPasskeys);
        }
        self.passkeys.push(passkey);
        Ok(())
    }

    pub fn remove_passkey(&mut self, id: &str) {
        self.passkeys.retain(|known| known.id != id);
        self.remove_unneeded_codes();
    }

    fn remove_unneeded_codes(&mut self) {
        if !self.any() {
            self.recovery_hashes.clear();
        }
    }

    /// Replaces the recovery codes, and returns the new ones.
    pub fn renew_recovery_codes(&mut self) -> Vec<String> {
        let codes: Vec<String> = (0..RECOVERY_CODES).map(|_| base32(&random()[..RECOVERY_CODE_BYTES])).collect();
        self.recovery_hashes = codes.iter().map(|code| encode(sha256(code))).collect();
        codes.iter().map(|code| [0, 4, 8, 12].map(|at| &code[at..at + 4]).join("-")).collect()
    }

    /// Creates recovery codes if none are left, and returns those that were created.
    pub fn ensure_recovery_codes(&mut self) -> Vec<String> {
        if self.recovery_hashes.is_empty() { self.renew_recovery_codes() } else { Vec::new() }
    }

    /// Accepts a code from the app or a recovery code. Store the record after an error too, because it counts failures.
    /// # Errors
    /// See [`Rejected`].
    pub fn use_code(&mut self, secret: &[u8], code: &str, now_ms: u64) -> Result<(), Rejected> {
        if now_ms < self.blocked_until_ms {
            return Err(Rejected::Blocked { wait_ms: self.blocked_until_ms - now_ms });
        }
        let result = self.check_code(secret, &normalize(code), now_ms);
        self.failures = if result.is_ok() { 0 } else { self.failures + 1 };
        if self.failures >= FAILURES_MAX {
            (self.failures, self.blocked_until_ms) = (0, now_ms + BLOCK_MS);
        }
        result
    }

    fn check_code(&mut self, secret: &[u8], code: &str, now_ms: u64) -> Result<(), Rejected> {
        let hash = encode(sha256(code));
        if let Some(at) = self.recovery_hashes.iter().position(|known| *known == hash) {
            self.recovery_hashes.remove(at);
            return Ok(());
        }
        let last = self.totp_step.filter(|_| code.bytes().all(|byte| byte.is_ascii_digit()));
        let last = last.ok_or(Rejected::WrongCode)?;
        if secret.is_empty() {
            return Err(Rejected::LostSecret);
        }
        let step = matching_time_step(secret, code, now_ms).ok_or(Rejected::WrongCode)?;
        if step <= last {
            return Err(Rejected::UsedCode);
        }
        self.totp_step = Some(step);
        Ok(())
    }

    /// Uses up a ticket or a challenge.
    /// # Errors
    /// It was used before, or the account has signed in too often.
    pub fn consume_token(&mut self, token: &str, now_ms: u64) -> Result<(), Rejected> {
        let hash = encode(&sha256(token).as_ref()[..16]);
        self.spent.retain(|(_, at_ms)| now_ms < at_ms + USED_TOKEN_RETENTION_MS);
        if self.spent.iter().any(|(known, _)| *known == hash) {
            return Err(Rejected::Spent);
        }
        if self.spent.len() >= USED_TOKENS_MAX {
            return Err(Rejected::Blocked { wait_ms: self.spent[0].1 + USED_TOKEN_RETENTION_MS - now_ms });
        }
        self.spent.push((hash, now_ms));
        Ok(())
    }
}

fn base32(bytes: &[u8]) -> String {
    Secret::new(bytes.into()).to_base32()
}

/// The time step of a code: 6 digits, 30 seconds, and one step of drift in each direction.
fn matching_time_step(secret: &[u8], code: &str, now_ms: u64) -> Option<u64> {
    Builder::new().with_secret(Secret::new(secret.into())).build().ok()?.check(code, now_ms / 1_000)
}

/// Removes spaces and hyphens, and converts lowercase letters and the full-width characters of Chinese and Japanese keyboards.
fn normalize(code: &str) -> String {
    let narrow = |c: char| match c {
        '！'..='～' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        _ => c,
    };
    code.chars().map(narrow).filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_uppercase()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The secret of RFC 6238, appendix B, and the last six digits of two of its codes.
    const SECRET: &[u8] = b"12345678901234567890";
    const AT_MS: u64 = 1_111_111_109_000;
    const CODE: &str = "081804";
    const NEXT_CODE: &str = "050471";

    fn enabled() -> Factors {
        let mut factors = Factors::default();
        assert_eq!(factors.enable_totp(SECRET, "000000", 59_000), Err(Rejected::WrongCode));
        assert_eq!(factors.enable_totp(SECRET, "287082", 59_000).as_deref(), Ok(SECRET));
        factors
    }

    #[test]
    fn a_code_is_accepted_once_and_within_one_step() {
        for (drift_ms, is_accepted) in [(-60_000, false), (-30_000, true), (30_000, true), (60_000, false)] {
            let result = enabled().use_code(SECRET, CODE, AT_MS.saturating_add_signed(drift_ms));
            assert_eq!(result.is_ok(), is_accepted, "{drift_ms}");
        }
        let mut factors = enabled();
        assert_eq!(factors.use_code(SECRET, NEXT_CODE, AT_MS), Ok(()));
        for used in [NEXT_CODE, CODE] {
            assert_eq!(factors.use_code(SECRET, used, AT_MS), Err(Rejected::UsedCode));
        }
    }

    #[test]
    fn codes_are_normalized_before_checking() {
        for typed in ["081 804", " 081804\n", "０８１８０４"] {
            assert_eq!(enabled().use_code(SECRET, typed, AT_MS), Ok(()), "{typed}");
        }
        let mut factors = enabled();
        let codes = factors.renew_recovery_codes();
        assert_eq!(factors.use_code(SECRET, &codes[3].to_lowercase().replace('-', " "), AT_MS), Ok(()));
        assert_eq!(factors.use_code(SECRET, &codes[3], AT_MS), Err(Rejected::WrongCode));
        assert_eq!(factors.recovery_codes_left(), 9);
    }

    #[test]
    fn five_wrong_codes_block_codes_for_15_minutes() {
        let (mut factors, start_ms) = (enabled(), AT_MS - BLOCK_MS);
        for _ in 0..5 {
            assert_eq!(factors.use_code(SECRET, "123456", start_ms), Err(Rejected::WrongCode));
        }
        assert_eq!(factors.use_code(SECRET, CODE, AT_MS - 1), Err(Rejected::Blocked { wait_ms: 1 }));
        assert_eq!(factors.use_code(SECRET, CODE, AT_MS), Ok(()));
    }

    #[test]
    fn ticket_is_single_use_and_used_list_is_bounded() {
        let mut factors = Factors::default();
        (0..USED_TOKENS_MAX).for_each(|n| assert_eq!(factors.consume_token(&n.to_string(), 0), Ok(())));
        assert_eq!(factors.consume_token("0", 1), Err(Rejected::Spent));
        assert_eq!(factors.consume_token("more", 1), Err(Rejected::Blocked { wait_ms: USED_TOKEN_RETENTION_MS - 1 }));
        assert_eq!((factors.consume_token("more", USED_TOKEN_RETENTION_MS), factors.spent.len()), (Ok(()), 1));
    }

    /// If this test fails, a change would turn off the factors that clusters have stored.
    #[test]
    fn the_stored_format_does_not_change() {
        let stored = concat!(
            r#"{"totp_step":7,"recovery_hashes":["h"],"passkeys":[{"id":"i","name":"n","origin":"o","created_ms":1,"#,
            r#""used_ms":2,"public_key":"k","counter":3}],"failures":4,"blocked_until_ms":5,"spent":[["s",6]]}"#
        );
        assert_eq!(serde_json::to_string(&serde_json::from_str::<Factors>(stored).unwrap()).unwrap(), stored);
    }
}
