//! Creates and parses the signed addresses to which visitors reply: `reply+SESSION-SIGNATURE@example.com`. A dot
//! instead of the hyphen marks a legacy address, which has no expiry date. The Message-ID of a chat's email ends in the
//! same way.
//! Invariant: a signature belongs to one session, one address of a visitor and one expiry date. Only the session's
//! shard has the key that checks it.

use super::headers::address;
use chat::{EMAIL_SIGNATURE_BYTES, EmailKey};
use lettre::Address;
use proto::ids::SessionId;
use proto::log::command::SecretBytes;
use proto::model::email::EmailChange;
use std::str::FromStr;

/// Longest part of an address before the `@`, in bytes. Source: RFC 5321, section 4.5.3.1.1.
const LOCAL_BYTES_MAX: usize = 64;
/// The alphabet of base 32. Some mail servers change the case of letters, so it must not matter. Source: RFC 4648,
/// section 6.
const ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
/// Length of a 128-bit number in base 32.
pub const DIGITS: usize = 26;
/// Days for which a reply address is valid after the day on which it was sent.
const VALID_DAYS: u16 = 30;
const DAY_MS: u64 = 86_400_000;

/// The address to which visitors reply: for one site, or as the default for all other sites.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplyAddressConfig {
    site: Option<String>,
    address: Address,
}

impl FromStr for ReplyAddressConfig {
    type Err = String;

    fn from_str(text: &str) -> Result<ReplyAddressConfig, String> {
        let (site, given) = match text.trim().split_once('=') {
            Some((site, given)) => (Some(site.to_owned()), given),
            None => (None, text),
        };
        let address = address(given).ok_or("this is not a valid email address")?;
        let longest = LOCAL_BYTES_MAX - "+.".len() - 2 * DIGITS;
        if address.user().len() > longest {
            return Err(format!(
                "the part before the @ must have at most {longest} characters, because a signature follows it"
            ));
        }
        Ok(ReplyAddressConfig { site, address })
    }
}

/// The address for replies to this site, without a signature.
pub fn address_for_site<'a>(all: &'a [ReplyAddressConfig], site: &str) -> Option<&'a Address> {
    let own = all.iter().find(|one| one.site.as_deref() == Some(site));
    own.or_else(|| all.iter().find(|one| one.site.is_none())).map(|one| &one.address)
}

/// The day in UTC, counted from 1970. Expiry dates are whole days.
pub fn epoch_day(ms: u64) -> u16 {
    u16::try_from(ms / DAY_MS).unwrap_or(u16::MAX)
}

/// The reply address for an email that is sent to `visitor` at `now_ms`.
pub fn signed(base: &Address, session: SessionId, key: &EmailKey, visitor: &Address, now_ms: u64) -> Option<Address> {
    Address::new(format!("{}+{}", base.user(), tag(session, key, visitor, now_ms)?), base.domain()).ok()
}

/// The text after the `+` in the reply address and the Message-ID of an email that is sent to `visitor` at `now_ms`.
pub fn tag(session: SessionId, key: &EmailKey, visitor: &(impl AsRef<str> + ?Sized), now_ms: u64) -> Option<String> {
    let last_day = matches!(key, EmailKey::Signing(_)).then(|| epoch_day(now_ms).saturating_add(VALID_DAYS));
    let date = last_day.into_iter().flat_map(u16::to_be_bytes);
    let bytes: Vec<u8> = date.chain(key.sign(&purpose(visitor.as_ref(), last_day))).collect();
    let (session, signature) = (encode_base32(session.0), encode_base32(u128::from_be_bytes(bytes.try_into().ok()?)));
    let separator = if last_day.is_some() { '-' } else { '.' };
    Some(format!("{session}{separator}{signature}"))
}

/// The signed text. Its first word keeps it apart from links, which are signed with the same key.
fn purpose(visitor: &str, last_day: Option<u16>) -> String {
    let date = last_day.map(|day| format!(" {day}")).unwrap_or_default();
    format!("reply {}{date}", visitor.to_lowercase())
}

/// Whether two addresses are the same apart from case and a `+tag`. Source: RFC 5233.
pub fn is_same_mailbox(one: &str, other: &str) -> bool {
    let mailbox = |address: &str| {
        let (local, domain) = address.rsplit_once('@')?;
        Some((local.split('+').next()?.to_lowercase(), domain.to_lowercase()))
    };
    mailbox(one).is_some_and(|one| Some(one) == mailbox(other))
}

/// The parts of a reply address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Signed {
    pub session: SessionId,
    /// The last day on which it is valid; `None` for a legacy address.
    last_day: Option<u16>,
    signature: u128,
}

impl Signed {
    /// `None`: this is not a signed reply address.
    pub fn parse(address: &str) -> Option<Signed> {
        let tag = address.rsplit_once('@')?.0.rsplit_once('+')?.1;
        let (session, signature) = tag.split_once(['.', '-'])?;
        let (session, signature) = (SessionId(decode_base32(session)?), decode_base32(signature)?);
        let last_day = tag.contains('-').then_some((signature >> (8 * EMAIL_SIGNATURE_BYTES)) as u16);
        Some(Signed { session, last_day, signature })
    }

