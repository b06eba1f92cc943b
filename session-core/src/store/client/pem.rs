//! Certificates and keys, as editors save them.

use std::fs;

use crate::store::client::server_url::plain;
use crate::store::redact_pem;

/// Returns a PEM file as rustls reads it: in UTF-8, and without byte-order marks.
///
/// ```
/// use session_core::store::pem::decode;
///
/// assert_eq!(decode(b"\xef\xbb\xbf--"), b"--");
/// assert_eq!(decode(b"\xff\xfe-\0-\0"), b"--");
/// ```
#[must_use]
pub fn decode(file: &[u8]) -> Vec<u8> {
    let utf_16 = |unit: fn([u8; 2]) -> u16| {
        let units = file.as_chunks().0.iter().copied().map(unit);
        String::from_utf16_lossy(&Vec::from_iter(units))
    };
    // A byte-order mark identifies UTF-16, and its byte order.
    let text = match file {
        [0xff, 0xfe, ..] => utf_16(u16::from_le_bytes),
        [0xfe, 0xff, ..] => utf_16(u16::from_be_bytes),
        _ => String::from_utf8_lossy(file).into_owned(),
    };

    // A bundle has the mark of each file that it was joined from.
    text.replace('\u{feff}', "").into_bytes()
}

/// Reads and [decodes](decode) the file in a URL's option `name`, if it has one. Case, `-` and `_`
/// in a name do not matter, and the last option wins.
///
/// # Errors
///
/// If the file cannot be read. The message leaves out the path, where people put keys by mistake.
pub fn read_option(options: &[(String, String)], name: &str) -> Result<Option<Vec<u8>>, String> {
    let mut files = options.iter().filter(|(_, path)| !path.is_empty());
    let Some((_, path)) = files.rfind(|(option, _)| plain(option) == plain(name)) else {
        return Ok(None);
    };

    match fs::read(path) {
        Ok(file) => Ok(Some(decode(&file))),
        Err(error) => Err(format!("the file of {name} cannot be read: {error}")),
    }
}

/// Returns a better message than that of a TLS library, if there is one: [without
/// keys](redact_pem), or with the likely causes.
#[must_use]
pub fn explain(message: &str) -> Option<String> {
    const CAUSES: &str = "the CA file is not given, empty, not PEM, or that of another authority";
    match redact_pem(message) {
        shown if shown != message => Some(shown.to_owned()),
        _ => message
            .contains("UnknownIssuer")
            .then(|| format!("{message}: {CAUSES}")),
    }
}
