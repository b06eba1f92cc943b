//! `memory:` and `memory:?max=50`.

use store_memory::MemoryStore;
use url::form_urlencoded;

use crate::options::number;

pub(crate) fn open(url: &str) -> Result<MemoryStore, String> {
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    if !matches!(path, "memory:" | "memory://") {
        return Err(
            "the memory store URL takes no path, and its only option is `max`, as in \
             `memory:?max=50`"
                .to_owned(),
        );
    }

    let mut builder = MemoryStore::builder();
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        builder = match &*name {
            "max" => builder.max_sessions(number(&name, &value)?),
            other => {
                return Err(format!(
                    "unknown option {other:?} in the memory store URL: the only option is `max`"
                ));
            }
        };
    }
    Ok(builder.build())
}
