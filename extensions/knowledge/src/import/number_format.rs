//! Displays the number in a spreadsheet cell with its format: decimals, percent, currency, date or time.

use super::text::regex;
use jiff::SignedDuration;
use jiff::civil::Date;
use regex::Regex;
use std::sync::LazyLock;

/// Maximum length of a number format, in bytes. Longer ones are treated as General.
const FORMAT_BYTES_MAX: usize = 255;
/// A day and its serial number. From the day with number 0, jiff could not add enough days to reach the year 9999.
const EPOCH: (Date, i64) = (Date::constant(1970, 1, 1), 25_569);
/// The serial number of the day after December 31, 9999.
const DATE_SERIAL_END: f64 = 2_958_466.0;
const MONTHS: &str = "January February March April May June July August September October November December";
const WEEKDAYS: &str = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday";

/// Returns a built-in format of ECMA-376, section 18.8.30. Dates that depend on the reader's locale use ISO 8601.
pub fn builtin(id: &str) -> &'static str {
    match id.parse().unwrap_or(0) {
        1 => "0",
        2 => "0.00",
        3 | 37 | 38 => "#,##0",
        4 | 39 | 40 => "#,##0.00",
        9 => "0%",
        10 => "0.00%",
        14 | 27..=30 | 36 | 50..=54 => "yyyy-mm-dd",
        15 => "d-mmm-yy",
        16 => "d-mmm",
        17 => "mmm-yy",
        18 => "h:mm AM/PM",
        19 => "h:mm:ss AM/PM",
        20 | 32 | 34 | 55 => "h:mm",
        21 | 33 | 35 | 56 => "h:mm:ss",
        22 => "yyyy-mm-dd h:mm",
        31 => "yyyy年m月d日",
        45 => "mm:ss",
        46 => "[h]:mm:ss",
        57 => "yyyy年m月",
        58 => "m月d日",
        _ => "",
    }
}

pub fn display(number: f64, format: &str, is_1904: bool) -> String {
    static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
        regex(r#"(?is)"[^"]*"|\[[^\]]*\]|[\\_*].|general|am/pm|e[+-]|y+|m+|d+|h+|s+|[0#?][0#?,]*(?:\.[0#?]+)?|."#)
    });
    // Excel shows 15 significant digits, which hides binary rounding errors.
    let general = format!("{number:.14e}").parse().unwrap_or(number).to_string();
    let format = if format.len() > FORMAT_BYTES_MAX { "" } else { format };
    let tokens: Vec<&str> = TOKEN.find_iter(format).map(|it| it.as_str()).take_while(|it| *it != ";").collect();
    let is_digits = |token: &&str| token.starts_with(['0', '#', '?']);
    if tokens.iter().any(|token| date_part(token).is_some()) {
        let serial = number + if is_1904 { 1_462.0 } else { 0.0 };
        return if (0.0..DATE_SERIAL_END).contains(&serial) {
            date(serial, &tokens).unwrap_or(general)
        } else {
            general
        };
    }
    let patterns: Vec<&str> = tokens.iter().copied().filter(is_digits).collect();
    let is_scientific_or_fraction = tokens.iter().any(|it| ["/", "e+", "e-"].contains(&&*it.to_lowercase()));
    if tokens.is_empty() || is_scientific_or_fraction || number.abs() >= 1e15 || !number.is_finite() {
        return general;
    }
    let value = number.abs() * if tokens.contains(&"%") { 100.0 } else { 1.0 };
    // Several patterns share the digits of one number, as in a phone number.
    let mut digits = digits(value, &patterns.concat());
    let mut parts = Vec::new();
    let mut patterns_left = patterns.len();
    for token in tokens.iter().rev() {
        parts.push(if is_digits(token) {
            patterns_left -= 1;
            digits.split_off(if patterns_left == 0 { 0 } else { digits.len().saturating_sub(token.len()) })
        } else if *token == "@" || token.eq_ignore_ascii_case("general") {
            general.trim_start_matches('-').to_owned()
        } else {
            literal(token).to_owned()
        });
    }
    parts.extend((number < 0.0).then(|| "-".to_owned()));
    parts.into_iter().rev().collect::<String>().trim().to_owned()
}

