//! The example behind the nginx file of "Before you go live", 100 ms from the browser.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use session_conformance::{Proxy, Traffic};
use session_tower::{Sessions, Site};
use store_memory::MemoryStore;
use tempfile::TempDir;
use test_servers::{Authority, Balancer, code_block, free_port};
use tokio::sync::{RwLock, mpsc, watch};
use tokio::time::{sleep, timeout};

use super::example::app::App;
use super::example::db::Db;
use super::example::mail::Mail;
use super::example::passwords::Policy;
use super::example::router;
use crate::TIMEOUT;
use crate::any_tab::AnyTab;
use crate::chromium::Tab;
use crate::server::serve;

const CHECKLIST: &str = include_str!("../../../../../docs/guide/go-live.md");
const ONE_WAY: Duration = Duration::from_millis(50);
const BETWEEN_CLICKS: Duration = Duration::from_millis(150);

pub(super) struct Deployment {
    pub(super) site: Site,
    pub(super) inbox: mpsc::UnboundedReceiver<Mail>,
    forms: Arc<Forms>,
    _running: (Proxy, Balancer, TempDir),
}

/// The forms that reach the application.
#[derive(Default)]
struct Forms {
    arrived: watch::Sender<usize>,
    answered: watch::Sender<usize>,
    /// Holds their responses, so that even on a busy machine both clicks hit the same page.
    hold: RwLock<()>,
}

impl Deployment {
    pub(super) async fn start() -> Self {
        let nginx_port = free_port();
        let distance = Proxy::start(nginx_port).await;
        distance.set(Traffic::Delayed(ONE_WAY));
        let site = Site::new(&format!("https://127.0.0.1:{}", distance.port())).unwrap();

        let folder = TempDir::new().unwrap();
        let file = folder.path().join("accounts.db");
        let db = Db::sqlite(file.to_str().unwrap()).await.unwrap();
        let sessions = Sessions::builder(MemoryStore::new()).users(db.clone());
        let (outbox, inbox) = mpsc::unbounded_channel();
        let app = App {
            site: site.clone(),
            proxies: 1,
            mailer: Box::new(move |mail| outbox.send(mail).unwrap()),
            policy: Policy::new(""),
            db,
        };

        let forms = Arc::<Forms>::default();
        let watched = from_fn_with_state(Arc::clone(&forms), watch_forms);
        let app_port = serve(router(sessions.build(), app).layer(watched)).await;

        Self {
            site,
            inbox,
            forms,
            _running: (distance, start_nginx(nginx_port, [app_port; 2]), folder),
        }
    }

    /// Double-clicks a button, and checks that its form is sent once.
    pub(super) async fn double_click(&self, tab: &Tab, button: &str) {
        let before = *self.forms.arrived.borrow();
        tab.shows("window.isLeft = true").await;
        let point = tab.middle_of(button).await;

        let hold = self.forms.hold.write().await;
        tab.click_at(point).await;
        tokio::join!(
            reaches(&self.forms.arrived, before + 1),
            sleep(BETWEEN_CLICKS)
        );
        tab.click_at(point).await;
        drop(hold);

        tab.shows("!window.isLeft && document.readyState === 'complete'")
            .await;
        let page = tab.text("document.body.innerText").await;
        assert_eq!(*self.forms.arrived.borrow(), before + 1, "{page}");
    }

    /// Without scripts: sends a form again while its first response is on the way.
    pub(super) async fn send_twice(&self, tab: &Tab) {
        let before = *self.forms.answered.borrow();
        let point = tab.middle_of("button").await;

        let _hold = self.forms.hold.write().await;
        for clicks in [1, 2] {
            tab.click_at(point).await;
            reaches(&self.forms.answered, before + clicks).await;
        }
    }

    /// Returns the first link of the next mail, if it has one.
    pub(super) async fn mail(&mut self, to: &str, subject: &str) -> String {
        let mail = timeout(TIMEOUT, self.inbox.recv()).await.unwrap().unwrap();
        assert_eq!([mail.to.as_str(), mail.subject], [to, subject]);

        let mut words = mail.text.split_whitespace();
        let link = words.find(|word| word.starts_with("https://"));
        link.unwrap_or_default().to_owned()
    }
}

pub(crate) fn start_nginx(port: u16, app_ports: [u16; 2]) -> Balancer {
    let address = format!("127.0.0.1:{port}");
    let [one, other] = app_ports.map(|port| format!("127.0.0.1:{port}"));
    let (chain, key) = Authority::new().issue("127.0.0.1");

    let file = code_block(CHECKLIST, "nginx")
        .replace("10.0.0.1:3000", &one)
        .replace("10.0.0.2:3000", &other)
        .replace("listen 80", &format!("listen 127.0.0.1:{}", free_port()))
        .replace("listen 443", &format!("listen {address}"))
        .replace("/etc/ssl/app/fullchain.pem", &format!("'data:{chain}'"))
        .replace("/etc/ssl/app/privkey.pem", &format!("'data:{key}'"))
        .replace("/var/log/nginx/", "");
    Balancer::nginx(&address, &file)
}

async fn watch_forms(forms: State<Arc<Forms>>, request: Request, next: Next) -> Response {
    if request.method().is_safe() {
        return next.run(request).await;
    }

    forms.arrived.send_modify(|count| *count += 1);
    let response = next.run(request).await;
    forms.answered.send_modify(|count| *count += 1);

    let _released = forms.hold.read().await;
    response
}

async fn reaches(counter: &watch::Sender<usize>, count: usize) {
    let mut counter = counter.subscribe();
    let reached = timeout(TIMEOUT, counter.wait_for(|now| *now >= count));
    reached.await.expect("the form is sent").unwrap();
}
