//! Static files for the pages, compiled into the program.

use std::borrow::Cow;
use std::path::Path;

use axum::Router;
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::get;

/// A static file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Asset {
    pub(crate) name: &'static str,
    pub(crate) kind: &'static str,
    pub(crate) text: &'static str,
}

macro_rules! asset {
    ($name:literal, $kind:literal) => {
        Asset {
            name: $name,
            kind: $kind,
            text: include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/assets/", $name)),
        }
    };
}
pub(crate) use asset;

pub(crate) const STYLE: Asset = asset!("style.css", "text/css; charset=utf-8");
pub(crate) const ICON: Asset = asset!("icon.svg", "image/svg+xml");
/// The files of the shop.
pub(crate) const SHOP: [Asset; 4] = [
    STYLE,
    asset!("live.js", "text/javascript; charset=utf-8"),
    Asset {
        name: "submit-once.js",
        kind: "text/javascript; charset=utf-8",
        text: session_tower::SUBMIT_ONCE,
    },
    ICON,
];

impl Asset {
    /// Returns the file as a response. Debug builds read it from the disk, so that a change shows
    /// without a new build.
    pub(crate) async fn serve(self) -> impl IntoResponse {
        let headers = [
            (header::CONTENT_TYPE, self.kind),
            (header::CACHE_CONTROL, "no-cache"),
        ];
        (headers, self.read())
    }

    fn read(self) -> Cow<'static, str> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("assets");
        let read = cfg!(debug_assertions).then(|| std::fs::read_to_string(folder.join(self.name)));
        match read {
            Some(Ok(text)) => text.into(),
            _ => self.text.into(),
        }
    }
}

/// Returns the routes of these files, under `/assets`.
pub(crate) fn routes<S: Clone + Send + Sync + 'static>(assets: &[Asset]) -> Router<S> {
    assets.iter().fold(Router::new(), |routes, asset| {
        let asset = *asset;
        routes.route(
            &format!("/assets/{}", asset.name),
            get(move || asset.serve()),
        )
    })
}
