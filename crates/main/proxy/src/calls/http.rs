//! Names the requests of HTTP/1 by their method and path.

use super::name::{CallName, CallPurpose, ReplyKind, key_template};

/// Returns `None` for data that continues a request.
pub(super) fn request(data: &[u8]) -> Option<CallName> {
    let line = data.split(|byte| b"\r\n".contains(byte)).next()?;
    let (method, rest) = str::from_utf8(line).ok()?.split_once(' ')?;
    let (target, version) = rest.split_once(' ')?;
    if !version.starts_with("HTTP/1.") || !method.bytes().all(|byte| byte.is_ascii_uppercase()) {
        return None;
    }
    let path = target.split('?').next()?;
    let parts: Vec<_> = path.split('/').map(template_of_part).collect();
    let purpose = if ["GET", "HEAD", "OPTIONS"].contains(&method) { CallPurpose::Read } else { CallPurpose::Write };
    Some(CallName::new(&format!("{method} {}", parts.join("/")), purpose))
}

fn template_of_part(part: &str) -> String {
    let is_version = matches!(part.as_bytes(), [b'v', b'0'..=b'9']);
    if is_version { part.to_owned() } else { key_template(part.as_bytes()) }
}

/// Returns `None` for an interim response, and for data that continues a response.
pub(super) fn reply(data: &[u8]) -> Option<ReplyKind> {
    match status(data)? {
        100 | 102..200 => None,
        204 | 404 => Some(ReplyKind::Empty),
        400.. => Some(ReplyKind::Error),
        _ => Some(ReplyKind::Data),
    }
}

pub(super) fn is_upgrade(data: &[u8]) -> bool {
    status(data) == Some(101)
}

fn status(data: &[u8]) -> Option<u16> {
    let digits = data.strip_prefix(b"HTTP/1.")?.get(2..5)?;
    str::from_utf8(digits).ok()?.parse().ok()
}
