//! Interprets the tokens of EDN and of Clojure's printer: numbers, symbols, characters, strings and timestamps.
//!
//! Each function gives all spellings of one value the same result. An error is the reason why a token is invalid.

use serde_json::Number;
use splitbrain_core::base::text::is_digits;

/// The value of a token.
pub(super) enum Scalar {
    Boolean(bool),
    /// An integer of 64 bits, or a finite floating-point number.
    Number(Number),
    /// Any other value, in its canonical spelling.
    Literal(String),
}

/// Interprets a number, a boolean, a symbol or a character.
pub(super) fn scalar(token: &str) -> Result<Scalar, &'static str> {
    // Most tokens of a history are small counts.
    if let [b'1'..=b'9', ..] | [b'0'] = token.as_bytes()
        && let Ok(count) = token.parse::<u64>()
    {
        return Ok(Scalar::Number(count.into()));
    }
    let unsigned = token.strip_prefix(['+', '-']).unwrap_or(token);
    if unsigned.starts_with(|first: char| first.is_ascii_digit()) {
        let sign = if token.starts_with('-') { "-" } else { "" };
        return match number(sign, unsigned) {
            Err(_) if is_identifier(token) => Ok(Scalar::Literal(token.to_owned())),
            result => result,
        };
    }
    match token {
        "true" | "false" => Ok(Scalar::Boolean(token == "true")),
        "##Inf" | "##-Inf" | "##NaN" => Ok(Scalar::Literal(token.to_owned())),
        "..." => Err("marks a truncated collection; print the history without `*print-length*`"),
        _ if token.starts_with('\\') => match character(token).ok_or("is not a valid EDN character")? {
            c if c.is_control() || c.is_whitespace() => Ok(Scalar::Literal(format!("\\u{:04x}", u32::from(c)))),
            c => Ok(Scalar::Literal(format!("\\{c}"))),
        },
        _ if is_symbol(token) => Ok(Scalar::Literal(token.to_owned())),
        _ => Err("is not a valid EDN value; a string needs straight double quotes"),
    }
}

pub(super) fn is_symbol(token: &str) -> bool {
    let name = token.trim_start_matches(['+', '-', '.']);
    let is_allowed = |c: char| c.is_alphanumeric() || ".*+!-_?$%&=<>/:#'".contains(c);
    !token.is_empty()
        && !token.starts_with(['#', ':', '\''])
        && !name.starts_with(char::is_numeric)
        && token.chars().all(is_allowed)
}

/// Returns whether a token is a UUID, an IP address or the like. These are not EDN, but logs have them without quotes,
/// and they cannot be a mistyped number.
fn is_identifier(token: &str) -> bool {
    let is_part = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let has_separators = token.contains(['-', ':']) || token.matches('.').count() > 2;
    has_separators && token.split(['-', ':', '.']).all(is_part)
}

const NOT_A_NUMBER: &str = "is not a valid EDN number";

/// Parses a number in any of Clojure's forms: `42`, `42N`, `0x2a`, `2r101`, `1/3`, `1.5M` or `1.5`.
fn number(sign: &str, unsigned: &str) -> Result<Scalar, &'static str> {
    let digits = unsigned.strip_suffix('N').unwrap_or(unsigned);
    if is_digits(digits) {
        return match digits.as_bytes() {
            [b'0', _, ..] => Err("has a leading zero, so it could be either octal or decimal"),
            _ => Ok(integer(sign, digits)),
        };
    }
    if let Some(digits) = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        return Ok(integer(sign, &magnitude(digits, 16)?.to_string()));
    }
    if let Some((radix, digits)) = unsigned.split_once(['r', 'R']) {
        let Ok(radix @ 2..=36) = radix.parse::<u32>() else { return Err(NOT_A_NUMBER) };
        return Ok(integer(sign, &magnitude(digits, radix)?.to_string()));
    }
    if let Some((numerator, denominator)) = unsigned.split_once('/') {
        return ratio(sign, magnitude(numerator, 10)?, magnitude(denominator, 10)?);
    }
    if let Some(unsigned) = unsigned.strip_suffix('M') {
        return decimal(sign, unsigned).map(Scalar::Literal).ok_or(NOT_A_NUMBER);
    }
    let size: f64 = unsigned.parse().map_err(|_| NOT_A_NUMBER)?;
    // -0.0 equals 0.0.
    let float = if sign.is_empty() || size == 0.0 { size } else { -size };
    match Number::from_f64(float) {
        Some(finite) => Ok(Scalar::Number(finite)),
        None => Ok(Scalar::Literal(format!("##{sign}Inf"))),
    }
}

