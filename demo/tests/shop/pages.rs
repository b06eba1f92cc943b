//! The pages in a browser without scripts.

use reqwest::{Method, Response, StatusCode};
use serde_json::json;

use crate::support::{Client, HTML, Server, eventually, now_ms, set_cookies};

async fn page(client: &Client, path: &str) -> String {
    let response = client.fetch(path).await;
    assert_eq!(response.status(), StatusCode::OK, "{path}");
    assert_eq!(response.headers()["content-type"], HTML);
    response.text().await.unwrap()
}

/// Sends a form and follows the redirect.
async fn send(client: &Client, path: &str, body: &str) -> String {
    let response = client.submit(path, body).await;
    page(client, &location(&response)).await
}

fn location(response: &Response) -> String {
    assert_eq!(response.status(), StatusCode::SEE_OTHER);
    let location = response.headers()["location"].to_str().unwrap();
    assert!(
        location.starts_with('/') && !location.starts_with("//"),
        "{location}"
    );
    location.to_owned()
}

#[tokio::test]
async fn a_visitor_shops_signs_in_orders_and_signs_out() {
    let server = Server::lab();
    let client = server.client();
    let shop = page(&client, "/").await;
    assert!(shop.contains("Nothing is stored about you"));
    assert!(shop.contains("none: nothing is stored, and there is no cookie"));

    let shop = send(&client, "/cart", "action=add&tea=assam").await;
    assert!(shop.contains("€ 5.40</strong>"));
    assert!(shop.contains("<strong id=\"visits\">1</strong>"));
    let shop = page(&client, "/").await;
    assert!(shop.contains("<strong id=\"visits\">2</strong>"));

    send(&client, "/cart", "action=add&tea=sencha").await;
    let shop = send(&client, "/cart", "action=add&tea=assam").await;
    assert!(shop.contains("€ 18.40</strong>"));
    send(&client, "/cart", "action=remove&tea=sencha").await;
    assert_eq!(client.cart().await, json!({"assam": 2}));

    let form = page(&client, "/sign-in").await;
    for text in ["alice", "wonderland", "bob", "builder"] {
        assert!(form.contains(&format!("<code>{text}</code>")), "{text}");
    }
    let wrong = client
        .submit("/sign-in", "user=alice&password=mushroom")
        .await;
    assert_eq!(wrong.status(), StatusCode::UNAUTHORIZED);
    let wrong = wrong.text().await.unwrap();
    assert!(wrong.contains("role=\"alert\"") && wrong.contains("value=\"alice\""));
    assert!(!wrong.contains("mushroom"));

    let devices = send(
        &client,
        "/sign-in",
        "user=alice&password=wonderland&return_to=/devices",
    )
    .await;
    assert!(devices.contains("<strong id=\"who\">alice</strong>"));
    assert!(devices.contains("this device"));
    assert_eq!(client.cart().await, json!({"assam": 2}));

    let shop = send(&client, "/check-out", "").await;
    assert!(shop.contains("Thank you!") && shop.contains("Your cart is empty.</p>"));
    let shop = send(&client, "/sign-out", "").await;
    assert!(shop.contains("You are signed out") && !shop.contains("alice"));
    assert_eq!(client.cookie(), None);
}

#[tokio::test]
async fn remember_me_is_thirty_days_without_an_idle_timeout() {
    let server = Server::lab();
    let client = server.client();
    let body = "user=alice&password=wonderland&remember=yes";
    let shop = send(&client, "/sign-in", body).await;
    assert!(shop.contains("none (“Remember me”)"));
    let session = client.session().await;
    assert_eq!(session["expires_at"], session["deadline"]);
}

#[tokio::test]
async fn private_pages_require_a_sign_in_and_are_not_cached() {
    let server = Server::lab();
    let client = server.client();
    let response = client.fetch("/devices").await;
    assert_eq!(
        location(&response),
        "/sign-in?return_to=/devices&notice=sign-in-first"
    );
    for path in [
        "/sign-out-others",
        "/sign-out-everywhere",
        "/devices/x/sign-out",
        "/check-out",
    ] {
        let response = client.submit(path, "").await;
        assert!(
            location(&response).ends_with("&notice=sign-in-first"),
            "{path}"
        );
    }
    client.sign_in("alice").await;
    for path in ["/", "/devices", "/sign-in"] {
        let response = client.fetch(path).await;
        assert_eq!(response.headers()["cache-control"], "no-store", "{path}");
    }
}

