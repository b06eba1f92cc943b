//! The manual's checkout, deployed as its checklist says: two processes behind nginx. The payment
//! page is on another site. The test starts itself again, as each server.

#![cfg(unix)]

#[path = "../../../../examples/tests/checkout/orders.rs"]
mod orders;
#[path = "../../../../examples/tests/checkout/printed.rs"]
mod printed;

use std::process::Command;
use std::sync::Mutex;
use std::{env, io};

use axum::extract::Path;
use axum::response::Html;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::de::DeserializeOwned;
use session_tower::{SessionLayer, Sessions, Site};
use store_sqlite::SqliteStore;
use tempfile::TempDir;
use test_servers::{Application, eventually, free_port};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{RwLock, watch};
use tokio::time::timeout;

use self::orders::{Items, Orders};
use crate::TIMEOUT;
use crate::accounts::{example::shutdown::serve_gracefully, start_nginx};
use crate::any_tab::AnyTab;
use crate::chromium::{Chromium, Tab};
use crate::server::serve;

const TEST: &str = "checkout::a_buyer_pays_once_despite_the_back_button_and_a_deploy";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_buyer_pays_once_despite_the_back_button_and_a_deploy() {
    if env::var_os("CHECKOUT_PORT").is_some() {
        return run_server().await;
    }

    let mut shop = Shop::start().await;
    let chromium = Chromium::start().await;
    let laptop = chromium.other_device().await;
    let tab = laptop.tab(&shop.site.url("/check-out")).await;
    let other_tab = laptop.tab(&shop.site.url("/orders")).await;

    // Another tab changes the cart.
    add(&tab, 1).await;
    tab.reload().await;
    tab.reads("button", "Pay for {1}").await;
    add(&other_tab, 2).await;
    tab.submit("button").await;
    tab.says("Your cart has changed").await;

    // The order fails.
    shop.backend.is_down.send_replace(true);
    tab.submit("button").await;
    assert!(!tab.text_of("body").await.contains("bank"));
    shop.backend.is_down.send_replace(false);
    tab.open(&shop.site.url("/check-out")).await;

    // The server that is saving the order is replaced.
    tab.reads("button", "Pay for {1, 2}").await;
    shop.click_during_a_deploy(&tab).await;
    tab.says("The bank").await;

    go_back(&tab).await;
    tab.submit("button").await;
    tab.says("The bank").await;
    assert_eq!(shop.backend.orders.lock().unwrap().count(), 1);

    // The buyer comes back for another item.
    go_back(&tab).await;
    add(&tab, 3).await;
    tab.reload().await;
    tab.reads("button", "Pay for {1, 2, 3}").await;
    tab.submit("button").await;
    tab.says("The bank").await;

    // They pay while another tab adds to the cart, and never return.
    add(&other_tab, 4).await;
    tab.submit("button").await;
    tab.says("Paid: true").await;
    other_tab.open(&shop.site.url("/check-out")).await;
    other_tab.reads("button", "Pay for {4}").await;

    let payments = shop.backend.orders.lock().unwrap().payments.clone();
    assert_eq!(payments, [Items::from([1, 2, 3])]);
    chromium.close().await;
}

async fn add(tab: &Tab, item: u32) {
    let request = format!("fetch('/cart/{item}', {{ method: 'POST' }}).then(reply => reply.ok)");
    assert!(tab.holds(&request).await);
}

async fn go_back(tab: &Tab) {
    tab.press_back().await;
    tab.reads("button", "Pay for {1, 2}").await;
}

struct Shop {
    site: Site,
    backend: &'static Backend,
    backend_url: String,
    servers: Vec<(u16, Application)>,
    folder: TempDir,
    _nginx: test_servers::Balancer,
}

impl Shop {
    async fn start() -> Self {
        let backend = Box::leak(Box::default());
        let ports = [free_port(), free_port()];
        let nginx_port = free_port();
        let mut shop = Self {
            site: Site::new(&format!("https://127.0.0.1:{nginx_port}")).unwrap(),
            backend,
            backend_url: format!("http://localhost:{}", serve(backend.routes()).await),
            servers: Vec::new(),
            folder: TempDir::new().unwrap(),
            _nginx: start_nginx(nginx_port, ports),
        };

        for port in ports {
            shop.start_server(port).await;
        }
        shop
    }

