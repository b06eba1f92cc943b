//! Guides for applications, one page for each task. Begin with [the tutorial](tutorial).
//!
//! Their handlers are written for axum. [The guide to actix-web](self::actix_web) says what
//! differs there.
//!
//! # Set up
//!
//! - [Start with actix-web](self::actix_web)
//! - Use [Leptos](self::leptos), [Loco or Dioxus](self::other_frameworks), [Poem](self::poem),
//!   [Rocket](self::rocket), or [salvo, warp or tonic](self::without_axum)
//! - [Serve GraphQL](self::graphql)
//! - [Connect a JavaScript front end](self::front_ends)
//! - [Choose a store](self::choose_a_store)
//! - [Keep data in a session](self::session_data)
//! - [Protect against CSRF](self::csrf)
//! - [Handle errors](self::errors)
//! - [Test your application](self::testing)
//! - [Generate OpenAPI](self::openapi)
//! - [Fix a cookie that is not set](self::cookie_not_set)
//!
//! # Users
//!
//! - [Sign in](self::signing_in)
//! - [Protect a route](self::protected_routes)
//! - [Sign out](self::signing_out)
//! - [WebSockets and event streams](self::websockets)
//! - [Require a second factor](self::mfa)
//! - [React to session expiry](self::session_expiry)
//! - [Impersonate a user](self::acting_as_a_user)
//! - [Bind cookies to a device](self::bound_cookies)
//!
//! # Accounts
//!
//! - [Build user accounts](self::accounts)
//! - [Sign up](self::sign_up)
//! - [Check passwords](self::passwords)
//! - [Sign in by mail](self::magic_links)
//! - [Reset a password](self::password_reset)
//! - [Change a password](self::change_password)
//! - [Change an email address](self::change_email)
//! - [Invite somebody](self::invitations)
//! - [Delete an account](self::delete_account)
//! - [Limit attempts](self::rate_limits)
//! - [Issue and end one-time links](self::one_time_links)
//!
//! # Mobile apps, APIs and single sign-on
//!
//! - [Issue tokens](self::tokens)
//! - [Sign a web view in](self::web_views)
//! - [Sign in with an identity provider](self::identity_providers)
//! - [Refresh a provider's OAuth token](self::provider_tokens)
//!
//! # Migrate
//!
//! - [From tower-sessions and axum-login](self::from_tower_sessions)
//! - [From actix-session and actix-identity](self::from_actix_session)
//! - [From a legacy application](self::moving_in)
//!
//! # Operate
//!
//! - [Encrypt sessions at rest](self::encryption)
//!
//! # Reference
//!
//! - [Configuration](self::settings)
//! - [CSRF](self::csrf_reference)
//! - [Tokens](self::tokens_reference)
//! - [The bridges](self::bridge_differences)

/// Defines the labels of links to files of the repository.
macro_rules! files {
    ($($label:literal: $path:literal,)*) => {
        concat!($("[", $label, "]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/", $path, "\n",)*)
    };
}