#[tokio::test]
async fn devices_are_signed_out_by_their_buttons() {
    let server = Server::lab();
    let clients: Vec<_> = (0..4).map(|_| server.client()).collect();
    for client in &clients {
        client.sign_in("alice").await;
    }
    let [first, second, third, fourth] = &clients[..] else {
        unreachable!()
    };
    let second_id = second.id().await.unwrap();
    assert!(page(first, "/devices").await.contains(&second_id));
    let path = format!("/devices/{second_id}/sign-out");
    let devices = send(first, &path, "").await;
    assert!(devices.contains("That device is signed out.") && !devices.contains(&second_id));
    assert!(
        send(first, &path, "")
            .await
            .contains("was signed out already")
    );
    assert_eq!(second.id().await, None);

    let devices = send(first, "/sign-out-others", "").await;
    assert!(devices.contains("All your other devices are signed out."));
    assert_eq!((third.id().await, fourth.id().await), (None, None));

    let own = format!("/devices/{}/sign-out", first.id().await.unwrap());
    assert!(send(first, &own, "").await.contains("You are signed out"));
    first.sign_in("alice").await;
    assert!(
        send(first, "/sign-out-everywhere", "")
            .await
            .contains("signed out everywhere")
    );
    assert_eq!(first.id().await, None);
}

#[tokio::test]
async fn each_device_is_recognised_in_the_list() {
    let server = Server::lab();
    let client = server.client();
    let sign_in = client.submit("/tokens", "do=sign-in").await;
    assert_eq!(sign_in.status(), StatusCode::OK);
    let sign_in = client.submit("/provider", "do=sign-in").await;
    assert_eq!(sign_in.status(), StatusCode::OK);
    let devices = page(&client, "/devices").await;
    assert_eq!(devices.matches(">phone</span>").count(), 1, "{devices}");
    assert_eq!(devices.matches("from 127.0.0.1,").count(), 2, "{devices}");
    assert_eq!(
        devices.matches("on iPhone</strong>").count(),
        1,
        "{devices}"
    );

    // This device comes first, whether the others are older or newer.
    client.submit("/tokens", "do=sign-in").await;
    let devices = page(&client, "/devices").await;
    assert!(
        devices.find(">this device<") < devices.find(">phone<"),
        "{devices}"
    );
}

#[tokio::test]
async fn a_notice_is_not_listed_among_the_entries() {
    let server = Server::lab();
    let client = server.client();
    let request = client.form("/sign-in", "user=alice&password=wonderland");
    request.header("accept", "text/html").send().await.unwrap();
    assert!(
        client.session().await["entries"]
            .to_string()
            .contains("flashes:")
    );

    let devices = page(&client, "/devices").await;
    assert!(!devices.contains("flashes:"), "{devices}");
}

#[tokio::test]
async fn a_user_who_was_signed_out_elsewhere_sees_a_notice() {
    let server = Server::lab();
    let [laptop, phone] = [(); 2].map(|()| server.client());
    laptop.sign_in("alice").await;
    phone.sign_in("alice").await;
    send(&phone, "/sign-out-others", "").await;
    for response in [
        laptop.fetch("/devices").await,
        laptop.submit("/check-out", "").await,
    ] {
        let form = page(&laptop, &location(&response)).await;
        assert!(form.contains("was ended on another device"), "{form}");
    }
    let shop = page(&laptop, "/").await;
    assert!(shop.contains("was ended on another device"), "{shop}");
}

