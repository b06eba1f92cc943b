//! The mutations of session-core's apply path, which random histories must catch.

use super::Mutation;

pub(super) const MUTATIONS: [Mutation; 10] = [
    Mutation {
        wrong: "a session lives through the very millisecond of its expiry",
        file: "store/contract/record/mod.rs",
        line: "now < self.expires_at()",
        instead: "now < self.expires_at() || BROKEN && now == self.expires_at()",
    },
    Mutation {
        wrong: "a guard never refuses",
        file: "store/contract/record/apply.rs",
        line: ".is_some_and(|guard| guard != self.revision())",
        instead: ".is_some_and(|guard| !BROKEN && guard != self.revision())",
    },
    Mutation {
        wrong: "a deadline moves back out",
        file: "store/contract/record/apply.rs",
        line: "&& now + life < self.deadline()",
        instead: "&& (BROKEN || now + life < self.deadline())",
    },
    Mutation {
        wrong: "edits that come with a touch keep the revision",
        file: "store/contract/record/apply.rs",
        line: "if !change.is_pure_touch() {",
        instead: "if !change.is_pure_touch() && !(BROKEN && change.touches()) {",
    },
    Mutation {
        wrong: "a clear removes reserved entries too",
        file: "store/contract/record/apply.rs",
        line: "is_reserved(stored.name_bytes(*row))",
        instead: "!BROKEN && is_reserved(stored.name_bytes(*row))",
    },
    Mutation {
        wrong: "many small entries go over the bound of their number",
        file: "store/contract/record/apply.rs",
        line: "bounds.check_session(count, bytes)",
        instead: "bounds.check_session(if BROKEN { 0 } else { count }, bytes)",
    },
    Mutation {
        wrong: "a secret that was followed can still be renewed",
        file: "store/contract/record/secrets.rs",
        line: "slot.state = SecretState::Former;",
        instead: "slot.state = if BROKEN { SecretState::Current } else { SecretState::Former };",
    },
    Mutation {
        wrong: "a soft renewal waits a millisecond too long",
        file: "store/contract/record/secrets.rs",
        line: "now < slot.issued_at + UNPRESENTED_GRACE",
        instead: "(now < slot.issued_at + UNPRESENTED_GRACE || BROKEN && now == slot.issued_at + UNPRESENTED_GRACE)",
    },
    Mutation {
        wrong: "a fifth secret is kept while none is a former one",
        file: "store/contract/record/secrets.rs",
        line: ".position(|slot| slot.state != SecretState::Current)",
        instead: ".position(|slot| slot.state == SecretState::Former || !BROKEN && slot.state != SecretState::Current)",
    },
    Mutation {
        wrong: "an evicted session leaves the session that only it replaced",
        file: "store/shared/sign_in_limit.rs",
        line: "next = self.replaced(at);",
        instead: "next = self.replaced(at).filter(|_| !BROKEN);",
    },
];
