//! A real browser: Chromium, driven through its DevTools protocol.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use chromiumoxide::Command;
use chromiumoxide::browser::{Browser, BrowserConfig};
use chromiumoxide::cdp::browser_protocol::browser::BrowserContextId;
use chromiumoxide::cdp::browser_protocol::dom::{
    GetContentQuadsParams, ScrollIntoViewIfNeededParams,
};
use chromiumoxide::cdp::browser_protocol::emulation::{
    MediaFeature, SetDeviceMetricsOverrideParams, SetScriptExecutionDisabledParams,
};
use chromiumoxide::cdp::browser_protocol::network::{Cookie, GetCookiesParams};
use chromiumoxide::cdp::browser_protocol::target::{
    CreateBrowserContextParams, CreateTargetParams, SetAutoAttachParams,
};
use chromiumoxide::layout::Point;
use chromiumoxide::page::{Page, ScreenshotParams};
use futures_util::StreamExt;
use tokio::task::JoinHandle;

use crate::TIMEOUT;
use crate::any_tab::AnyTab;

/// A name by which the browser reaches this machine as if it were another one on the local network.
pub(crate) const LAN_NAME: &str = "shop.lan";

/// Names the browser's program; without it, the one on this machine is used.
const PATH: &str = "SESSION_TEST_CHROMIUM";
/// A folder for pictures, if screenshots are wanted.
pub(crate) const PICTURES: &str = "SESSION_TEST_PICTURES";

/// A browser. Ends with [`Chromium::close`].
pub(crate) struct Chromium {
    browser: Browser,
    handler: JoinHandle<()>,
    profile: PathBuf,
    flags: Vec<(&'static str, String)>,
}

impl Chromium {
    pub(crate) async fn start() -> Self {
        Self::start_with(Vec::new()).await
    }

    pub(crate) async fn start_with(flags: Vec<(&'static str, String)>) -> Self {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let profile = Path::new(env!("CARGO_TARGET_TMPDIR"))
            .join(format!("chromium-{}-{number}", std::process::id()));
        Self::launch(profile, flags).await
    }

    async fn launch(profile: PathBuf, flags: Vec<(&'static str, String)>) -> Self {
        let mut config = BrowserConfig::builder()
            .args(flags.iter().map(|(name, value)| (*name, value.as_str())))
            .new_headless_mode()
            .no_sandbox()
            .arg((
                "host-resolver-rules",
                format!("MAP *{LAN_NAME} 127.0.0.1").as_str(),
            ))
            .window_size(1280, 900)
            .viewport(None)
            .user_data_dir(&profile)
            // Downloads go there, too.
            .env("HOME", profile.to_string_lossy())
            .launch_timeout(TIMEOUT)
            .request_timeout(TIMEOUT);
        if let Some(path) = std::env::var_os(PATH) {
            config = config.chrome_executable(PathBuf::from(path));
        }
        let config = config.build().expect("Chromium is installed");
        let (browser, mut events) = Browser::launch(config).await.expect("Chromium starts");
        let handler = tokio::spawn(async move { while events.next().await.is_some() {} });
        Self {
            browser,
            handler,
            profile,
            flags,
        }
    }

    /// An empty tab of the browser's own profile, which outlasts a restart.
    pub(crate) async fn tab(&self) -> Tab {
        let page = self.browser.new_page("about:blank").await.expect("a tab");
        Tab { page }
    }

    pub(crate) async fn restart(mut self) -> Self {
        self.quit().await;
        Self::launch(self.profile, self.flags).await
    }

    /// Like [`restart`](Self::restart), but the browser gets no time to save anything.
    pub(crate) async fn crash(mut self) -> Self {
        self.browser.kill().await.expect("a process").unwrap();
        self.handler.abort();
        Self::launch(self.profile, self.flags).await
    }

    async fn quit(&mut self) {
        self.browser.close().await.expect("it closes");
        self.browser.wait().await.expect("it ends");
        self.handler.abort();
    }

    /// A browser of somebody else: its own cookies, its own cache.
    pub(crate) async fn other_device(&self) -> Device<'_> {
        let context = self
            .browser
            .create_browser_context(CreateBrowserContextParams::default())
            .await
            .expect("a context");
        Device {
            browser: &self.browser,
            context,
        }
    }

    /// The only tab of another device.
    pub(crate) async fn visit(&self, url: &str) -> Tab {
        self.other_device().await.tab(url).await
    }

    pub(crate) async fn close(mut self) {
        self.quit().await;
        // What is left of it is in the target folder.
        let _ = std::fs::remove_dir_all(&self.profile);
    }
}

/// Somebody's browser, with its own cookies.
pub(crate) struct Device<'b> {
    browser: &'b Browser,
    context: BrowserContextId,
}

impl Device<'_> {
    pub(crate) async fn tab(&self, url: &str) -> Tab {
        let target = CreateTargetParams::builder()
            .url("about:blank")
            .browser_context_id(self.context.clone())
            .build()
            .expect("a target");
        let page = self.browser.new_page(target).await.expect("a tab");
        let tab = Tab { page };
        tab.open(url).await;
        tab
    }
}

