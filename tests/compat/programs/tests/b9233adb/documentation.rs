fn run<T: std::process::Termination>(test: &str, main: fn() -> T) {
    if std::env::var_os("RUNS_ONE_EXAMPLE").is_some() {
        assert_eq!(main().report(), std::process::ExitCode::SUCCESS);
        return;
    }
    let (_, name) = test.split_once("::").unwrap();
    let mut program = std::process::Command::new(std::env::current_exe().unwrap());
    program.args([name, "--exact", "--nocapture"]).env("RUNS_ONE_EXAMPLE", "1");
    let output = program.output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.contains("1 passed"), "{text}{errors}");
}

mod docs_containers_md_95 {
fn main() {
use store_layers::Connecting;
use store_redis::RedisStore;

async fn start() {
let store = Connecting::start("redis", || RedisStore::connect("redis://sessions/"));
}
}
}

mod session_http_src_cookie_mod_rs_136 {
fn main() { fn _inner() -> core::result::Result<(), impl core::fmt::Debug> {
use session_http::SessionCookie;

let phone = http::Request::get("http://192.168.1.7:3000/")
    .header("user-agent", "Mozilla/5.0")
    .body(())?;
assert!(SessionCookie::default().needs_https((&phone).into()));
Ok::<(), http::Error>(())
} _inner().unwrap() }
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

mod tests_conformance_src_suite_set_up_rs_138 {
fn main() {
use session_conformance::Suite;
use store_redis::RedisStore as MyStore;
let open = |url: String| async move { MyStore::connect(&url).await };
let suite = Suite::on_server("mydb://127.0.0.1:4001", open)
    .nodes(["mydb://127.0.0.1:4002", "mydb://127.0.0.1:4003"]);
}
#[test]
fn works() { super::run(concat!(module_path!(), "::works"), main); }
}