    async fn start_server(&mut self, port: u16) {
        let server = Application::start(
            Command::new(env::current_exe().unwrap())
                .args([TEST, "--exact"])
                .current_dir(&self.folder)
                .env("SITE_URL", self.site.url("/"))
                .env("CHECKOUT_PORT", port.to_string())
                .env("CHECKOUT_BACKEND", &self.backend_url),
        );
        self.servers.push((port, server));
        eventually("the server listens", async || is_listening(port).await).await;
    }

    async fn click_during_a_deploy(&mut self, tab: &Tab) {
        let hold = self.backend.hold.write().await;
        let mut saving = self.backend.saving.subscribe();
        tab.click_at(tab.middle_of("button").await).await;
        timeout(TIMEOUT, saving.changed()).await.unwrap().unwrap();

        let port = *saving.borrow();
        let index = self.servers.iter().position(|server| server.0 == port);
        let (_, mut server) = self.servers.remove(index.unwrap());
        let kill = format!("kill -TERM {}", server.child.id());
        Command::new("sh").args(["-c", &kill]).status().unwrap();
        eventually("the server stops", async || !is_listening(port).await).await;

        drop(hold);
        assert!(tokio::task::block_in_place(|| server.wait()));
        self.start_server(port).await;
    }
}

async fn is_listening(port: u16) -> bool {
    TcpStream::connect(("127.0.0.1", port)).await.is_ok()
}

/// The table of orders and the bank, which the servers reach over HTTP.
#[derive(Default)]
struct Backend {
    orders: Mutex<Orders>,
    /// Orders cannot be saved.
    is_down: watch::Sender<bool>,
    /// The port of the server that has saved an order last.
    saving: watch::Sender<u16>,
    /// Keeps that server waiting.
    hold: RwLock<()>,
}

impl Backend {
    fn routes(&'static self) -> Router {
        let orders = || self.orders.lock().unwrap();
        let save = async move |Path(key): Path<String>, Json((port, items)): Json<(u16, Items)>| {
            if *self.is_down.borrow() {
                return Err("down");
            }

            self.saving.send_replace(port);
            let _released = self.hold.read().await;
            Ok(Json(orders().save(&key, &items)))
        };
        let page = async move |Path(key): Path<String>| {
            orders().create_page(&key);
            Json(())
        };
        let close = async move |Path(key): Path<String>| {
            orders().close(&key);
            Json(())
        };
        let paid = async move |Path(key): Path<String>| Json(orders().paid_items(&key));

        // It closes the order, as the shop's webhook would.
        let pay = async move |Path(key): Path<String>| {
            let has_paid = orders().pay(&key);
            orders().close(&key);
            Html(format!("Paid: {has_paid}"))
        };
        let bank = Html("The bank <form method=post><button>Pay</button></form>");

        Router::new()
            .route("/save/{key}", post(save))
            .route("/page/{key}", post(page))
            .route("/close/{key}", post(close))
            .route("/paid/{key}", post(paid))
            .route("/bank/{key}", get(bank).post(pay))
    }
}

// The servers.

async fn run_server() {
    let sessions = Sessions::new(SqliteStore::open("sessions.db").await.unwrap());
    let layer = SessionLayer::for_site(sessions, &Site::from_env().unwrap()).with_proxies(1);
    let listener = TcpListener::bind(("127.0.0.1", own_port())).await.unwrap();
    let app = printed::routes().layer(layer);
    serve_gracefully(listener, app).await.unwrap();
}

fn own_port() -> u16 {
    env::var("CHECKOUT_PORT").unwrap().parse().unwrap()
}

fn backend_url(action: &str, key: &str) -> String {
    format!("{}/{action}/{key}", env::var("CHECKOUT_BACKEND").unwrap())
}

async fn call<T: DeserializeOwned>(action: &str, key: &str, items: &Items) -> io::Result<T> {
    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    let request = client.post(backend_url(action, key));
    let reply = request.json(&(own_port(), items)).send().await.unwrap();
    reply.json().await.map_err(io::Error::other)
}

async fn save_order(key: &str, items: &Items) -> io::Result<Items> {
    call("save", key, items).await
}

async fn payment_page(key: &str) -> io::Result<String> {
    call::<()>("page", key, &Items::new()).await?;
    Ok(backend_url("bank", key))
}

async fn close_order(key: &str) -> io::Result<()> {
    call("close", key, &Items::new()).await
}

async fn paid_items(key: &str) -> io::Result<Option<Items>> {
    call("paid", key, &Items::new()).await
}
