//! The account's start page, with the devices on which the user is signed in.

use axum::extract::Path;
use axum::routing::{get, post};
use maud::{Html, html};
use session_tower::{Device, Session, SessionId, require_sign_in};

use super::app::Routes;
use super::pages::{Page, Reply, post_button, show, succeed};

/// Only the browser knows the user's time zone.
const LOCAL_TIMES: &str = "
    const style = { dateStyle: 'medium', timeStyle: 'short' };
    for (const time of document.querySelectorAll('time')) {
        time.textContent = new Date(time.dateTime).toLocaleString([], style);
    }";

pub fn routes() -> Routes {
    Routes::new()
        .route("/", get(home))
        .route("/devices/{id}", post(sign_out_device))
        .route_layer(require_sign_in("/sign-in"))
}

async fn home(session: Session) -> Reply {
    let devices = session.devices().await?;
    let body = html! {
        ul {
            li { a href="/team" { "Teams and invitations" } }
            li { a href="/email" { "Change your address" } }
            li { a href="/password" { "Change your password" } }
            li { a href="/delete" { "Delete your account" } }
        }

        h2 { "Your devices" }
        ul { @for device in &devices { li { (describe(device)) } } }
        script { (Html::from_already_escaped_const(LOCAL_TIMES)) }
        (post_button("/sign-out", "Sign out"))
    };
    show(&session, Page("Your account", body)).await
}

fn describe(device: &Device) -> Html {
    let since = device.created_at.to_string();
    let (day, _) = since.split_once('T').unwrap_or_default();

    html! {
        div {
            (device.labels.get("device").map_or("A browser", String::as_str))
            @if device.current { " (this one)" }
            small {
                "Since " time datetime=(since) { (day) }
                @if device.is_unused { ", never used" }
            }
        }
        @if !device.current {
            (post_button(&format!("/devices/{}", device.id), "Sign this device out"))
        }
    }
}

async fn sign_out_device(session: Session, Path(id): Path<SessionId>) -> Reply {
    session.sign_out_device(id).await?;
    succeed(&session, "The device is signed out.", "/").await
}
