//! The page "My devices": the sessions of the signed-in user.

use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::extract::{Path, Query, State};
use maud::{Html, html};
use session_core::{Device, Timestamp};

use super::authenticated::{Authenticated, refusal};
use super::layout::render;
use super::notice::{self, Next, Notice};
use super::redirect::{Destination, to};
use super::sign_out::sign_out_here;
use super::time::{ago, time};
use super::visitor::Visitor;
use crate::app::App;
use crate::problem::{Kind, Problem};

pub(crate) async fn list(
    State(app): State<App>,
    Authenticated(user): Authenticated,
    query: Result<Query<notice::Query>, QueryRejection>,
) -> Result<Html, Problem> {
    let mut devices = user.devices().await?;
    devices.sort_by_key(|device| !device.current);

    let visitor = Visitor::of(&user).await?;
    let body = body(&devices, app.sessions().now());
    let notice = query.ok().and_then(|query| query.notice());
    Ok(render(&app, &visitor, "My devices", notice, &body))
}

fn body(devices: &[Device], now: Timestamp) -> Html {
    html! {
        section.card {
            h1 { "My devices" }
            p.lead { "All devices on which you are signed in. Signing out a device takes effect at once." }
            ul.devices {
                @for device in devices { (item(device, now)) }
            }
        }

        section.card aria-labelledby="more-title" {
            h2 #more-title { "Several devices" }
            div.row {
                form method="post" action="/sign-out-others" {
                    button.quiet type="submit" { "Sign out all other devices" }
                }
                form method="post" action="/sign-out-everywhere" {
                    button.danger type="submit" { "Sign out everywhere" }
                }
            }
        }
    }
}

fn item(device: &Device, now: Timestamp) -> Html {
    let label = |name| device.labels.get(name);
    let browser = label("browser").map_or("An unknown device", String::as_str);

    html! {
        li {
            div {
                p {
                    strong { (browser) }
                    @if let Some(kind) = label("kind") { span.badge { (kind) } }
                    @if device.current { span.badge { "this device" } }
                    @if device.is_unused { span.badge { "never used" } }
                    @if device.is_bound { span.badge { "bound to its key" } }
                    @if let Some(user) = &device.acting_as { span.badge { "impersonating " (user) } }
                }
                p.hint {
                    @if let Some(address) = label("address") { "from " (address) ", " }
                    "signed in " (time(device.created_at, &ago(device.created_at, now)))
                    ", last seen " (time(device.last_seen_at, &ago(device.last_seen_at, now)))
                }
                p.hint { code { (device.id) } }
            }

            form method="post" action={ "/devices/" (device.id) "/sign-out" } {
                button.quiet type="submit" aria-label={ "Sign out " (browser) ", " (device.id) } {
                    "Sign out"
                }
            }
        }
    }
}

pub(crate) async fn sign_out_one(
    State(app): State<App>,
    Authenticated(user): Authenticated,
    id: Result<Path<String>, PathRejection>,
) -> Result<Destination, Problem> {
    let id = id
        .ok()
        .and_then(|Path(id)| id.parse().ok())
        .ok_or_else(|| Problem::new(Kind::NotFound, "this is not a valid device id"))?;

    if user.id().await? == Some(id) {
        return Ok(sign_out_here(&user).await);
    }
    if let Some(refusal) = refusal(&app, &user, Next::Devices) {
        return Ok(refusal);
    }

    let notice = if user.sign_out_device(id).await? {
        Notice::DeviceSignedOut
    } else {
        Notice::DeviceGone
    };
    Ok(to("/devices", notice))
}

pub(crate) async fn sign_out_others(
    State(app): State<App>,
    Authenticated(user): Authenticated,
) -> Result<Destination, Problem> {
    if let Some(refusal) = refusal(&app, &user, Next::Devices) {
        return Ok(refusal);
    }
    user.sign_out_others().await?;
    Ok(to("/devices", Notice::SignedOutOthers))
}

pub(crate) async fn sign_out_everywhere(
    State(app): State<App>,
    Authenticated(user): Authenticated,
) -> Result<Destination, Problem> {
    if let Some(refusal) = refusal(&app, &user, Next::Devices) {
        return Ok(refusal);
    }
    user.sign_out_everywhere().await?;
    Ok(to("/", Notice::SignedOutEverywhere))
}
