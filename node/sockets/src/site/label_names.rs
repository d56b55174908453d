//! Matches labels case-insensitively: `VIP` becomes `vip` if the site or the conversation already has that label.

use super::site_lists::SiteList;
use crate::push::Hub;
use crate::reads::lists::ListKind;
#[expect(clippy::disallowed_types, reason = "delivery: it corrects the spelling of a write's label")]
use chat::UnguardedReads;
use cluster::shard::Shard;
use proto::ids::SiteId;
use proto::log::command::Command;
use proto::model::action::Act;
use proto::model::resources::Item;
use std::borrow::Cow;

/// The names of a site's labels.
#[derive(Default)]
pub struct LabelNames(Vec<String>);

impl SiteList for LabelNames {
    const KIND: ListKind = ListKind::Labels;

    fn of(items: Vec<Item>) -> LabelNames {
        LabelNames(items.into_iter().map(|item| item.name).collect())
    }
}

/// Rewrites the act's label to the spelling that the site uses.
pub fn with_site_spelling(hub: &Hub, site: SiteId, act: Act) -> Act {
    let Act::Label { label, on } = act else { return act };
    let names = hub.labels.get(site).unwrap_or_default();
    Act::Label { label: find_spelling(&names.0, &label).unwrap_or(label), on }
}

/// Rewrites the command's label to the spelling that the conversation already has.
pub fn with_conversation_spelling<'a>(shard: &Shard, command: &'a Command) -> Cow<'a, Command> {
    let Command::Act { session, act: Act::Label { label, .. }, .. } = command else { return Cow::Borrowed(command) };
    let view = shard.peek(|state, rows| state.session(rows, *session));
    // If the read fails, applying the command reports the error.
    let Some(known) = view.ok().flatten().and_then(|view| find_spelling(&view.labels, label)) else {
        return Cow::Borrowed(command);
    };
    let mut command = command.clone();
    if let Command::Act { act: Act::Label { label, .. }, .. } = &mut command {
        *label = known;
    }
    Cow::Owned(command)
}

fn find_spelling(names: &[String], label: &str) -> Option<String> {
    chat::text::find_name(names.iter().map(String::as_str), label).map(str::to_owned)
}
