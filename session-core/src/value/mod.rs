//! The values of entries: JSON texts, which are decoded only when they are read.

mod finite;

use std::fmt;
use std::sync::Arc;

use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};

/// The deepest nesting that serde_json decodes.
const MAX_DEPTH: usize = 127;

/// A JSON text. Every store returns it byte for byte, including white space, `1.0` and `"\u0000"`.
///
/// ```
/// use session_core::JsonText;
///
/// let text = JsonText::parse("1.0")?;
/// assert_eq!(text.as_str(), "1.0");
/// assert_eq!(text.decode::<f64>()?, 1.0);
/// assert!(JsonText::parse("{").is_err());
/// # Ok::<(), serde_json::Error>(())
/// ```
#[derive(Clone, PartialEq, Eq)]
pub struct JsonText(Arc<str>);

impl JsonText {
    /// Encodes a value.
    ///
    /// # Errors
    ///
    /// If the value cannot be written as JSON, such as a map whose keys are not strings, or a
    /// number that is infinite or NaN.
    pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Self, serde_json::Error> {
        let text = serde_json::to_string(value)?;
        // serde_json writes `null` for a number that is not finite, and cannot read that back.
        if text.contains("null") {
            value.serialize(finite::Check)?;
        }
        Ok(Self(text.into()))
    }

    /// Checks that a text is JSON (RFC 8259), nested at most 127 deep, and takes it unchanged.
    ///
    /// # Errors
    ///
    /// If it is not.
    pub fn parse(text: impl AsRef<str>) -> Result<Self, serde_json::Error> {
        let text = text.as_ref();
        serde_json::from_str::<IgnoredAny>(text)?;
        if depth(text) > MAX_DEPTH {
            return Err(serde::de::Error::custom("JSON nesting exceeds 127 levels"));
        }
        Ok(Self(text.into()))
    }

    /// The text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Decodes the text.
    ///
    /// # Errors
    ///
    /// If it does not describe a `T`.
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, serde_json::Error> {
        serde_json::from_str(&self.0)
    }

    /// Takes a text from a record, which was checked when it was stored.
    pub(crate) fn kept(text: &str) -> Self {
        Self(text.into())
    }
}

/// The depth of nested arrays and objects in `text`, which must be JSON.
fn depth(text: &str) -> usize {
    let mut depth = 0_usize;
    let mut deepest = 0;
    let mut in_string = false;
    let mut escaped = false;

    for byte in text.bytes() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_string => escaped = true,
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => {
                depth += 1;
                deepest = deepest.max(depth);
            }
            b']' | b'}' if !in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    deepest
}

impl fmt::Debug for JsonText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "JsonText({} bytes)", self.0.len())
    }
}
