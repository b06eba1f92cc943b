//! A counter on Redis without a layer or a store: the least that a conditional write costs.
//!
//! The cookie is the key. A read is a `GET`, and a write is the shortest script that compares and
//! sets. A conflict is not retried: the load uses a thousand sessions in turn, and has hardly any.

use axum::Router;
use axum::extract::Request;
use axum::http::header::SET_COOKIE;
use axum::routing::get;
use redis::aio::MultiplexedConnection;
use redis::{AsyncCommands as _, cmd};

use super::minimal::cookie;
use super::{App, SiteSetup};

/// The first eight bytes of a value are its counter, which also serves as its revision.
const COMPARE_AND_SET: &str = "if redis.call('GETRANGE', KEYS[1], '0', '7') == ARGV[1] then \
                               return redis.call('SET', KEYS[1], ARGV[2], 'KEEPTTL') end";

pub(super) async fn app(setup: SiteSetup) -> App {
    let client = redis::Client::open(setup.redis).unwrap();
    let mut redis = client.get_multiplexed_async_connection().await.unwrap();
    let load = cmd("SCRIPT").arg("LOAD").arg(COMPARE_AND_SET).take();
    let script: &str = String::leak(load.query_async(&mut redis).await.unwrap());
    let entries = setup.payload.to_object().to_string();
    let value = [&1_u64.to_be_bytes(), entries.as_bytes()].concat();
    let [start, read, count] = [(); 3].map(|()| redis.clone());
    let start = move || async move {
        let key = format!("{:032x}", fastrand::u128(..));
        let () = { start }.set_ex(&key, value, 1800).await.unwrap();
        [(SET_COOKIE, format!("__Host-id={key}"))]
    };
    let routes = Router::new()
        .route("/start", get(start))
        .route("/read", get(move |request| visit(read, request, None)))
        .route("/count", get(move |it| visit(count, it, Some(script))));
    App::Router(routes)
}

/// Returns the counter, after adding one to it if there is a script.
async fn visit(mut redis: MultiplexedConnection, request: Request, script: Option<&str>) -> String {
    let headers = request.into_parts().0.headers;
    let key = cookie(&headers);
    let mut value: Vec<u8> = redis.get(key).await.unwrap();
    let before = *value.first_chunk().unwrap();
    let mut visits = u64::from_be_bytes(before);
    if let Some(script) = script {
        visits += 1;
        value[..8].copy_from_slice(&visits.to_be_bytes());
        let mut set = cmd("EVALSHA");
        set.arg(script).arg(1).arg(key).arg(&before).arg(value);
        set.exec_async(&mut redis).await.unwrap();
    }
    visits.to_string()
}