/// A tab.
pub(crate) struct Tab {
    page: Page,
}

/// Waits for the browser, within the timeout of all tests.
async fn with_timeout<T, E: std::fmt::Debug>(
    what: &str,
    work: impl Future<Output = Result<T, E>>,
) -> T {
    match tokio::time::timeout(TIMEOUT, work).await {
        Ok(Ok(done)) => done,
        Ok(Err(error)) => panic!("{what}: {error:?}"),
        Err(_) => panic!("{what}: it takes too long"),
    }
}

impl AnyTab for Tab {
    async fn open(&self, url: &str) {
        with_timeout(url, self.page.goto(url)).await;
    }

    /// Clicks where a person would: at the middle of what the selector names, once it is shown.
    async fn click(&self, selector: &str) {
        self.click_at(self.middle_of(selector).await).await;
    }

    async fn fill(&self, selector: &str, text: &str) {
        self.click(selector).await;
        let element = with_timeout(selector, self.page.find_element(selector)).await;
        with_timeout(selector, element.type_str(text)).await;
    }

    async fn value(&self, expression: &str) -> Option<serde_json::Value> {
        let evaluate = self.page.evaluate_expression(expression);
        let soon = Duration::from_secs(5);
        let value = tokio::time::timeout(soon, evaluate).await.ok()?.ok()?;
        value.value().cloned()
    }
}

impl Tab {
    /// Scrolls to an element once it is shown, and returns its middle.
    pub(crate) async fn middle_of(&self, selector: &str) -> Point {
        with_timeout(selector, self.page.bring_to_front()).await;
        self.displays(selector).await;

        // Neither of these runs a script of the page's: that works where scripts are off.
        let element = with_timeout(selector, self.page.find_element(selector)).await;
        let node = element.backend_node_id;
        let into_view = ScrollIntoViewIfNeededParams::builder()
            .backend_node_id(node)
            .build();
        with_timeout(selector, self.page.execute(into_view)).await;

        let place = GetContentQuadsParams::builder()
            .backend_node_id(node)
            .build();
        let place = with_timeout(selector, self.page.execute(place)).await;
        let corners = place.quads[0].inner();
        let middle = |at: usize| corners.iter().skip(at).step_by(2).sum::<f64>() / 4.0;
        Point {
            x: middle(0),
            y: middle(1),
        }
    }

    pub(crate) async fn click_at(&self, point: Point) {
        with_timeout("a click", self.page.click(point)).await;
    }

    pub(crate) async fn reload(&self) {
        with_timeout("reload", self.page.reload()).await;
    }

    /// Returns the value of an expression, in a page that stays.
    async fn evaluate(&self, expression: &str) -> serde_json::Value {
        let result = with_timeout(expression, self.page.evaluate_expression(expression)).await;
        result.value().cloned().unwrap_or_default()
    }

