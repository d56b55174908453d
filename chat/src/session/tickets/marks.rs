//! Stores a conversation's built-in ticket fields, such as `$status`, as reserved attributes. The code calls these
//! attributes marks.
//! Invariant: only commands of version 5 and later set a mark. No version accepts an attribute with a mark's stored
//! name, so an attribute that a bot calls `$status` has no effect on any replica.

use crate::earlier::OldFeature;
use crate::session::Session;
use crate::state::rows::{AttributeRow, SessionRow};
use proto::model::action::Whose;
use proto::model::automation::{RULE, SKIPPED};
use proto::model::import::IMPORTED;
use proto::model::ticket::{LEFT, LINKED, PRIORITY, STATUS, UNDELIVERED, UNREAD};

/// Begins the stored name of a mark. It is a control character, which `check_attribute` refuses.
const STORED_PREFIX: char = '\u{7f}';
/// The names under which clients get marks, and the events of automation rules.
pub const RESERVED_ATTRIBUTES: [&str; 9] =
    [IMPORTED, LEFT, LINKED, PRIORITY, RULE, SKIPPED, STATUS, UNDELIVERED, UNREAD];

/// Whether clients would take an attribute with this name for a mark.
pub(in crate::session) fn is_reserved(whose: Whose, name: &str, version: u16) -> bool {
    let since = if [LEFT, LINKED].contains(&name) { OldFeature::Ownership } else { OldFeature::Tickets };
    since.is_in(version) && whose == Whose::Conversation && RESERVED_ATTRIBUTES.contains(&name)
}

/// Puts `_` before a reserved name. Bots could use such names before version 5, and their values are kept.
pub(in crate::session) fn unreserved(whose: Whose, name: String, version: u16) -> String {
    if is_reserved(whose, &name, version) { format!("_{name}") } else { name }
}

impl Session {
    pub(in crate::session) fn set_mark(&mut self, name: &str, value: Option<String>) {
        self.set_attribute(Whose::Conversation, format!("{STORED_PREFIX}{name}"), value);
    }
}

impl SessionRow {
    pub(in crate::session) fn mark_value(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|row| row.mark_name() == Some(name)).map(|row| row.value.as_str())
    }

    /// Removes a mark without an event, because the event that ends it is enough for clients.
    pub(crate) fn clear_mark(&mut self, name: &str) {
        self.attributes.retain(|row| row.mark_name() != Some(name));
    }
}

impl AttributeRow {
    /// Marks do not count toward the limit of attributes.
    pub(crate) fn is_mark(&self) -> bool {
        self.mark_name().is_some()
    }

    /// The name that clients get.
    pub(crate) fn shown_name(&self, version: u16) -> String {
        self.mark_name().map_or_else(|| unreserved(self.whose, self.name.clone(), version), str::to_owned)
    }

    fn mark_name(&self) -> Option<&str> {
        self.name.strip_prefix(STORED_PREFIX)
    }
}