fn magnitude(digits: &str, radix: u32) -> Result<u128, &'static str> {
    if digits.is_empty() || !digits.chars().all(|digit| digit.is_digit(radix)) {
        return Err(NOT_A_NUMBER);
    }
    u128::from_str_radix(digits, radix).map_err(|_| "exceeds 128 bits; write larger integers in decimal")
}

/// Returns an integer as a number if it fits in 64 bits, and otherwise as a literal.
fn integer(sign: &str, digits: &str) -> Scalar {
    if sign.is_empty()
        && let Ok(number) = digits.parse::<u64>()
    {
        return Scalar::Number(number.into());
    }
    let text = [sign, digits].concat();
    match text.parse::<i64>() {
        Ok(number) => Scalar::Number(number.into()),
        Err(_) => Scalar::Literal(text),
    }
}

fn ratio(sign: &str, numerator: u128, denominator: u128) -> Result<Scalar, &'static str> {
    if denominator == 0 {
        return Err("has a zero denominator");
    }
    // Euclid's algorithm.
    let mut divisor = denominator;
    let mut rest = numerator;
    while rest != 0 {
        (divisor, rest) = (rest, divisor % rest);
    }
    Ok(match (numerator / divisor, denominator / divisor) {
        (whole, 1) => integer(sign, &whole.to_string()),
        (numerator, denominator) => Scalar::Literal(format!("{sign}{numerator}/{denominator}")),
    })
}

/// Returns the canonical spelling of a `BigDecimal`. As in Clojure, `1.5M` equals `1.50M`.
fn decimal(sign: &str, unsigned: &str) -> Option<String> {
    /// The most zeros that are written out instead of an exponent.
    const MAX_ZEROS: usize = 20;
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = [whole, fraction].concat();
    if !is_digits(&all) {
        return None;
    }
    // The canonical form is `digits` times ten to the `exponent`, with no zero at either end of `digits`.
    let digits = all.trim_end_matches('0');
    let trailing_zeros = all.len() - digits.len();
    let written_exponent: i32 = exponent.parse().ok()?;
    let exponent = i64::from(written_exponent) + trailing_zeros as i64 - fraction.len() as i64;
    let digits = digits.trim_start_matches('0');
    let places = exponent.unsigned_abs() as usize;
    Some(match exponent {
        _ if digits.is_empty() => "0M".to_owned(),
        _ if places > MAX_ZEROS => format!("{sign}{digits}e{exponent}M"),
        0.. => format!("{sign}{digits}{}M", "0".repeat(places)),
        ..0 => {
            let padded = format!("{digits:0>width$}", width = places + 1);
            let (whole, fraction) = padded.split_at(padded.len() - places);
            format!("{sign}{whole}.{fraction}M")
        }
    })
}

/// Interprets a character such as `\a`, `\newline` or `\u00e9`.
pub(super) fn character(token: &str) -> Option<char> {
    let name = token.strip_prefix('\\')?;
    let code = |digits, radix| {
        let code_point = magnitude(digits, radix).ok()?;
        char::from_u32(code_point.try_into().ok()?)
    };
    match name {
        "newline" => Some('\n'),
        "return" => Some('\r'),
        "space" => Some(' '),
        "tab" => Some('\t'),
        "backspace" => Some('\u{8}'),
        "formfeed" => Some('\u{c}'),
        _ if name.chars().count() == 1 => name.chars().next(),
        _ if name.len() == 5 => code(name.strip_prefix('u')?, 16),
        _ => code(name.strip_prefix('o')?, 8),
    }
}

