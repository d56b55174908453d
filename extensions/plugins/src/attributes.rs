//! The identity and the attributes that a plug-in receives.
//! Invariant: text that a visitor typed never appears as a verified value, or in the place of one.

use proto::model::action::Whose;
use proto::model::identity::{IDENTITY_NAMES, SignedIdentity};
use serde::ser::{Serialize, SerializeMap, Serializer};
use std::collections::BTreeMap;

#[derive(Debug, Clone, Default)]
pub struct Attributes {
    identity: Option<SignedIdentity>,
    visitor: BTreeMap<String, String>,
    /// These include what bots extract from the visitor's messages.
    conversation: BTreeMap<String, String>,
}

impl Attributes {
    pub fn new(identity: Option<SignedIdentity>) -> Attributes {
        Attributes { identity, ..Attributes::default() }
    }

    pub fn set(&mut self, whose: Whose, name: &str, value: &str) {
        let attributes = match whose {
            Whose::Visitor => &mut self.visitor,
            Whose::Conversation => &mut self.conversation,
        };
        attributes.insert(name.to_owned(), value.to_owned());
    }

    /// All values in one map. A conversation attribute overrides a visitor attribute, unless it could be mistaken for
    /// the visitor's identity.
    fn merged(&self) -> BTreeMap<&str, &str> {
        let is_reserved = |name: &str| {
            IDENTITY_NAMES.contains(&name)
                && (name == "user" || self.identity.is_some() || self.visitor.contains_key(name))
        };
        let conversation = self.conversation.iter().filter(|(name, _)| !is_reserved(name.as_str()));
        let mut merged: BTreeMap<&str, &str> =
            self.visitor.iter().chain(conversation).map(|(name, value)| (name.as_str(), value.as_str())).collect();
        for (name, value) in self.identity.iter().flat_map(|identity| identity.values()) {
            merged.insert(name, value);
        }
        merged
    }
}

impl Serialize for Attributes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(4))?;
        map.serialize_entry("identity", &self.identity)?;
        map.serialize_entry("visitor_attributes", &self.visitor)?;
        map.serialize_entry("conversation_attributes", &self.conversation)?;
        map.serialize_entry("attributes", &self.merged())?;
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    /// The input for a visitor with these attributes, who has typed Bob's details.
    fn input(identity: Option<SignedIdentity>, visitor: &[(&str, &str)]) -> Value {
        let mut attributes = Attributes::new(identity);
        visitor.iter().for_each(|(name, value)| attributes.set(Whose::Visitor, name, value));
        for (name, value) in [("user", "bob"), ("email", "bob@other.example"), ("plan", "pro")] {
            attributes.set(Whose::Conversation, name, value);
        }
        json!(attributes)
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "test data")]
    fn verified_values_win_over_all_attributes() {
        let mia = SignedIdentity::from_proof("mia".into(), None, Some("mia@home.example".into()));
        let expected = json!({
            "identity": { "user": "mia", "name": null, "email": "mia@home.example" },
            "visitor_attributes": { "email": "edited@home.example", "plan": "free" },
            "conversation_attributes": { "user": "bob", "email": "bob@other.example", "plan": "pro" },
            "attributes": { "user": "mia", "email": "mia@home.example", "plan": "pro" },
        });
        assert_eq!(input(Some(mia), &[("email", "edited@home.example"), ("plan", "free")]), expected);
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "test data")]
    fn typed_address_never_appears_beside_a_verified_user() {
        let mia = SignedIdentity::from_proof("mia".into(), None, None);
        assert_eq!(input(Some(mia), &[])["attributes"], json!({ "user": "mia", "plan": "pro" }));
    }

    #[test]
    fn anonymous_visitor_cannot_type_a_user_or_hide_a_confirmed_address() {
        let anonymous = input(None, &[]);
        assert_eq!(anonymous["identity"], Value::Null);
        assert_eq!(anonymous["attributes"], json!({ "email": "bob@other.example", "plan": "pro" }));
        assert_eq!(input(None, &[("email", "ada@home.example")])["attributes"]["email"], "ada@home.example");
    }
}
