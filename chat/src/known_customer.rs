//! Combines a conversation's session with the other sessions of its customer.
//! Invariant: a sender who is not verified never gets the customer's details disclosed, and a page fact never counts as
//! an attribute.

use proto::ids::SessionId;
use proto::model::customer::{CopiedAttributes, SessionDetails, Trust};
use std::collections::BTreeMap;

/// Conditions name the attribute `plan` as the fact `attribute.plan`.
pub(crate) const ATTRIBUTE_PREFIX: &str = "attribute.";
pub(crate) const NAME: &str = "name";
const CONTACT_NAMES: [&str; 3] = [NAME, "email", "phone"];

/// What is known about the person in a conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownCustomer {
    pub trust: Trust,
    /// The session that receives edits. `None`: only the conversation's own session counts.
    pub root: Option<SessionId>,
    pub internal: InternalView,
    pub disclosed: DisclosedView,
}

/// What the panel, routing, rules and agents' drafts see.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InternalView(Values);

/// What bots and automatic texts see, and may reveal to the sender.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DisclosedView(Values);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Values {
    attributes: BTreeMap<String, String>,
    /// The name, email address and phone number, whether they are attributes or facts.
    contact: BTreeMap<String, String>,
    /// The facts of the conversation's own session.
    facts: BTreeMap<String, String>,
}

impl KnownCustomer {
    /// A session without its customer.
    pub fn alone(own: &SessionDetails) -> KnownCustomer {
        let values = Values::of(own, &[]);
        KnownCustomer {
            trust: own.trust,
            root: None,
            internal: InternalView(values.clone()),
            disclosed: DisclosedView::of(values, own),
        }
    }

    /// `members` are the customer's sessions, root first. Earlier ones take precedence.
    pub fn linked(own: &SessionDetails, root: SessionId, members: &[SessionDetails]) -> KnownCustomer {
        let whole = Values::of(own, members);
        let disclosed = match own.trust {
            Trust::Verified => whole.clone(),
            Trust::Unverified | Trust::Anonymous => Values::of(own, &[]),
            Trust::Failed => return KnownCustomer::alone(own),
        };
        KnownCustomer {
            trust: own.trust,
            root: Some(root),
            internal: InternalView(whole),
            disclosed: DisclosedView::of(disclosed, own),
        }
    }

    /// Limits bots and automatic texts to what the session itself knows.
    pub fn undisclosed(self, own: &SessionDetails) -> KnownCustomer {
        KnownCustomer { disclosed: KnownCustomer::alone(own).disclosed, ..self }
    }

    /// The customer's name and the attributes that these facts of conditions name, unless the session has the same
    /// value itself.
    pub fn copy_for(&self, own: &SessionDetails, facts: &[String]) -> CopiedAttributes {
        let is_named = |name: &str| facts.iter().any(|fact| fact.strip_prefix(ATTRIBUTE_PREFIX) == Some(name));
        let mut attributes = self.internal.attributes().clone();
        attributes.retain(|name, value| is_named(name) && own.attributes.get(name) != Some(&*value));
        let attributes = self.other_name(own).into_iter().chain(attributes);
        let attributes: BTreeMap<_, _> = attributes.take(crate::limits::ATTRIBUTES_MAX).collect();
        let is_disclosed = |(name, value): (&String, &String)| self.disclosed.0.attributes.get(name) == Some(value);
        CopiedAttributes { is_disclosed: !attributes.is_empty() && attributes.iter().all(is_disclosed), attributes }
    }

    /// The session's copy, with only the name brought up to date.
    pub fn renamed_copy(&self, own: &SessionDetails) -> CopiedAttributes {
        let mut attributes = own.copy.attributes.clone();
        attributes.remove(NAME);
        attributes.extend(self.other_name(own));
        CopiedAttributes { is_disclosed: own.copy.is_disclosed && !attributes.is_empty(), attributes }
    }

    /// The customer's name as an attribute, unless lists already show the session under it.
    fn other_name(&self, own: &SessionDetails) -> Option<(String, String)> {
        let name = self.internal.attributes().get(NAME)?;
        (own.attributes.get(NAME).or(own.facts.get(NAME)) != Some(name)).then(|| (NAME.to_owned(), name.clone()))
    }
}

impl InternalView {
    /// The value of the variable `visitor.NAME`.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.0.value(name)
    }

    pub fn attributes(&self) -> &BTreeMap<String, String> {
        &self.0.attributes
    }

    /// The value that a condition on this fact tests.
    pub fn fact(&self, fact: &str) -> Option<&str> {
        self.0.fact(fact)
    }

    /// All facts that conditions can test, in ascending order.
    pub fn facts(&self) -> Vec<(String, String)> {
        let mut all = self.0.facts.clone();
        all.extend(self.0.attributes.iter().map(|(name, value)| attribute_fact(name, value)));
        all.into_iter().collect()
    }
}

impl DisclosedView {
    fn of(mut values: Values, own: &SessionDetails) -> DisclosedView {
        for name in &own.withheld {
            values.attributes.remove(name);
            values.contact.remove(name);
        }
        DisclosedView(values)
    }

    /// The value of the variable `visitor.NAME`.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.0.value(name)
    }

    /// The value that a condition on this fact tests.
    pub fn fact(&self, fact: &str) -> Option<&str> {
        self.0.fact(fact)
    }
}

impl Values {
    fn of(own: &SessionDetails, members: &[SessionDetails]) -> Values {
        let mut facts = own.facts.clone();
        facts.retain(|name, _| !names_attribute(name));
        let mut values = Values { attributes: BTreeMap::new(), contact: BTreeMap::new(), facts };
        // A merged session's details come with those of its target.
        for member in members.iter().filter(|member| !member.is_merged) {
            // Lists show the attribute, so it must not replace the name that an earlier member has as a fact.
            let is_named = values.contact.contains_key(NAME);
            for name in CONTACT_NAMES {
                let value = member.attributes.get(name).or_else(|| member.facts.get(name));
                if let Some(value) = value.filter(|value| !value.is_empty()) {
                    values.contact.entry(name.to_owned()).or_insert_with(|| value.clone());
                }
            }
            for (name, value) in member.attributes.iter().filter(|(name, _)| !is_named || *name != NAME) {
                values.attributes.entry(name.clone()).or_insert_with(|| value.clone());
            }
        }
        // A thread is not a member. What an agent has set there takes precedence over what a sender has reported.
        for (name, value) in &own.attributes {
            if !values.attributes.contains_key(name) {
                values.attributes.insert(name.clone(), value.clone());
                values.contact.remove(name);
            }
        }
        values
    }

    fn value(&self, name: &str) -> Option<&str> {
        [&self.contact, &self.attributes, &self.facts].into_iter().find_map(|all| all.get(name)).map(String::as_str)
    }

    fn fact(&self, fact: &str) -> Option<&str> {
        let value = match fact.strip_prefix(ATTRIBUTE_PREFIX) {
            Some(name) => self.attributes.get(name),
            None => self.facts.get(fact),
        };
        value.map(String::as_str)
    }
}

/// Whether a condition on this fact tests an attribute.
pub fn names_attribute(fact: &str) -> bool {
    fact.starts_with(ATTRIBUTE_PREFIX)
}

pub(crate) fn attribute_fact(name: &str, value: &str) -> (String, String) {
    (format!("{ATTRIBUTE_PREFIX}{name}"), value.to_owned())
}
