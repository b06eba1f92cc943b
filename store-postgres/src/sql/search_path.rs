//! The schema in which the application's own client keeps its tables.

/// Returns whether a search path, or the name of one schema, leads elsewhere than to `public`.
pub(super) fn leaves_public(path: &str) -> bool {
    // These may come before `public` without taking its place: `$user` does so by default.
    const SKIPPED: [&str; 4] = ["", "$user", "pg_catalog", "pg_temp"];

    let mut schemas = path
        .split(',')
        .map(|name| name.trim_matches([' ', '"', '\'']));
    let first = schemas.find(|name| !SKIPPED.contains(name));
    first.is_some_and(|name| !name.eq_ignore_ascii_case("public"))
}

/// Returns the search path that a connection's `options` set, such as `-c search_path=shop`.
pub(super) fn in_options(options: &str) -> Option<String> {
    // Spaces separate the settings, unless they are escaped. The last one wins.
    let options = options.replace(r"\ ", "").to_ascii_lowercase();
    options.split_whitespace().rev().find_map(|setting| {
        let (name, path) = setting.split_once('=')?;
        let name = name.trim_prefix("-c").replace('-', "_");
        (name.trim_start_matches('_') == "search_path").then(|| path.to_owned())
    })
}
