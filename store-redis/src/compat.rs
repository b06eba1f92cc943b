//! The deprecated API of the first release.

#![allow(deprecated, reason = "the first release offered it")]

use async_trait::async_trait;
use session_core::store::sign_in::{SignInStep, SignInSteps, SubjectSessions, begin, look};
use session_core::store::wait::Deadline;
use session_core::store::{SignInOutcome, StoreError, Subject};

use crate::store::RedisStore;

#[async_trait]
impl SignInSteps for RedisStore {
    const ENDED_AT_ONCE: usize = usize::MAX;

    async fn look(
        &self,
        subject: &Subject,
        deadline: Deadline,
    ) -> Result<SubjectSessions, StoreError> {
        look(&*self.0, subject, deadline).await
    }

    async fn begin(
        &self,
        step: SignInStep<'_>,
        deadline: Deadline,
    ) -> Result<Option<SignInOutcome>, StoreError> {
        begin(&*self.0, step, deadline).await
    }
}
