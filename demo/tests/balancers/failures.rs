//! Servers hang and are killed.

use futures_util::future::join_all;
use serde_json::json;

use crate::front::HAPROXY;
use crate::load::Load;
use crate::over_both;
use crate::people::{PEOPLE, all_are_at_home, living_at, round, sign_in, signed_in};
use crate::site::{Site, Store, Timeouts};
use crate::support::eventually;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_that_is_killed_under_load_takes_nothing_but_its_own_sessions() {
    let over = async |store| {
        let mut site = Site::start(store).await;
        let fronts = [site.haproxy(), site.nginx()];
        let people = join_all(fronts.iter().map(|front| front.people(PEOPLE))).await;
        let at_b = people.iter().map(|people| living_at(people, "b"));
        let at_b: Vec<_> = at_b.collect();

        let loaded = site.servers[1].loads().await;
        let slow = json!({"ms": 10_000, "name": "late", "value": 1});
        let posts = at_b.iter().flatten().map(|client| {
            // It ends with an error, or with its connection.
            tokio::spawn(client.post("/api/slow", &slow).send())
        });
        let posts: Vec<_> = posts.collect();
        eventually("all posts have arrived", async || {
            site.servers[1].loads().await >= loaded + u64::try_from(posts.len()).unwrap()
        })
        .await;
        let loads: Vec<_> = people.iter().map(|people| Load::start(people)).collect();
        join_all(loads.iter().map(|load| load.goes_on(100))).await;
        site.servers[1].kill();
        join_all(loads.iter().map(|load| load.goes_on(200))).await;
        for load in loads {
            assert_eq!(load.end().await, 0, "no request to read fails");
        }
        join_all(posts).await;
        let quick = json!({"ms": 0, "name": "late", "value": 1});
        for server in [&site.servers[0], &site.servers[2]] {
            server.client().call_with("/api/slow", &quick).await;
            let posts = "http_requests_total{method=\"POST\",route=\"/api/slow\",status=\"204\"}";
            assert_eq!(server.metric(posts).await, 1, "no other was sent again");
        }
        for (people, at_b) in people.iter().zip(&at_b) {
            let lost = match store {
                Store::Memory => at_b.len(),
                Store::Cluster => 0,
            };
            assert_eq!(signed_in(&round(people).await), PEOPLE - lost);
            if store == Store::Memory {
                join_all(at_b.iter().map(sign_in)).await;
            }
            assert_eq!(living_at(people, "b").len(), 0);
        }

        site.servers[1] = site.server(1);
        site.servers[1].client().until_ok("/healthz").await;
        for (front, people) in fronts.iter().zip(&people) {
            front.serves_new_visitors_at("b", true).await;
            all_are_at_home(people).await;
            assert_eq!(living_at(people, "b").len(), 0, "they stay where they are");
        }
    };
    over_both(over).await;
}

mod timing {
    use super::*;

    #[tokio::test]
    #[ignore = "measures time: cargo xtask test --only timing"]
    async fn a_server_that_hangs_and_recovers_gets_all_its_users_back() {
        let over = async |store| {
            let site = Site::with(store, Timeouts::Documented).await;
            // For comparison, HAProxy with a cookie of its own.
            let own_cookie = HAPROXY.replace("cookie node", "cookie SRV insert indirect nocache");
            let fronts = [site.haproxy(), site.nginx(), site.haproxy_with(&own_cookie)];
            let people = join_all(fronts.iter().map(|front| front.people(PEOPLE))).await;
            let [haproxy, nginx, compared] = &people[..] else {
                unreachable!("there are three")
            };
            let at_b = [haproxy, nginx, compared].map(|people| living_at(people, "b"));

            site.servers[1].pause();
            for seen in join_all(at_b.iter().map(|people| round(people))).await {
                for seen in seen {
                    assert_ne!(seen.server, "b");
                    assert_eq!(seen.is_signed_in, store == Store::Cluster);
                }
            }
            site.servers[1].resume();
            for people in [haproxy, nginx] {
                eventually("all are signed in", async || {
                    signed_in(&round(people).await) == PEOPLE
                })
                .await;
                all_are_at_home(people).await;
            }
            let lost = match store {
                Store::Memory => at_b[2].len(),
                Store::Cluster => 0,
            };
            assert_eq!(signed_in(&round(compared).await), PEOPLE - lost);
            assert!(at_b.iter().all(|people| !people.is_empty()));
        };
        over_both(over).await;
    }
}
