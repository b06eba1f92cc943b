//! The guide, and pages on further topics. Their handlers are written for axum, and [one
//! page](self::actix_web) says what differs on actix-web.
//!
//! # The guide
//!
//! Read these in order. They are enough to build an application and put it live.
//!
//! 1. [Tutorial](self::tutorial)
//! 2. [Keep data in a session](self::session_data)
//! 3. [Signing in](self::signing_in)
//! 4. [Protect a route](self::protected_routes)
//! 5. [Signing out](self::signing_out)
//! 6. [CSRF protection](self::csrf)
//! 7. [Errors](self::errors)
//! 8. [Choose a store](self::choose_a_store)
//! 9. [Configuration](self::settings)
//! 10. [Testing](self::testing)
//! 11. [Security]
//! 12. [Before you go live]
//!
//! # If you use another framework
//!
//! - [actix-web](self::actix_web), [Leptos](self::leptos), or [Loco, Dioxus, Poem, Rocket, salvo,
//!   warp and tonic](self::other_frameworks)
//! - [JavaScript front ends, GraphQL and OpenAPI](self::front_ends)
//!
//! # If you add a feature
//!
//! - [User accounts](self::accounts)
//! - [One-time links](self::one_time_links)
//! - [A second factor](self::mfa)
//! - [Identity providers](self::identity_providers)
//! - [Tokens](self::tokens)
//! - [WebSockets and event streams](self::websockets)
//! - [Impersonation](self::acting_as_a_user)
//! - [Session expiry](self::session_expiry)
//! - [Bound cookies](self::bound_cookies), and [encryption at rest](self::encryption)
//!
//! # If you migrate
//!
//! - [From tower-sessions and axum-login](self::from_tower_sessions)
//! - [From actix-session and actix-identity](self::from_actix_session)
//! - [From a legacy application](self::moving_in)
//!
//! # Reference
//!
//! - [The cookie is not set](self::cookie_not_set)
//! - [CSRF](self::csrf_reference), [tokens](self::tokens_reference), and [the
//!   bridges](self::bridge_differences)
//! - [The whole manual], which also covers operations
//!
#![doc = concat!("[Security]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/guide/security.md")]
#![doc = concat!("[Before you go live]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/guide/go-live.md")]
#![doc = concat!("[The whole manual]: ", env!("CARGO_PKG_REPOSITORY"), "/blob/HEAD/docs/README.md")]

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
            "accounts-copy": "examples/accounts/README.md#copy-a-task",
            "accounts-limits": "examples/accounts/README.md#rate-limits",
            "accounts-mail": "examples/accounts/README.md#mail",
            "accounts-settings": "examples/accounts/README.md#put-it-live",
            "alerts": "docs/operations/on-call.md#set-up-alerts",
            "backup-and-restore": "docs/operations/backups.md",
            "blocked-worker": "docs/reference/outages-reference.md#a-blocked-worker",
            "caches-and-cdns": "docs/reference/configuration-reference.md#caches-and-cdns",
            "checkout": "docs/reference/api.md#a-checkout",
            "configuration-reference": "docs/reference/configuration-reference.md",
            "contract": "docs/reference/contract.md",
            "counting-attempts": "docs/guide/security.md#limit-attempts",
            "crypto-provider": "docs/reference/dependencies.md#if-your-application-uses-ring",
            "dependencies": "docs/reference/dependencies.md",
            "devices": "docs/reference/api.md#devices",
            "error-statuses": "docs/reference/api.md#status-codes",
            "failed-sign-outs": "docs/operations/outages.md#sign-outs",
            "go-live": "docs/guide/go-live.md",
            "inner-middleware": "docs/reference/api.md#what-inner-middleware-sees",
            "keys": "docs/operations/rotate-keys.md",
            "limits-of-take": "docs/reference/api.md#the-limits-of-take",
            "loading-users": "docs/reference/api.md#when-users-are-loaded",
            "lost-nodes": "docs/operations/running-a-cluster.md#lost-nodes",
            "metrics-versions": "docs/reference/dependencies.md#two-versions-of-metrics",
            "move-to-another-store": "docs/migration/move-to-another-store.md",
            "openid-providers": "examples/openid/README.md#providers",
            "passkeys": "docs/topics/passkeys.md",
            "path-prefix": "docs/reference/configuration-reference.md#behind-a-proxy-that-strips-a-path-prefix",
            "ported/oauth2": "examples/ported/oauth2.rs",
            "ported/sqlite": "examples/ported/sqlite.rs",
            "postgres-hosted": "store-postgres/README.md#hosted-services-and-poolers",
            "rehashing": "docs/reference/api.md#upgrade-a-password-hash",
            "scripts-and-pages": "docs/reference/api.md#scripts-and-pages",
            "security": "docs/guide/security.md",
            "session-methods": "docs/reference/api.md#session-methods",
            "shortened-timeouts": "docs/reference/configuration-reference.md#timeouts-of-existing-sessions",
            "speed-of-encryption": "benches/RESULTS.md",
            "sqlite-container": "store-sqlite/README.md#in-a-container",
            "sqlite-shared": "store-sqlite/README.md#in-the-applications-own-database",
            "sticky-sessions": "docs/operations/sticky-sessions.md",
            "store-failures": "docs/reference/configuration-reference.md#what-each-store-survives",
            "stored-types": "docs/reference/api.md#change-a-stored-type-during-a-deploy",
            "tenants": "docs/topics/tenants.md",
            "which-databases": "docs/reference/write-a-store.md#which-databases-can-conform",
            "write-a-store": "docs/reference/write-a-store.md",
            "`actix/testing.rs`": "examples/actix/testing.rs",
            "`change_email.rs`": "examples/accounts/change_email.rs",
            "`change_password.rs`": "examples/accounts/change_password.rs",
            "`db.rs`": "examples/accounts/db.rs",
            "`delete_account.rs`": "examples/accounts/delete_account.rs",
            "`examples/accounts`": "examples/accounts",
            "`examples/api.rs`": "examples/api.rs",
            "`examples/chat.rs`": "examples/chat.rs",
            "`examples/encrypted.rs`": "examples/encrypted.rs",
            "`examples/moving_in.rs`": "examples/moving_in.rs",
            "`examples/openid/bff.rs`": "examples/openid/bff.rs",
            "`examples/openid`": "examples/openid",
            "`examples/phone.rs`": "examples/phone.rs",
            "`examples/stream.rs`": "examples/stream.rs",
            "`examples/support.rs`": "examples/support.rs",
            "`examples/web_view.rs`": "examples/web_view.rs",
            "`guards.rs`": "examples/accounts/guards.rs",
            "`invitations.rs`": "examples/accounts/invitations.rs",
            "`leptos/app.rs`": "tests/recipes/adapters/leptos/app.rs",
            "`leptos/main.rs`": "tests/recipes/adapters/leptos/main.rs",
            "`magic_link.rs`": "examples/accounts/magic_link.rs",
            "`passwords.rs`": "examples/accounts/passwords.rs",
            "`poem/middleware.rs`": "tests/recipes/adapters/poem/middleware.rs",
            "`poem/sign_in.rs`": "tests/recipes/adapters/poem/sign_in.rs",
            "`reset.rs`": "examples/accounts/reset.rs",
            "`rocket/fairing.rs`": "tests/recipes/adapters/rocket/fairing.rs",
            "`rocket/sign_in.rs`": "tests/recipes/adapters/rocket/sign_in.rs",
            "`sign_in.rs`": "examples/accounts/sign_in.rs",
            "`sign_up.rs`": "examples/accounts/sign_up.rs",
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
    one_time_links: "../guide/one-time-links.md",
    session_expiry: "../guide/session-expiry.md",
    cookie_not_set: "../guide/cookie-not-set.md",
    signing_in: "../guide/signing-in.md",
    mfa: "../guide/mfa.md",
    testing: "../guide/testing.md",
    #[doc(alias = "configuration")]
    settings: "../guide/configuration.md",
    errors: "../guide/errors.md",
    csrf: "../guide/csrf.md",
    csrf_reference: "../guide/csrf-reference.md",
    actix_web: "../guide/actix-web.md",
    choose_a_store: "../guide/choose-a-store.md",
    tokens: "../guide/tokens.md",
    tokens_reference: "../guide/tokens-reference.md",
    #[doc(alias = "impersonation")]
    acting_as_a_user: "../guide/acting-as-a-user.md",
    identity_providers: "../guide/identity-providers.md",
    #[doc(alias = "DBSC")]
    bound_cookies: "../guide/bound-cookies.md",
    encryption: "../guide/encryption.md",
    from_tower_sessions: "../guide/from-tower-sessions.md",
    from_actix_session: "../guide/from-actix-session.md",
    bridge_differences: "../guide/bridge-differences.md",
    moving_in: "../guide/moving-in.md",
    other_frameworks: "../guide/other-frameworks.md",
    leptos: "../guide/leptos.md",
    front_ends: "../guide/front-ends.md",
}