    /// The command that succeeds only if the address was signed for this recipient.
    pub fn check(&self, recipient: &str) -> EmailChange {
        let date_bytes = self.last_day.map_or(0, |_| size_of::<u16>());
        let proof = SecretBytes(self.signature.to_be_bytes()[date_bytes..].to_vec());
        EmailChange::Confirm { session: self.session, address: purpose(recipient, self.last_day), proof }
    }

    pub fn is_expired(&self, now_ms: u64) -> bool {
        self.last_day.is_some_and(|last_day| epoch_day(now_ms) > last_day)
    }
}

pub fn encode_base32(number: u128) -> String {
    (0..DIGITS).rev().map(|place| char::from(ALPHABET[(number >> (5 * place)) as usize % ALPHABET.len()])).collect()
}

fn decode_base32(text: &str) -> Option<u128> {
    if text.len() != DIGITS {
        return None;
    }
    text.bytes().try_fold(0_u128, |number, byte| {
        let digit = ALPHABET.iter().position(|known| *known == byte.to_ascii_lowercase())?;
        Some(number.checked_mul(32)? + digit as u128)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: SessionId = SessionId(0xabc);

    fn secret(byte: u8) -> EmailKey {
        EmailKey::Legacy(SecretBytes(vec![byte; chat::limits::EMAIL_SECRET_BYTES]))
    }

    fn to(text: &str) -> Address {
        text.parse().unwrap()
    }

    #[test]
    fn signed_address_is_parsed_case_insensitively() {
        for session in [SessionId(0), SESSION, SessionId(u128::MAX)] {
            let signed = signed(&to("reply@example.com"), session, &secret(7), &to("ada@example.org"), 0).unwrap();
            assert!(signed.user().len() <= LOCAL_BYTES_MAX && signed.domain() == "example.com", "{signed}");
            let read = Signed::parse(signed.as_ref()).unwrap();
            assert_eq!(read.session, session);
            assert_eq!(Signed::parse(&signed.to_string().to_uppercase()), Some(read));
        }
    }

    #[test]
    fn signature_is_bound_to_secret_and_sender() {
        let sign_and_parse = |byte, visitor| {
            let signed = signed(&to("reply@example.com"), SESSION, &secret(byte), &to(visitor), 0).unwrap();
            Signed::parse(signed.as_ref()).unwrap()
        };
        let one = sign_and_parse(7, "ada@example.org");
        assert_eq!(one, sign_and_parse(7, "Ada@Example.org"), "case does not matter in the addresses that people use");
        assert_ne!(one, sign_and_parse(7, "eve@example.org"));
        assert_ne!(one, sign_and_parse(8, "ada@example.org"));
        let EmailChange::Confirm { session, address, proof } = one.check("ADA@example.org") else { panic!() };
        assert_eq!((session, proof.0), (SESSION, secret(7).sign(&address)));
        assert!(super::address(&address).is_none(), "the signature must not work in an address confirmation link");
    }

    #[test]
    fn a_reply_address_expires_and_its_date_is_signed() {
        let (key, sent_ms) = (EmailKey::Signing(SecretBytes(vec![7; 16])), 20_000 * DAY_MS);
        let address = signed(&to("ten-letter@example.com"), SESSION, &key, &to("ada@example.org"), sent_ms).unwrap();
        assert_eq!(address.user().len(), LOCAL_BYTES_MAX);
        let read = Signed::parse(&address.to_string().to_uppercase()).unwrap();
        assert!(!read.is_expired(sent_ms + 30 * DAY_MS) && read.is_expired(sent_ms + 31 * DAY_MS));
        let is_valid = |signed: Signed| matches!(signed.check("ada@example.org"), EmailChange::Confirm { address, proof, .. } if proof.0 == key.sign(&address));
        assert!(is_valid(read));
        assert!(!is_valid(Signed { last_day: Some(30_000), ..read }) && !is_valid(Signed { last_day: None, ..read }));
    }

    #[test]
    fn malformed_signed_address_is_rejected() {
        let digits = "a".repeat(DIGITS);
        for wrong in [
            "reply@example.com",
            "reply+hello@example.com",
            &format!("reply+{digits}@example.com"),
            &format!("reply+{digits}.{}@example.com", "a".repeat(DIGITS - 1)),
            &format!("reply+{digits}.{}1@example.com", "a".repeat(DIGITS - 1)),
            // More than 128 bits.
            &format!("reply+{digits}.{}@example.com", "7".repeat(DIGITS)),
            &format!("reply+{digits}.{digits}"),
        ] {
            assert_eq!(Signed::parse(wrong), None, "{wrong}");
        }
        assert!(Signed::parse(&format!("reply+{digits}.{digits}@example.com")).is_some());
    }

    #[test]
    fn site_reply_address_falls_back_to_default() {
        let all = ["shop=shop@example.com", "reply@example.com"].map(|one| one.parse::<ReplyAddressConfig>().unwrap());
        assert_eq!(address_for_site(&all, "shop"), Some(&to("shop@example.com")));
        assert_eq!(address_for_site(&all, "demo"), Some(&to("reply@example.com")));
        assert_eq!(address_for_site(&all[..1], "demo"), None);
        for (wrong, reason) in
            [("shop", "not a valid"), ("shop=", "not a valid"), ("customers-care@a.example", "at most 10")]
        {
            let error = wrong.parse::<ReplyAddressConfig>().unwrap_err();
            assert!(error.contains(reason), "{wrong}: {error}");
        }
    }
}
