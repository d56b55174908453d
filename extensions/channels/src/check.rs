//! The result of checking an account's permissions at its platform.

/// A placeholder user or message ID for requests that only test a permission. No real ID has this form.
pub(crate) const PROBE_ID: &str = "everdesk-connection-test";

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Findings {
    pub missing: Vec<Finding>,
    /// The IDs and names of the customer service accounts that a WeCom app manages.
    pub accounts: Vec<(String, String)>,
}

/// Something that an admin must add or fix.
#[derive(Debug, PartialEq, Eq)]
pub struct Finding {
    /// The web pages show a translated message for this code.
    pub code: &'static str,
    /// What to do, in English.
    pub detail: String,
    /// Whether conversations cannot work until this is fixed.
    pub is_required: bool,
}

impl Findings {
    pub(crate) fn require(&mut self, code: &'static str, detail: impl Into<String>) {
        self.missing.push(Finding { code, detail: detail.into(), is_required: true });
    }

    pub(crate) fn recommend(&mut self, code: &'static str, detail: impl Into<String>) {
        self.missing.push(Finding { code, detail: detail.into(), is_required: false });
    }

    /// Names everything that keeps the account from working.
    pub fn error(&self) -> Option<String> {
        let required = self.missing.iter().filter(|finding| finding.is_required);
        let details: Vec<&str> = required.map(|finding| finding.detail.as_str()).collect();
        (!details.is_empty()).then(|| details.join("; "))
    }
}

#[cfg(test)]
#[path = "check_tests.rs"]
pub(crate) mod tests;