#[tokio::test]
async fn user_input_is_escaped() {
    let server = Server::lab();
    let client = server.client();
    let evil = "<script>alert(1)</script>\"'&";
    client
        .write("%3Cimg%20src=x%20onerror=alert(1)%3E", &json!(evil))
        .await;
    client
        .post(
            "/api/sign-in",
            &json!({"user": "alice", "password": "wonderland"}),
        )
        .header("user-agent", "<b>Firefox/1</b><script>")
        .send()
        .await
        .unwrap();
    for path in ["/", "/devices"] {
        let page = page(&client, path).await;
        assert!(
            !page.contains("<img src=x") && !page.contains("<script>"),
            "{page}"
        );
        assert!(page.contains("&lt;img src=x onerror=alert(1)&gt;"));
    }
    for query in [
        "notice=%3Cscript%3E",
        "return_to=//evil.example",
        "return_to=%FF",
        "notice=signed-in&notice=x",
    ] {
        let page = page(&client, &format!("/sign-in?{query}")).await;
        assert!(!page.contains("<script>") && !page.contains("evil"));
    }
    let body = "user=alice&password=wonderland&return_to=//evil.example";
    let response = client.submit("/sign-in", body).await;
    assert_eq!(location(&response), "/");
}

#[tokio::test]
async fn entries_that_no_longer_decode_break_no_page() {
    let server = Server::lab();
    let client = server.client();
    client.write("visits", &json!("often")).await;
    client.write("cart", &json!([1, 2, 3])).await;
    assert!(
        page(&client, "/")
            .await
            .contains("Your cart is empty. Anything")
    );
    let shop = send(&client, "/cart", "action=add&tea=assam").await;
    assert!(shop.contains("€ 5.40</strong>"));
    assert_eq!(client.cart().await, json!({"assam": 1}));
}

#[tokio::test]
async fn responses_have_security_headers() {
    let server = Server::lab();
    let client = server.client();
    for path in [
        "/",
        "/sign-in",
        "/nowhere",
        "/api/session",
        "/assets/live.js",
        "/healthz",
    ] {
        let response = client.fetch(path).await;
        let headers = response.headers();
        let policy = headers["content-security-policy"].to_str().unwrap();
        assert!(policy.starts_with("default-src 'none'; script-src 'self'"));
        assert!(!policy.contains("unsafe"));
        assert!(policy.contains("frame-ancestors 'none'"));
        assert_eq!(headers["x-content-type-options"], "nosniff");
        let text = response.text().await.unwrap();
        // The pages use no resources of other hosts and no inline code, which the content security
        // policy would block.
        assert!(
            !text.contains(" style=") && !text.contains(" onclick="),
            "{path}"
        );
        assert!(
            !text.contains("<style") && !text.contains("src=\"http"),
            "{path}"
        );
    }
}

#[tokio::test]
async fn a_store_failure_shows_an_error_page() {
    let server = Server::lab();
    let client = server.signed_in("alice").await;
    let fault = json!({"kind": "unavailable", "ms": 60_000});
    client.call_with("/api/lab/store-fault", &fault).await;
    for response in [
        client.fetch("/").await,
        client.fetch("/devices").await,
        client.submit("/cart", "action=add&tea=assam").await,
    ] {
        assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
        assert_eq!(set_cookies(&response), [""; 0]);
        assert_eq!(response.headers()["content-type"], HTML);
        let text = response.text().await.unwrap();
        assert!(text.contains("<h1>Sessions are unreachable</h1>"), "{text}");
    }
    // The user is signed out in this browser, and the page claims no more than that.
    let shop = send(&client, "/sign-out", "").await;
    assert!(shop.contains("This browser is signed out. The server could not"));
    assert_eq!(client.cookie(), None);
}

#[tokio::test]
async fn a_user_whose_session_has_just_ended_sees_the_shop_anonymously() {
    let server = Server::lab();
    let client = server.signed_in("alice").await;
    let late = client.copy();
    send(&client, "/sign-out", "").await;
    let shop = page(&late, "/").await;
    assert!(shop.contains("Nothing is stored about you") && !shop.contains("alice"));
    // The client can go on as a visitor.
    let shop = send(&late, "/cart", "action=add&tea=assam").await;
    assert!(shop.contains("€ 5.40</strong>") && !shop.contains("alice"));
    assert_eq!(client.id().await, None);
}

