//! The layout that all pages share.

use axum::http::StatusCode;
use maud::{DOCTYPE, Html, html};

use super::notice::Notice;
use super::visitor::Visitor;
use super::{dropped_cookie, panel, support};
use crate::app::App;

/// Renders a page, with the notice about the last action above its content.
pub(crate) fn render(
    app: &App,
    visitor: &Visitor,
    title: &str,
    notice: Option<Notice>,
    content: &Html,
) -> Html {
    let body = html! {
        (header(Some(visitor)))
        (support::banner(visitor))
        div.columns {
            main #content tabindex="-1" {
                // Without its cookie, the last action has had no lasting effect.
                @if let Some(warning) = dropped_cookie::warning() {
                    p.alert role="alert" { (warning) }
                } @else if let Some(notice) = notice {
                    p.notice role="status" { (notice.text()) }
                }
                @for message in visitor.messages() {
                    p.notice role="status" { (message.text) }
                }
                (content)
            }
            (panel::panel(app, visitor))
        }
    };
    document(title, visitor.csrf_token(), &body)
}

/// Renders an error page, without the panel and without using the session.
pub(crate) fn error(status: StatusCode, title: &str, text: Option<&str>) -> Html {
    let body = html! {
        (header(None))
        div.columns {
            main #content tabindex="-1" {
                section.card {
                    p.eyebrow { (status.as_u16()) }
                    h1 { (title) }
                    @if let Some(warning) = dropped_cookie::warning() {
                        p.alert role="alert" { (warning) }
                    } @else if let Some(text) = text {
                        p.lead { (text) }
                    }
                    @if status == StatusCode::CONFLICT {
                        p { "If you clicked twice, one of the clicks went through." }
                    }
                    p { a.button href="/" { "Back to the shop" } }
                }
            }
        }
    };
    document(title, None, &body)
}

fn document(title: &str, csrf_token: Option<&str>, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                @if let Some(token) = csrf_token {
                    meta name="csrf-token" content=(token);
                }
                title { (title) " · The Tea Shelf" }
                link rel="icon" href="/assets/icon.svg" type="image/svg+xml";
                link rel="stylesheet" href="/assets/style.css";
                script src="/assets/submit-once.js" {}
                script src="/assets/live.js" defer {}
            }

            body {
                a.skip href="#content" { "Skip to content" }
                (body)
                footer {
                    p {
                        "A demo of sessions: the shop is not real. To learn how sessions and tokens "
                        "work, run " code { "cargo lab" } ". For operators: "
                        a href="/metrics" { "metrics" } ", " a href="/healthz" { "health" } "."
                    }
                }
            }
        }
    }
}

fn header(visitor: Option<&Visitor>) -> Html {
    html! {
        header.top {
            a.brand href="/" {
                img src="/assets/icon.svg" alt="" width="28" height="28";
                span { "The Tea Shelf" }
            }
            nav aria-label="Main" {
                a href="/" { "Shop" }
                a href="/devices" { "My devices" }
                a href="/tokens" { "Tokens" }
                a href="/provider" { "Provider" }
            }

            @if let Some(visitor) = visitor {
                div.account {
                    @if let Some(name) = visitor.subject() {
                        span { span.wide { "Signed in as " } strong #who { (name) } }
                        form method="post" action="/sign-out" {
                            button.quiet #sign-out type="submit" { "Sign out" }
                        }
                    } @else {
                        a.button href="/sign-in" { "Sign in" }
                    }
                }
            }
        }
    }
}
