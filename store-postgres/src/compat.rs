//! The deprecated two-step sign-in of the first release.

#![allow(deprecated, reason = "the first release offered it")]

use async_trait::async_trait;
use session_core::store::sign_in::{self, SignInStep, SignInSteps, SubjectSessions};
use session_core::store::wait::Deadline;
use session_core::store::{SignInOutcome, StoreError, Subject};

use crate::store::PostgresStore;

#[async_trait]
impl SignInSteps for PostgresStore {
    const ENDED_AT_ONCE: usize = 20_000;

    async fn look(
        &self,
        subject: &Subject,
        deadline: Deadline,
    ) -> Result<SubjectSessions, StoreError> {
        sign_in::look(self, subject, deadline).await
    }

    async fn begin(
        &self,
        step: SignInStep<'_>,
        deadline: Deadline,
    ) -> Result<Option<SignInOutcome>, StoreError> {
        sign_in::begin(self, step, deadline).await
    }
}
