//! Compiles and runs the code blocks of `docs/` and of all READMEs.

macro_rules! pages {
    ($($name:ident: $file:literal),* $(,)?) => {
        $(#[cfg(doctest)]
        #[doc = include_str!($file)]
        struct $name;)*
    };
}

pages! {
    Readme: "../README.md",
    Tutorial: "../docs/tutorial.md",
    GoLive: "../docs/go-live.md",
    SessionData: "../docs/session-data.md",
    ProtectedRoutes: "../docs/protected-routes.md",
    PasswordReset: "../docs/password-reset.md",
    ChangePassword: "../docs/change-password.md",
    ChangeEmail: "../docs/change-email.md",
    SessionExpiry: "../docs/session-expiry.md",
    ChooseAStore: "../docs/choose-a-store.md",
    Containers: "../docs/containers.md",
    SigningIn: "../docs/signing-in.md",
    Configuration: "../docs/configuration.md",
    Errors: "../docs/errors.md",
    Csrf: "../docs/csrf.md",
    ActixWeb: "../docs/actix-web.md",
    Mfa: "../docs/mfa.md",
    Testing: "../docs/testing.md",
    Tokens: "../docs/tokens.md",
    ActingAsAUser: "../docs/acting-as-a-user.md",
    WebViews: "../docs/web-views.md",
    IdentityProviders: "../docs/identity-providers.md",
    Encryption: "../docs/encryption.md",
    FromTowerSessions: "../docs/from-tower-sessions.md",
    MoveToAnotherStore: "../docs/move-to-another-store.md",
    MovingIn: "../docs/moving-in.md",
    BoundCookies: "../docs/bound-cookies.md",
    ProviderTokens: "../docs/provider-tokens.md",
    HostedServices: "../docs/hosted-services.md",
    Scale: "../docs/scale.md",
    SessionsCommand: "../docs/sessions-command.md",
    StickySessions: "../docs/sticky-sessions.md",
    SessionTower: "../session-tower/README.md",
    SessionActix: "../session-actix/README.md",
    SessionCore: "../session-core/README.md",
    SessionToken: "../session-token/README.md",
    StoreMemory: "../store-memory/README.md",
    StoreSqlite: "../store-sqlite/README.md",
    StoreRedis: "../store-redis/README.md",
    StoreMysql: "../store-mysql/README.md",
    StorePostgres: "../store-postgres/README.md",
    StoreCluster: "../store-cluster/README.md",
    StoreLayers: "../store-layers/README.md",
    StoreUrl: "../store-url/README.md",
    SessionAdmin: "../session-admin/README.md",
}

/// A sign-in can compile and still be wrong, so these pages show code that `tests.rs` runs.
#[test]
fn the_pages_show_the_sign_ins_that_are_tested() {
    let readme = include_str!("../README.md");
    let migration = include_str!("../docs/from-tower-sessions.md");
    for (page, program) in [
        (readme, include_str!("readme.rs")),
        (migration, include_str!("ported/sqlite.rs")),
    ] {
        let mut blocks = page.split("```rust\n").skip(1);
        let block = blocks.find(|block| block.contains("sign_in_as"));
        let (block, _) = block.unwrap().split_once("```").unwrap();
        let shown = block.lines().filter(|line| !line.starts_with("# "));
        let shown: String = shown.map(str::trim).collect();
        let program: String = program.lines().map(str::trim).collect();
        assert!(program.contains(&shown), "not as in the example:\n{block}");
    }
}
