//! Compiles and runs the code blocks of `docs/` and of all READMEs.

#[cfg(test)]
mod api_page;

#[cfg(test)]
use test_servers::{code_block, code_blocks};

macro_rules! pages {
    ($($name:ident: $file:literal),* $(,)?) => {
        $(#[cfg(doctest)]
        #[doc = include_str!($file)]
        struct $name;)*
    };
}

pages! {
    Readme: "../../README.md",
    Tutorial: "../../docs/guide/tutorial.md",
    WithoutAFramework: "../../docs/frameworks/without-a-framework.md",
    GoLive: "../../docs/guide/go-live.md",
    SessionData: "../../docs/guide/session-data.md",
    ProtectedRoutes: "../../docs/guide/protected-routes.md",
    OneTimeLinks: "../../docs/topics/one-time-links.md",
    SigningOut: "../../docs/guide/signing-out.md",
    SessionExpiry: "../../docs/topics/session-expiry.md",
    ChooseAStore: "../../docs/guide/choose-a-store.md",
    Containers: "../../docs/operations/containers.md",
    SigningIn: "../../docs/guide/signing-in.md",
    Configuration: "../../docs/guide/configuration.md",
    ConfigurationReference: "../../docs/reference/configuration-reference.md",
    Api: "../../docs/reference/api.md",
    Errors: "../../docs/guide/errors.md",
    Csrf: "../../docs/guide/csrf.md",
    ActixWeb: "../../docs/frameworks/actix-web.md",
    Mfa: "../../docs/topics/mfa.md",
    Testing: "../../docs/guide/testing.md",
    Tokens: "../../docs/topics/tokens.md",
    ActingAsAUser: "../../docs/topics/acting-as-a-user.md",
    IdentityProviders: "../../docs/topics/identity-providers.md",
    Encryption: "../../docs/topics/encryption.md",
    FromTowerSessions: "../../docs/migration/from-tower-sessions.md",
    MoveToAnotherStore: "../../docs/migration/move-to-another-store.md",
    MovingIn: "../../docs/migration/moving-in.md",
    BoundCookies: "../../docs/topics/bound-cookies.md",
    HostedServices: "../../docs/operations/hosted-services.md",
    Scale: "../../docs/operations/scale.md",
    SessionsCommand: "../../docs/operations/sessions-command.md",
    StickySessions: "../../docs/operations/sticky-sessions.md",
    SessionTower: "../../session-tower/README.md",
    SessionActix: "../../session-actix/README.md",
    SessionCore: "../../session-core/README.md",
    SessionToken: "../../session-token/README.md",
    StoreMemory: "../../store-memory/README.md",
    StoreSqlite: "../../store-sqlite/README.md",
    StoreRedis: "../../store-redis/README.md",
    StoreMysql: "../../store-mysql/README.md",
    StorePostgres: "../../store-postgres/README.md",
    StoreCluster: "../../store-cluster/README.md",
    StoreLayers: "../../store-layers/README.md",
    StoreUrl: "../../store-url/README.md",
    SessionAdmin: "../../session-admin/README.md",
}

/// A sign-in can compile and still be wrong, so the README shows code that `main.rs` runs.
#[test]
fn the_readme_shows_the_sign_in_that_is_tested() {
    let block = code_block(include_str!("../../README.md"), "rs");
    assert!(block.contains("sign_in_as"));

    for item in block.split("\n\n") {
        let is_tested = include_str!("readme.rs").contains(item);
        assert!(is_tested, "not as in readme.rs:\n{item}");
    }
}

#[test]
fn the_page_on_tower_sessions_shows_the_sign_in_that_is_tested() {
    let page = include_str!("../../docs/migration/from-tower-sessions.md");
    let mut blocks = code_blocks(page, "rust");
    let block = blocks.find(|block| block.contains("sign_in_as")).unwrap();

    let shown = block
        .lines()
        .skip_while(|line| line.starts_with("use ") && line.ends_with(';'))
        .take_while(|line| !line.starts_with("// Stand-ins"));
    let shown: String = shown.map(str::trim).collect();

    let program = include_str!("../ported/sqlite.rs");
    let program: String = program.lines().map(str::trim).collect();
    assert!(program.contains(&shown), "not as in the example:\n{block}");
}

