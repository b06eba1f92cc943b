//! The templates, with `maud`, which escapes every value. No form needs a hidden field. One without
//! an `action` posts to the address of its page, and so keeps `return_to` or the token of a link.

use maud::{DOCTYPE, Markup, PreEscaped, html};
use session_tower::{Device, FlashMessage};

const STYLE: &str = "
    body { font: 1rem/1.5 system-ui; max-width: 28rem; margin: 3rem auto; padding: 0 1rem }
    label, form { display: block; margin: 1rem 0 }
    input, button { font: inherit; padding: .4rem .7rem }
    input:not([type=checkbox]) { width: 100%; box-sizing: border-box }
    [role=alert] { padding: .6rem 1rem; background: #e8eef8 }
    p.success { background: #dcf3e0 }
    p.error { background: #fbe0e0 }";

pub fn layout(messages: &[FlashMessage], body: &Markup) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            meta name="viewport" content="width=device-width";
            title { "Accounts" }
            style { (PreEscaped(STYLE)) }
            @for message in messages {
                p role="alert" class=(message.level) { (message.text) }
            }
            main { (body) }
        }
    }
}

pub fn sign_up(email: &str) -> Markup {
    html! {
        h1 { "Sign up" }
        form method="post" {
            (email_field(email))
            (password_field("new-password"))
            button { "Create the account" }
        }
    }
}

pub fn sign_in(email: &str) -> Markup {
    html! {
        h1 { "Sign in" }
        form method="post" {
            (email_field(email))
            (password_field("current-password"))
            label { input name="remember" type="checkbox"; " Remember me" }
            button { "Sign in" }
        }
        a href="/sign-up" { "Sign up" } " · " a href="/forgot" { "Forgot your password?" }
    }
}

pub fn forgot(email: &str) -> Markup {
    html! {
        h1 { "Reset your password" }
        form method="post" { (email_field(email)) button { "Send me a link" } }
    }
}

pub fn reset() -> Markup {
    html! {
        h1 { "Choose a new password" }
        form method="post" { (password_field("new-password")) button { "Save" } }
    }
}

pub fn home(email: &str, devices: &[Device]) -> Markup {
    html! {
        h1 { "Your devices" }
        p { "You are signed in as " (email) "." }
        ul {
            @for device in devices {
                li {
                    (device.labels.get("device").map_or("A browser", String::as_str))
                    ", since " time { (device.created_at) }
                    @if device.is_unused { ", never used" }
                    @if device.current {
                        " (this one)"
                    } @else {
                        (post_button(&format!("/devices/{}", device.id), "Sign this device out"))
                    }
                }
            }
        }
        (post_button("/sign-out", "Sign out"))
    }
}

fn email_field(email: &str) -> Markup {
    html! {
        label { "Email" input name="email" type="email" value=(email) required; }
    }
}

fn password_field(autocomplete: &str) -> Markup {
    html! {
        label {
            "Password"
            input name="password" type="password" autocomplete=(autocomplete) required;
        }
    }
}

fn post_button(action: &str, label: &str) -> Markup {
    html! { form method="post" action=(action) { button { (label) } } }
}
