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
    OneTimeLinks: "../docs/one-time-links.md",
    SigningOut: "../docs/signing-out.md",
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

/// The account pages are no doctests. They show whole files, which `tests.rs` and a browser run.
#[test]
fn the_account_pages_show_the_files_that_are_tested() {
    let pages = [
        ("tutorial", "../tutorial/main"),
        ("accounts", "guards"),
        ("account-files", "main db app mail pages"),
        ("passwords", "passwords sign_in"),
        ("rate-limits", "attempts"),
        ("sign-up", "sign_up"),
        ("magic-links", "magic_link"),
        ("password-reset", "reset"),
        ("change-password", "change_password"),
        ("change-email", "change_email"),
        ("invitations", "invitations"),
        ("delete-account", "delete_account"),
    ];
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let read = |path: String| std::fs::read_to_string(folder.join(path)).unwrap();

    for (page, files) in pages {
        let text = read(format!("../docs/{page}.md"));
        let blocks: Vec<_> = text.split("```rust").skip(1).collect();
        assert_eq!(blocks.len(), files.split(' ').count(), "docs/{page}.md");

        for (block, file) in blocks.iter().zip(files.split(' ')) {
            let shown = block.lines().skip(1).take_while(|line| *line != "```");
            let code = read(format!("accounts/{file}.rs"));
            assert!(shown.eq(code.lines()), "copy {file}.rs into docs/{page}.md");
        }
    }
}

/// A link can outlive every session, and stops working when its key is removed.
#[test]
fn the_rotation_of_a_key_waits_for_links() {
    let page = include_str!("../docs/rotate-keys.md");
    for heading in [
        "## Enable encryption",
        "## The encryption key",
        "## The cookie key",
    ] {
        let (_, section) = page.split_once(heading).unwrap();
        let wait = section.lines().find(|line| line.contains("Before step 3"));
        assert!(wait.unwrap().contains("links"), "{heading}");
    }
}
