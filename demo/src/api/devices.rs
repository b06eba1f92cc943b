//! The devices of the signed-in user.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use serde::Serialize;
use session_core::{Device, SessionId, Subject, Timestamp};
use session_tower::SignedIn;

use crate::app::App;
use crate::problem::{Kind, Problem};

/// One device: a session of the user. Its id can be used to sign it out, but grants no access.
/// Instants are in milliseconds since 1970.
#[derive(Debug, Serialize)]
pub(crate) struct DeviceView {
    id: SessionId,
    current: bool,
    created_at: Timestamp,
    last_seen_at: Timestamp,
    expires_at: Timestamp,
    labels: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    acting_as: Option<Subject>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_bound: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_unused: bool,
}

impl From<Device> for DeviceView {
    fn from(device: Device) -> Self {
        Self {
            id: device.id,
            current: device.current,
            created_at: device.created_at,
            last_seen_at: device.last_seen_at,
            expires_at: device.expires_at,
            labels: device.labels,
            acting_as: device.acting_as,
            is_bound: device.is_bound,
            is_unused: device.is_unused,
        }
    }
}

pub(crate) async fn list(user: SignedIn) -> Result<Json<Vec<DeviceView>>, Problem> {
    let devices = user.devices().await?;
    Ok(Json(devices.into_iter().map(DeviceView::from).collect()))
}

pub(crate) async fn sign_out(
    State(app): State<App>,
    user: SignedIn,
    id: Result<Path<String>, PathRejection>,
) -> Result<StatusCode, Problem> {
    let unknown = || Problem::new(Kind::NotFound, "no device of yours has this id");
    let id: SessionId = id
        .ok()
        .and_then(|Path(id)| id.parse().ok())
        .ok_or_else(unknown)?;
    if user.id().await? == Some(id) {
        user.sign_out().await?;
        return Ok(StatusCode::NO_CONTENT);
    }
    app.require_recent(&user)?;
    if !user.sign_out_device(id).await? {
        return Err(unknown());
    }
    Ok(StatusCode::NO_CONTENT)
}