fn digits(value: f64, pattern: &str) -> String {
    let (whole, fraction) = pattern.split_once('.').unwrap_or((pattern, ""));
    let places = fraction.len().min(15);
    let scale = 10_f64.powi(places as i32);
    let text = format!("{:.places$}", (value * scale).round() / scale);
    let (integer, decimals) = text.split_once('.').unwrap_or((&text, ""));
    let mut digits = format!("{integer:0>width$}", width = whole.matches('0').count());
    if whole.contains(',') {
        (1..digits.len()).rev().skip(2).step_by(3).for_each(|at| digits.insert(at, ','));
    }
    let shown = decimals.trim_end_matches('0').len().max(fraction.matches('0').count()).min(decimals.len());
    if shown > 0 { format!("{digits}.{}", &decimals[..shown]) } else { digits }
}

/// Returns `None` if the time rounds up to the year 10000.
fn date(serial: f64, tokens: &[&str]) -> Option<String> {
    let seconds = (serial * 86_400.0).round() as i64;
    let date = EPOCH.0.checked_add(SignedDuration::from_hours((seconds / 86_400 - EPOCH.1) * 24)).ok()?;
    let (year, month, hour) = (date.year(), i64::from(date.month()), seconds / 3_600 % 24);
    let has_am_pm = tokens.iter().any(|token| token.eq_ignore_ascii_case("am/pm"));
    let mut text = String::new();
    for (at, token) in tokens.iter().enumerate() {
        let number = |value: i64| format!("{value:0width$}", width = token.len().min(2));
        let name = |names: &str, index: i64| {
            let name = names.split(' ').nth(index as usize).unwrap_or_default();
            name.chars().take(if token.len() == 3 { 3 } else { usize::MAX }).collect()
        };
        let is_minute = tokens[..at].iter().rev().find_map(|it| date_part(it)) == Some('h')
            || tokens[at + 1..].iter().find_map(|it| date_part(it)) == Some('s');
        text += &match (date_part(token), token.len()) {
            (Some('y'), ..=2) => format!("{:02}", year % 100),
            (Some('y'), _) => year.to_string(),
            (Some('m'), ..=2) => number(if is_minute { seconds / 60 % 60 } else { month }),
            (Some('m'), _) => name(MONTHS, month - 1),
            (Some('d'), ..=2) => number(i64::from(date.day())),
            (Some('d'), _) => name(WEEKDAYS, i64::from(date.weekday().to_monday_zero_offset())),
            (Some('h'), _) if token.starts_with('[') => (seconds / 3_600).to_string(),
            (Some('h'), _) => number(if has_am_pm { (hour + 11) % 12 + 1 } else { hour }),
            (Some(_), _) => number(seconds % 60),
            _ if token.eq_ignore_ascii_case("am/pm") => if hour < 12 { "AM" } else { "PM" }.to_owned(),
            _ => literal(token).to_owned(),
        };
    }
    Some(text)
}

fn date_part(token: &str) -> Option<char> {
    let token = if matches!(token, "[h]" | "[hh]") { "h" } else { token };
    token.chars().next().map(|c| c.to_ascii_lowercase()).filter(|c| "ymdhs".contains(*c))
}

fn literal(token: &str) -> &str {
    match token.as_bytes() {
        [b'"', ..] => token.trim_matches('"'),
        [b'\\', ..] => &token[1..],
        [b'[', b'$', ..] => token[2..].split(['-', ']']).next().unwrap_or_default(),
        [b'[' | b'_' | b'*', ..] => "",
        _ => token,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_formatting_matches_excel() {
        for (number, format, expected) in [
            (0.1 + 0.2, "General", "0.3"),
            (13_800_138_000.0, "", "13800138000"),
            (4_005_550_100.0, "000\\-000\\-0000", "400-555-0100"),
            (501.0, "00000", "00501"),
            (0.125, builtin("9"), "13%"),
            (-1_234_567.5, "\"$\"#,##0.00_);[Red]\\(\"$\"#,##0.00\\)", "-$1,234,567.50"),
            (289.0, "#,##0.##\\ [$€-407]", "289 €"),
            (30.0, "General\" days\"", "30 days"),
            (1_500.0, "0.00E+00", "1500"),
            (45_351.0, builtin("14"), "2024-02-29"),
            (46_095.0, "[$-409]dddd, mmm d, yy;@", "Saturday, Mar 14, 26"),
            (46_023.0, "yyyy\"年\"m\"月\"d\"日\"", "2026年1月1日"),
            (0.5625, builtin("18"), "1:30 PM"),
            (1.5, builtin("46"), "36:00:00"),
            (-1.0, "yyyy", "-1"),
            (2_958_465.5, builtin("14"), "9999-12-31"),
            (2_958_465.999_999, "yyyy", "2958465.999999"),
        ] {
            assert_eq!(display(number, format, false), expected, "{format}");
        }
        assert_eq!(display(0.0, builtin("14"), true), "1904-01-01");
    }
}
