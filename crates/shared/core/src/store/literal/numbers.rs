//! Reads numbers: integers of any size and floats, with a sign.

use std::ops::Range;

use crate::base::limits;
use crate::store::literal::Literal;
use crate::store::literal::error::{LiteralError, LocatedLiteralError};

/// Reads the number that begins at the byte `start` of `line`. Returns it with the position of the byte after it.
pub(super) fn read(line: &str, start: usize) -> Result<(Literal, usize), LocatedLiteralError> {
    let rest = &line[start..];
    let sign = usize::from(rest.starts_with(['+', '-']));
    let end = start + sign + length(&rest[sign..]);
    let is_negative = rest.starts_with('-');
    let digits = &line[start + sign..end];
    let span = start..end;
    if !digits.starts_with(|c: char| c.is_ascii_digit() || c == '.') {
        let c = rest.chars().next().unwrap_or_default();
        return Err(LiteralError::UnexpectedCharacter(c).at(start..start + c.len_utf8()));
    }
    let prefix = digits.get(..2).unwrap_or_default().to_ascii_lowercase();
    let literal = match prefix.as_str() {
        "0x" => integer(&digits[2..], 16, is_negative, span)?,
        "0o" => integer(&digits[2..], 8, is_negative, span)?,
        "0b" => integer(&digits[2..], 2, is_negative, span)?,
        _ if digits.ends_with(['j', 'J']) => return Err(LiteralError::Complex.at(span)),
        _ if digits.contains(['.', 'e', 'E']) => float(digits, is_negative, span)?,
        _ => integer(digits, 10, is_negative, span)?,
    };
    Ok((literal, end))
}

/// Returns the length of the number at the beginning of `rest`, with any letters that directly follow it. So `1x` is
/// one invalid number, and not `1` and `x`.
fn length(rest: &str) -> usize {
    let is_hexadecimal = rest.get(..2).is_some_and(|prefix| prefix.eq_ignore_ascii_case("0x"));
    let mut before = ' ';
    for (at, c) in rest.char_indices() {
        let is_exponent_sign = matches!(c, '+' | '-') && matches!(before, 'e' | 'E') && !is_hexadecimal;
        if !(c.is_alphanumeric() || matches!(c, '_' | '.') || is_exponent_sign) {
            return at;
        }
        before = c;
    }
    rest.len()
}

/// Removes the underscores from digits. Returns none if they break Python's rule: an underscore is between two digits,
/// or follows a prefix such as `0x`.
fn without_underscores(digits: &str, has_prefix: bool) -> Option<String> {
    if digits.is_empty() || digits.ends_with('_') || digits.contains("__") {
        return None;
    }
    if digits.starts_with('_') && !has_prefix {
        return None;
    }
    Some(digits.replace('_', ""))
}

fn integer(digits: &str, radix: u32, is_negative: bool, span: Range<usize>) -> Result<Literal, LocatedLiteralError> {
    let digits = without_underscores(digits, radix != 10);
    let Some(digits) = digits.filter(|digits| digits.chars().all(|digit| digit.is_digit(radix))) else {
        return Err(LiteralError::InvalidNumber.at(span));
    };
    let significant = digits.trim_start_matches('0');
    // Python accepts `00`, but not `07`, which was octal in Python 2.
    if radix == 10 && significant.len() < digits.len() && !significant.is_empty() {
        return Err(LiteralError::LeadingZero.at(span));
    }
    // A number of n decimal digits has at most 4n digits in any of the four bases. Longer ones are refused before the
    // conversion, which takes long for them.
    if significant.len() > limits::LITERAL_DIGITS * 4 {
        return Err(LiteralError::TooManyDigits.at(span));
    }
    let decimal = if radix == 10 { significant.to_owned() } else { decimal(significant, radix) };
    if decimal.len() > limits::LITERAL_DIGITS {
        return Err(LiteralError::TooManyDigits.at(span));
    }
    if decimal.is_empty() {
        // Zero has no significant digits, and no sign.
        return Ok(Literal::Integer("0".to_owned()));
    }
    Ok(Literal::Integer(if is_negative { format!("-{decimal}") } else { decimal }))
}

/// Returns the decimal digits of a number in another base, without leading zeros.
fn decimal(digits: &str, radix: u32) -> String {
    // The number is kept in limbs of nine decimal digits, the lowest first, so that a limb times the radix fits into 64
    // bits.
    const LIMB: u64 = 1_000_000_000;
    let mut limbs: Vec<u64> = Vec::new();
    for digit in digits.chars().filter_map(|digit| digit.to_digit(radix)) {
        let mut carry = u64::from(digit);
        for limb in &mut limbs {
            let sum = *limb * u64::from(radix) + carry;
            *limb = sum % LIMB;
            carry = sum / LIMB;
        }
        if carry > 0 {
            limbs.push(carry);
        }
    }
    let text: String = limbs.iter().rev().map(|limb| format!("{limb:09}")).collect();
    text.trim_start_matches('0').to_owned()
}

fn float(digits: &str, is_negative: bool, span: Range<usize>) -> Result<Literal, LocatedLiteralError> {
    let mut parts = digits.split(['.', 'e', 'E', '+', '-']);
    let has_valid_underscores = parts.all(|part| part.is_empty() || without_underscores(part, false).is_some());
    if !has_valid_underscores {
        return Err(LiteralError::InvalidNumber.at(span));
    }
    match digits.replace('_', "").parse::<f64>() {
        Ok(number) if number.is_infinite() => Err(LiteralError::FloatTooLarge.at(span)),
        Ok(number) => Ok(Literal::Float(if is_negative { -number } else { number })),
        Err(_) => Err(LiteralError::InvalidNumber.at(span)),
    }
}