/// SECURITY 39.
#[tokio::test]
async fn checking_out_asks_for_a_recent_sign_in() {
    for (recent, next_page, cart) in [
        ("1h", "/", json!({})),
        (
            "1ms",
            "/sign-in?return_to=/?check-out&again=true",
            json!({"assam": 1}),
        ),
    ] {
        let server = Server::start(&["--insecure-cookies", "--fresh-sign-in", recent]);
        let client = server.client();
        send(&client, "/cart", "action=add&tea=assam").await;
        let check_out = async || location(&client.submit("/check-out", "").await);
        assert!(check_out().await.contains("sign-in-first"));
        let signed_in_at = client.sign_in("alice").await["authenticated_at"]
            .as_u64()
            .unwrap();
        eventually("time passes", async || now_ms() > signed_in_at + 1).await;
        assert_eq!(check_out().await, next_page);
        page(&client, "/").await;
        assert_eq!(client.cart().await, cart);
    }
}

#[tokio::test]
async fn a_cart_that_another_tab_has_changed_is_not_ordered() {
    let server = Server::start(&["--insecure-cookies"]);
    let client = server.client();
    client.sign_in("alice").await;

    for path in ["/check-out", "/confirm"] {
        let shop = send(&client, "/cart", "action=add&tea=assam").await;
        assert!(shop.contains(r#"name="reviewed" value="assam:1""#));
        send(&client, "/cart", "action=add&tea=sencha").await;

        let form = "password=wonderland&next=check-out&reviewed=assam:1";
        assert!(send(&client, path, form).await.contains("cart has changed"));
        let form = format!("{form},sencha:1");
        assert!(send(&client, path, &form).await.contains("Thank you"));
    }
}

#[tokio::test]
async fn confirming_the_password_places_the_order_and_keeps_the_session() {
    let server = Server::start(&["--insecure-cookies", "--fresh-sign-in", "1ms"]);
    let client = server.client();
    send(&client, "/cart", "action=add&tea=assam").await;
    let credentials = "user=alice&password=wonderland&remember=yes";
    send(&client, "/sign-in", credentials).await;
    let (before, cookie) = (client.devices().await, client.cookie());
    let signed_in_by = now_ms();
    eventually("time passes", async || now_ms() > signed_in_by + 1).await;

    let form = send(&client, "/check-out", "").await;
    assert!(form.contains("Confirm and pay € 5.40"), "{form}");
    assert!(form.contains(r#"name="next" value="check-out""#));
    assert!(form.contains(r#"name="reviewed" value="assam:1""#));
    assert!(!form.contains(r#"name="user""#) && !form.contains(r#"name="remember""#));

    // No order is placed by a GET, by another user's password, or from another site.
    let right = "password=wonderland&next=check-out";
    let link = client.get(&format!("/confirm?{right}"));
    page(&client, &location(&link.send().await.unwrap())).await;
    let wrong = client
        .form("/confirm", "password=builder&next=check-out")
        .send()
        .await
        .unwrap();
    assert_eq!(wrong.status(), StatusCode::UNAUTHORIZED);
    let wrong = wrong.text().await.unwrap();
    assert!(wrong.contains("role=\"alert\"") && wrong.contains("Confirm and pay"));
    let foreign = client
        .request(Method::POST, "/confirm")
        .header("content-type", "application/x-www-form-urlencoded")
        .header("sec-fetch-site", "cross-site")
        .body(right)
        .send()
        .await
        .unwrap();
    assert_eq!(foreign.status(), StatusCode::FORBIDDEN);
    assert_eq!(client.cart().await, json!({"assam": 1}));

    let confirmed = client.submit("/confirm", right).await;
    assert_eq!(location(&confirmed), "/");
    assert!(
        page(&client, "/")
            .await
            .contains("Your order is on its way")
    );
    assert_eq!(client.cart().await, json!({}));
    assert_ne!(client.cookie(), cookie);
    let set_cookie = set_cookies(&confirmed).concat();
    let (_, max_age) = set_cookie.split_once("Max-Age=").expect("remembered");
    let max_age: u64 = max_age.split(';').next().unwrap().parse().unwrap();
    assert!(max_age > 29 * 86_400, "{max_age}");
    let after = client.devices().await;
    assert_eq!(after.len(), 1);
    for field in ["id", "created_at", "expires_at", "labels"] {
        assert_eq!(after[0][field], before[0][field], "{field}");
    }
}

#[tokio::test]
async fn a_confirmation_for_another_page_places_no_order() {
    let server = Server::lab();
    let client = server.client();
    send(&client, "/cart", "action=add&tea=assam").await;
    let body = "password=wonderland&next=devices";
    let anonymous = client.submit("/confirm", body).await;
    assert!(location(&anonymous).ends_with("&notice=sign-in-first"));
    client.sign_in("alice").await;
    let confirmed = client.submit("/confirm", body).await;
    assert_eq!(location(&confirmed), "/devices");
    assert!(
        page(&client, "/devices")
            .await
            .contains("Your password is confirmed")
    );
    assert_eq!(client.cart().await, json!({"assam": 1}));
}

#[tokio::test]
async fn a_browser_returns_to_its_page_and_sees_a_flash_message_once() {
    let server = Server::lab();
    let client = server.client();
    let navigate =
        async |request: reqwest::RequestBuilder| location(&request.send().await.unwrap());

    let sign_in = navigate(client.get("/devices")).await;
    assert!(sign_in.starts_with("/sign-in?return_to=/devices"));
    let form = page(&client, &sign_in).await;
    assert!(form.contains(r#"name="return_to" value="/devices""#));

    for (return_to, expected) in [("/devices", "/devices"), ("//other.example", "/")] {
        let body = format!("user=alice&password=wonderland&return_to={return_to}");
        assert_eq!(navigate(client.form("/sign-in", &body)).await, expected);

        let message = r#"role="status">You are signed in"#;
        assert!(page(&client, expected).await.contains(message));
        assert!(!page(&client, expected).await.contains(message));
    }

    navigate(client.form("/sign-out", "")).await;
    assert_eq!(client.cookie(), None);
}

/// SECURITY 45: requests that another site makes a browser send are refused, in any form.
#[tokio::test]
async fn requests_of_other_sites_are_refused() {
    let server = Server::lab();
    let client = server.signed_in("alice").await;
    let own = server.base.clone();
    let foreign: [&[(&str, &str)]; 6] = [
        &[("sec-fetch-site", "cross-site")],
        &[("sec-fetch-site", "same-site")],
        &[("sec-fetch-site", "cross-site"), ("origin", &own)],
        &[("origin", "https://evil.example")],
        &[("origin", "null")],
        &[],
    ];
    for headers in foreign {
        for (path, body) in [
            ("/sign-in", "user=bob&password=builder"),
            ("/sign-out", ""),
            ("/cart", "action=add&tea=assam"),
            ("/sign-out-everywhere", ""),
        ] {
            let mut request = client
                .request(Method::POST, path)
                .header("content-type", "application/x-www-form-urlencoded")
                .body(body);
            for (name, value) in headers {
                request = request.header(*name, *value);
            }
            let response = request.send().await.unwrap();
            assert_eq!(
                response.status(),
                StatusCode::FORBIDDEN,
                "{path} {headers:?}"
            );
            assert_eq!(set_cookies(&response), [""; 0]);
        }
        if headers.is_empty() {
            // API clients that send JSON are accepted, because no browser sends JSON to another
            // site without asking first.
            continue;
        }
        let mut request = client.post("/api/sign-out", &json!({}));
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        assert_eq!(
            request.send().await.unwrap().status(),
            StatusCode::FORBIDDEN
        );
    }
    assert_eq!(client.subject().await.as_deref(), Some("alice"));
    let response = client
        .request(Method::POST, "/sign-out")
        .header("origin", &own)
        .send()
        .await
        .unwrap();
    assert_eq!(response.status(), StatusCode::SEE_OTHER);
}
