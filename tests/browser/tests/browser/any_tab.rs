//! What a person does in any browser.

use std::time::Duration;

use serde_json::Value;

use crate::TIMEOUT;
use crate::chromium::Tab;

/// A tab of some browser.
pub(crate) trait AnyTab {
    async fn open(&self, url: &str);

    /// Clicks on an element, once it is there.
    async fn click(&self, selector: &str);

    /// Types into a field.
    async fn fill(&self, selector: &str, text: &str);

    /// The present value of an expression; `None` while a page is being left for another.
    async fn value(&self, expression: &str) -> Option<Value>;

    /// Waits until this holds, in the page that is then there.
    async fn shows(&self, expression: &str) {
        let holds = async {
            while self.value(expression).await != Some(Value::Bool(true)) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        if tokio::time::timeout(TIMEOUT, holds).await.is_err() {
            let page = self.value("location.href + '\\n' + document.body.innerText");
            panic!("it never came to {expression}:\n{:?}", page.await);
        }
    }

    /// Waits until this appears somewhere on the page.
    async fn says(&self, text: &str) {
        self.shows(&format!("document.body.innerText.includes({text:?})"))
            .await;
    }
}

impl AnyTab for Tab {
    async fn open(&self, url: &str) {
        Self::open(self, url).await;
    }

    async fn click(&self, selector: &str) {
        Self::click(self, selector).await;
    }

    async fn fill(&self, selector: &str, text: &str) {
        Self::fill(self, selector, text).await;
    }

    async fn value(&self, expression: &str) -> Option<Value> {
        Self::value(self, expression).await
    }
}
