//! What a person does in any browser.

use std::time::Duration;

use serde_json::Value;

use crate::TIMEOUT;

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
        self.shows_within(TIMEOUT, expression).await;
    }

    async fn shows_within(&self, limit: Duration, expression: &str) {
        let holds = async {
            while self.value(expression).await != Some(Value::Bool(true)) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        if tokio::time::timeout(limit, holds).await.is_err() {
            let page = self.value("location.href + '\\n' + document.body.innerText");
            panic!("it never came to {expression}:\n{:?}", page.await);
        }
    }

    /// Waits until an element is visible.
    async fn displays(&self, selector: &str) {
        let boxes = format!("document.querySelector({selector:?})?.getClientRects()");
        self.shows(&format!("{boxes}.length > 0")).await;
    }

    /// Waits until an element has exactly this text.
    async fn reads(&self, selector: &str, text: &str) {
        let content = format!("document.querySelector({selector:?})?.textContent");
        self.shows(&format!("{content} === {text:?}")).await;
    }

    /// Waits until this appears somewhere on the page.
    async fn says(&self, text: &str) {
        self.shows(&format!("document.body.innerText.includes({text:?})"))
            .await;
    }
}