    pub(crate) async fn text(&self, expression: &str) -> String {
        match self.evaluate(expression).await {
            serde_json::Value::String(text) => text,
            other => panic!("{expression} is no text: {other:?}"),
        }
    }

    pub(crate) async fn text_of(&self, selector: &str) -> String {
        let content = format!("document.querySelector({selector:?}).textContent");
        self.text(&content).await
    }

    pub(crate) async fn holds(&self, expression: &str) -> bool {
        self.evaluate(expression).await == true
    }

    /// Clicks, and waits until the next page has replaced this one, which may look the same.
    pub(crate) async fn submit(&self, selector: &str) {
        self.shows("window.isLeft = true").await;
        self.click(selector).await;
        self.shows("!window.isLeft && document.readyState === 'complete'")
            .await;
    }

    /// Presses a key, such as `Tab` or `Enter`, wherever the focus is.
    pub(crate) async fn press_key(&self, key: &str) {
        with_timeout(key, self.page.bring_to_front()).await;
        let page = with_timeout(key, self.page.find_element("body")).await;
        with_timeout(key, page.press_key(key)).await;
    }

    pub(crate) async fn press_back(&self) {
        // The page that runs it is left at once: there may be no response.
        self.value("history.back()").await;
    }

    /// The cookies that the browser holds for a page.
    pub(crate) async fn cookies(&self, url: &str) -> Vec<Cookie> {
        let request = GetCookiesParams::builder().url(url).build();
        let response = with_timeout("cookies", self.page.execute(request)).await;

        // That of a known browser belongs to no session, and outlasts them all.
        let mut cookies = response.result.cookies;
        cookies.retain(|cookie| !cookie.name.ends_with("-known"));

        // A spare is left out as long as it only repeats the session's cookie.
        let all = cookies.clone();
        cookies.retain(|cookie| {
            let name = cookie.name.rsplit_once('-').map(|(name, _)| name);
            let is_repeated = |own: &Cookie| Some(&*own.name) == name && own.value == cookie.value;
            !all.iter().any(is_repeated)
        });
        cookies
    }

    /// Sends a command of the DevTools protocol.
    pub(crate) async fn execute<C: Command>(&self, command: C) -> C::Response {
        let name = command.identifier();
        with_timeout(&name, self.page.execute(command)).await.result
    }

    /// Lets service workers start. The driver attaches to them as a debugger, which pauses them.
    pub(crate) async fn allow_service_workers(&self) {
        let detached = SetAutoAttachParams::new(false, false);
        with_timeout("no debugger", self.page.execute(detached)).await;
    }

    pub(crate) async fn without_scripts(&self) {
        let disabled = SetScriptExecutionDisabledParams::new(true);
        with_timeout("no scripts", self.page.execute(disabled)).await;
    }

    pub(crate) async fn set_width(&self, width: i64, is_phone: bool) {
        let metrics = SetDeviceMetricsOverrideParams::new(width, 800, 1.0, is_phone);
        with_timeout("a size", self.page.execute(metrics)).await;
    }

    /// Sets one preference of the person, and forgets the others.
    pub(crate) async fn prefers(&self, feature: &str, value: &str) {
        let features = vec![MediaFeature::new(feature, value)];
        with_timeout(feature, self.page.emulate_media_features(features)).await;
    }

    /// Returns what the window shows, as a PNG.
    pub(crate) async fn screen(&self) -> Vec<u8> {
        let window = ScreenshotParams::default();
        with_timeout("a screenshot", self.page.screenshot(window)).await
    }

    /// Saves a screenshot, if a folder is set for them.
    pub(crate) async fn picture(&self, name: &str) {
        if let Some(folder) = std::env::var_os(PICTURES) {
            with_timeout(name, self.page.bring_to_front()).await;
            let whole = ScreenshotParams::builder().full_page(true).build();
            let path = Path::new(&folder).join(name);
            with_timeout(name, self.page.save_screenshot(whole, path)).await;
        }
    }
}