/// These pages are no doctests. They show files, or parts of files, that other tests run.
#[test]
fn the_pages_show_the_files_that_are_tested() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let read = |path: String| std::fs::read_to_string(folder.join(path)).unwrap();
    let unindented = |code: &str| code.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    let first_block =
        |page: &str, label| code_block(&read(format!("../docs/{page}.md")), label).to_owned();

    let tutorial = first_block("guide/tutorial", "rust,no_run");
    assert_eq!(tutorial, read("tutorial/main.rs".into()));

    // The checklist's `main` is the tutorial's, except where it hands over to `live.rs`.
    let live = first_block("guide/go-live", "rs");
    let is_new = |line: &&str| !tutorial.lines().any(|known| known == *line);
    let new_lines: Vec<_> = live.lines().filter(is_new).map(str::trim).collect();
    let serve = "live::serve(routes(db.clone()), Site::from_env()?, db).await";
    assert_eq!(new_lines, ["mod live;", serve]);

    for (page, package) in [
        ("migration/from-tower-sessions", "session-tower"),
        ("migration/from-actix-session", "session-actix"),
    ] {
        let program = read(format!("../{package}/tests/bridge/guide.rs"));
        assert_eq!(first_block(page, "rs"), program, "docs/{page}.md");
    }

    let chat = unindented(&read("chat.rs".into()));
    for label in ["rust", "js"] {
        let shown = unindented(&first_block("topics/websockets", label));
        assert!(chat.contains(&shown), "not as in chat.rs:\n{shown}");
    }
}

/// Each of these programs can be copied alone, so each has its own copy.
#[test]
fn the_guide_and_the_examples_have_the_graceful_shutdown_that_is_tested() {
    let (_, tested) = include_str!("../accounts/shutdown.rs")
        .split_once("pub ")
        .unwrap();
    for program in [
        include_str!("../../docs/guide/go-live.md"),
        include_str!("../chat.rs"),
        include_str!("../openid/shutdown.rs"),
        include_str!("../passkeys/shutdown.rs"),
        include_str!("../stream.rs"),
        include_str!("../tenants.rs"),
    ] {
        assert!(program.contains(tested), "{program}");
    }
}

/// With the feature `env-filter` and without `RUST_LOG`, `fmt::init()` would log only errors.
#[test]
fn the_programs_of_the_guide_log_warnings_whatever_the_features() {
    for page in [
        include_str!("../../README.md"),
        include_str!("../../docs/guide/tutorial.md"),
        include_str!("../../docs/guide/go-live.md"),
        include_str!("../../docs/frameworks/actix-web.md"),
    ] {
        assert!(page.contains("tracing_subscriber::fmt().init();"));
    }
}

#[test]
fn the_page_on_outages_shows_the_limit_that_is_tested() {
    let page = include_str!("../../docs/operations/outages.md");
    assert!(include_str!("overload.rs").contains(code_block(page, "rust")));
}

#[test]
fn the_page_on_tenants_shows_the_code_that_is_tested() {
    let unindented = |code: &str| code.lines().map(str::trim).collect::<String>();
    let files = [
        include_str!("../tenants.rs"),
        include_str!("tenancy.rs"),
        include_str!("user_loads/tenants.rs"),
    ];
    let tested = unindented(&files.concat());

    let page = include_str!("../../docs/topics/tenants.md");
    assert_ne!(code_blocks(page, "rust").count(), 0);
    for shown in code_blocks(page, "rust") {
        assert!(tested.contains(&unindented(shown)), "not tested:\n{shown}");
    }
}
