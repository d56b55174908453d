//! Decodes internationalized host names. Browsers send `xn--mller-kva`, while people write `müller`.
//! Invariant: no Unicode tables are used, because they can differ between builds.

/// The prefix of a Punycode label.
pub(crate) const PUNYCODE: &str = "xn--";
/// The maximum length of one dot-separated label of a host name, in bytes.
const LABEL_BYTES_MAX: usize = 63;

/// Replaces each `xn--` label in an address with its Unicode form. Invalid labels are left unchanged.
pub fn with_unicode_names(address: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(address.len()), address);
    while let Some(at) = rest.find(PUNYCODE) {
        let (before, label) = rest.split_at(at);
        let end = label.find(|c: char| !c.is_ascii_alphanumeric() && c != '-').unwrap_or(label.len());
        let (label, after) = label.split_at(end);
        out.push_str(before);
        let name = label.strip_prefix(PUNYCODE).filter(|_| end <= LABEL_BYTES_MAX).and_then(unicode_name);
        out.push_str(name.as_deref().unwrap_or(label));
        rest = after;
    }
    out.push_str(rest);
    out
}

/// Decodes a Punycode label without its `xn--` prefix, for example `mller-kva` to `müller`. Source: RFC 3492, section
/// 6.2.
fn unicode_name(ascii: &str) -> Option<String> {
    let (plain, digits) = ascii.rsplit_once('-').unwrap_or(("", ascii));
    let mut name: Vec<char> = plain.chars().collect();
    let mut digits = digits.bytes();
    let (mut code, mut position, mut bias) = (128_u32, 0_u32, 72_u32);
    while digits.len() > 0 {
        let (before, mut weight, mut step) = (position, 1_u32, 36_u32);
        loop {
            let digit = digit(digits.next()?)?;
            position = position.checked_add(digit.checked_mul(weight)?)?;
            let threshold = step.saturating_sub(bias).clamp(1, 26);
            if digit < threshold {
                break;
            }
            weight = weight.checked_mul(36 - threshold)?;
            step += 36;
        }
        let count = u32::try_from(name.len()).ok()? + 1;
        bias = next_bias(position - before, count, before == 0);
        code = code.checked_add(position / count)?;
        position %= count;
        name.insert(usize::try_from(position).ok()?, char::from_u32(code)?);
        position += 1;
    }
    Some(name.into_iter().collect())
}

fn digit(byte: u8) -> Option<u32> {
    match byte {
        b'a'..=b'z' => Some(u32::from(byte - b'a')),
        b'A'..=b'Z' => Some(u32::from(byte - b'A')),
        b'0'..=b'9' => Some(u32::from(byte - b'0') + 26),
        _ => None,
    }
}

/// Source: RFC 3492, section 6.1.
fn next_bias(delta: u32, count: u32, is_first: bool) -> u32 {
    let mut delta = if is_first { delta / 700 } else { delta / 2 };
    delta += delta / count;
    let mut bias = 0;
    while delta > 455 {
        delta /= 35;
        bias += 36;
    }
    bias + 36 * delta / (delta + 38)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn punycode_labels_decode_as_in_rfc_3492() {
        for (ascii, name) in [
            ("mller-kva", Some("müller")),
            ("fiq228c", Some("中文")),
            ("n3h", Some("☃")),
            ("ihqwcrb4cv8a8dqg056pqjye", Some("他们为什么不说中文")),
            ("-> $1.00 <--", Some("-> $1.00 <-")),
            ("a-b!", None),
            ("99999999", None),
        ] {
            assert_eq!(unicode_name(ascii).as_deref(), name, "{ascii}");
        }
    }
}