/// Makes a module of each file. In a file, the labels of its links lead to other files. Here they
/// are defined before it, and the first definition of a label counts.
macro_rules! pages {
    ($($(#[$attribute:meta])* $name:ident: $file:literal,)*) => {$(
        #[doc = include_str!("../guide/links.md")]
        #[doc = files! {
            "backup-and-restore": "docs/operations/backups.md",
            "contract": "docs/reference/contract.md",
            "dependencies": "docs/reference/dependencies.md",
            "go-live": "docs/guide/go-live.md",
            "hosted-services": "docs/operations/hosted-services.md",
            "lost-nodes": "docs/operations/running-a-cluster.md#lost-nodes",
            "move-to-another-store": "docs/migration/move-to-another-store.md",
            "older-tokio": "docs/reference/dependencies.md#actix-web-before-rust-195",
            "outages": "docs/operations/outages.md",
            "passkeys": "docs/topics/passkeys.md",
            "postgres-hosted": "store-postgres/README.md#hosted-services-and-poolers",
            "security-reference": "docs/reference/security-reference.md#exceptions",
            "sqlite-container": "store-sqlite/README.md#in-a-container",
            "sqlite-shared": "store-sqlite/README.md#in-the-applications-own-database",
            "speed-of-encryption": "benches/RESULTS.md",
            "sticky-sessions": "docs/operations/sticky-sessions.md",
            "tenants": "docs/topics/tenants.md",
            "alerts": "docs/operations/monitoring.md",
            "keys": "docs/operations/rotate-keys.md",
            "write-a-store": "docs/reference/write-a-store.md",
            "`app.rs`": "examples/accounts/app.rs",
            "`attempts.rs`": "examples/accounts/attempts.rs",
            "`change_email.rs`": "examples/accounts/change_email.rs",
            "`change_password.rs`": "examples/accounts/change_password.rs",
            "`db.rs`": "examples/accounts/db.rs",
            "`delete_account.rs`": "examples/accounts/delete_account.rs",
            "`guards.rs`": "examples/accounts/guards.rs",
            "`invitations.rs`": "examples/accounts/invitations.rs",
            "`magic_link.rs`": "examples/accounts/magic_link.rs",
            "`mail.rs`": "examples/accounts/mail.rs",
            "`main.rs`": "examples/accounts/main.rs",
            "`pages.rs`": "examples/accounts/pages.rs",
            "`passwords.rs`": "examples/accounts/passwords.rs",
            "`reset.rs`": "examples/accounts/reset.rs",
            "`sign_in.rs`": "examples/accounts/sign_in.rs",
            "`sign_up.rs`": "examples/accounts/sign_up.rs",
            "`examples/accounts`": "examples/accounts",
            "`examples/api.rs`": "examples/api.rs",
            "`examples/chat.rs`": "examples/chat.rs",
            "`examples/encrypted.rs`": "examples/encrypted.rs",
            "`examples/moving_in.rs`": "examples/moving_in.rs",
            "`examples/openid`": "examples/openid",
            "`examples/openid/bff.rs`": "examples/openid/bff.rs",
            "`examples/phone.rs`": "examples/phone.rs",
            "`examples/stream.rs`": "examples/stream.rs",
            "`examples/support.rs`": "examples/support.rs",
            "`examples/web_view.rs`": "examples/web_view.rs",
            "ported/oauth2": "examples/ported/oauth2.rs",
            "ported/sqlite": "examples/ported/sqlite.rs",
        }]
        #[doc = include_str!($file)]
        $(#[$attribute])*
        pub mod $name {}
    )*};
}

pages! {
    tutorial: "../guide/tutorial.md",
    session_data: "../guide/session-data.md",
    protected_routes: "../guide/protected-routes.md",
    signing_out: "../guide/signing-out.md",
    websockets: "../guide/websockets.md",
    accounts: "../guide/accounts.md",
    sign_up: "../guide/sign-up.md",
    passwords: "../guide/passwords.md",
    magic_links: "../guide/magic-links.md",
    invitations: "../guide/invitations.md",
    delete_account: "../guide/delete-account.md",
    rate_limits: "../guide/rate-limits.md",
    one_time_links: "../guide/one-time-links.md",
    password_reset: "../guide/password-reset.md",
    change_password: "../guide/change-password.md",
    change_email: "../guide/change-email.md",
    session_expiry: "../guide/session-expiry.md",
    cookie_not_set: "../guide/cookie-not-set.md",
    signing_in: "../guide/signing-in.md",
    mfa: "../guide/mfa.md",
    testing: "../guide/testing.md",
    openapi: "../guide/openapi.md",
    #[doc(alias = "configuration")]
    settings: "../guide/configuration.md",
    errors: "../guide/errors.md",
    csrf: "../guide/csrf.md",
    csrf_reference: "../guide/csrf-reference.md",
    actix_web: "../guide/actix-web.md",
    choose_a_store: "../guide/choose-a-store.md",
    tokens: "../guide/tokens.md",
    tokens_reference: "../guide/tokens-reference.md",
    web_views: "../guide/web-views.md",
    #[doc(alias = "impersonation")]
    acting_as_a_user: "../guide/acting-as-a-user.md",
    identity_providers: "../guide/identity-providers.md",
    provider_tokens: "../guide/provider-tokens.md",
    #[doc(alias = "DBSC")]
    bound_cookies: "../guide/bound-cookies.md",
    encryption: "../guide/encryption.md",
    from_tower_sessions: "../guide/from-tower-sessions.md",
    from_actix_session: "../guide/from-actix-session.md",
    bridge_differences: "../guide/bridge-differences.md",
    moving_in: "../guide/moving-in.md",
    other_frameworks: "../guide/other-frameworks.md",
    without_axum: "../guide/without-axum.md",
    leptos: "../guide/leptos.md",
    poem: "../guide/poem.md",
    rocket: "../guide/rocket.md",
    graphql: "../guide/graphql.md",
    front_ends: "../guide/front-ends.md",
}

/// The files that account tasks share: see [Build user accounts](crate::guide::accounts).
pub mod account_files {}