/// Resolves the escapes of a string. `None` if one is invalid.
pub(super) fn unescaped(mut rest: &str) -> Option<String> {
    if !rest.contains('\\') {
        return Some(rest.to_owned());
    }
    // As in Java, two escapes may be the surrogates of one character.
    let mut units = Vec::new();
    while let Some((plain, escape)) = rest.split_once('\\') {
        units.extend(plain.encode_utf16());
        let (unit, length) = match escape.bytes().next()? {
            b'n' => (0xa, 1),
            b'r' => (0xd, 1),
            b't' => (0x9, 1),
            b'b' => (0x8, 1),
            b'f' => (0xc, 1),
            byte @ (b'"' | b'\\' | b'/' | b'\'') => (byte.into(), 1),
            b'u' => (magnitude(escape.get(1..5)?, 16).ok()?, 5),
            // An octal escape, up to `\377`.
            _ => {
                let length = escape.bytes().take(3).take_while(u8::is_ascii_digit).count();
                (magnitude(&escape[..length], 8).ok().filter(|unit| *unit <= 0xff)?, length)
            }
        };
        units.push(u16::try_from(unit).ok()?);
        rest = &escape[length..];
    }
    units.extend(rest.encode_utf16());
    String::from_utf16(&units).ok()
}

const MINUTES_PER_DAY: i32 = 24 * 60;

/// Returns a timestamp of RFC 3339 in UTC, without trailing zeros. As in Clojure, it may end after any field.
pub(super) fn instant(text: &str) -> Option<String> {
    /// Gives the shape of a timestamp, and the defaults of omitted fields.
    const TEMPLATE: &str = "0000-01-01T00:00:00";
    let (local, offset_minutes) = split_utc_offset(text)?;
    let (local, fraction) = local.split_once('.').unwrap_or((local, "0"));
    let omitted = TEMPLATE.get(local.len()..)?;
    let local = [local, omitted].concat();
    let fits = |(found, wanted): (u8, u8)| found == wanted || (found.is_ascii_digit() && wanted.is_ascii_digit());
    let is_well_formed = local.bytes().zip(TEMPLATE.bytes()).all(fits) && is_digits(fraction);
    if !is_well_formed || offset_minutes.abs() >= MINUTES_PER_DAY {
        return None;
    }
    let field = |at: usize, length: usize| local[at..at + length].parse::<i32>().ok();
    let mut year = field(0, 4)?;
    let mut month = field(5, 2)?;
    let mut day = field(8, 2)?;
    if !(1..=12).contains(&month) || !(1..=days_in(year, month)).contains(&day) {
        return None;
    }
    // Converting to UTC may cross midnight, and with it the end of a month or a year.
    let minutes = field(11, 2)? * 60 + field(14, 2)? - offset_minutes;
    day += minutes.div_euclid(MINUTES_PER_DAY);
    if day == 0 {
        (year, month) = if month == 1 { (year - 1, 12) } else { (year, month - 1) };
        day = days_in(year, month);
    } else if day > days_in(year, month) {
        (year, month) = if month == 12 { (year + 1, 1) } else { (year, month + 1) };
        day = 1;
    }
    let hour = minutes.rem_euclid(MINUTES_PER_DAY) / 60;
    let minute = minutes.rem_euclid(60);
    let second = &local[17..];
    let fraction = fraction.trim_end_matches('0');
    Some(format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second}.{fraction:0<3}Z"))
}

/// Splits a timestamp into its local time and its offset from UTC, in minutes.
fn split_utc_offset(text: &str) -> Option<(&str, i32)> {
    // The colon of `-HH:MM` tells the sign from a hyphen in the date.
    let sign = text.rfind(['+', '-']).filter(|sign| text.get(sign + 3..sign + 4) == Some(":"));
    let Some(sign) = sign else { return Some((text.strip_suffix('Z').unwrap_or(text), 0)) };
    let (local, offset) = text.split_at(sign);
    let hours: i32 = offset[1..3].parse().ok()?;
    let minutes: u8 = offset[4..].parse().ok()?;
    let total = hours * 60 + i32::from(minutes);
    Some((local, if offset.starts_with('-') { -total } else { total }))
}

fn days_in(year: i32, month: i32) -> i32 {
    let is_leap_year = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    match month {
        2 if is_leap_year => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}
