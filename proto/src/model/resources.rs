//! The resources that a site keeps: canned replies, macros, attributes and more.
//! Their contents are JSON that other parts interpret.
//! Invariant: enums grow only at their end, structs never change.

use crate::version::{Feature, SERVED_MIN};
use bincode::{Decode, Encode};

/// The kind of a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub enum ItemKind {
    /// A text with which agents can answer.
    Canned,
    /// Several actions at once.
    Macro,
    /// The definition of an attribute of visitors or conversations, with its type.
    Attribute,
    /// A network or a word that is blocked.
    Blocked,
    /// A saved search.
    View,
    /// A rule that writes to visitors before they ask.
    Trigger,
    /// How often the trigger with that name was shown and was answered. The shard stores it as two numbers.
    TriggerCount,
    /// How the chat looks to the site's visitors. Version 2.
    Appearance,
    /// The picture of an agent, named by the agent's id. Version 2.
    Picture,
    /// A label that the site suggests to its agents, and its color. Version 2.
    Label,
    /// Where an agent's browser gets push notifications while no page is open, named by the agent's id and a hash.
    /// Version 3.
    PushSubscription,
    /// An entry of the knowledge base. Version 4.
    Knowledge,
    /// The revision of the knowledge base, as a number. Written by the shard. Version 4.
    Revision,
    /// A chunk of a bot's model file, in Base64. Version 4.
    BotModel,
    /// Refers to a question that a bot could not answer and an agent did. Written by the shard. Version 4.
    Review,
    /// The day and the tokens that the LLM connector with that name used on it. Written by the shard. Version 4.
    TokenCount,
    /// An agent's email address, named by the agent's id. Version 4.
    AgentEmail,
    /// The site's response time targets. Version 4.
    Sla,
    /// A channel account's cursor, last error or failed delivery, named `ACCOUNT/WHAT`. Version 4.
    ChannelState,
    /// The shard stores an agent's own `Canned` under this kind. Version 5.
    PersonalCanned,
    /// The shard stores an agent's own `View` under this kind. Version 5.
    PersonalView,
    /// The shard stores an agent's `PushSubscription` under this kind. Version 5.
    PersonalPushSubscription,
    /// The progress or result of the latest run of the knowledge source with that name. Version 5.
    SourceRun,
    /// The state of one page of a knowledge source, named `SOURCE/HASH`. This kind also stores deletion records, named
    /// `SOURCE/HASH/KEY`, which keep a run from adding an entry again after an admin deleted or detached it. Version 5.
    SourcePage,
    /// An automation rule. Version 5.
    Rule,
    /// The progress of an import, under the name of its source.
    ImportRun,
    /// An image for articles, in Base64, named by its hash. Version 6.
    ArticleImage,
    /// The time since which no entry uses the image with that name, or `null` while one does. Version 6.
    ArticleImageUse,
    /// The last name of a removed team, named by its ID. Version 7.
    RemovedTeam,
}

impl ItemKind {
    pub const ALL: [ItemKind; 29] = [
        ItemKind::Canned,
        ItemKind::Macro,
        ItemKind::Attribute,
        ItemKind::Blocked,
        ItemKind::View,
        ItemKind::Trigger,
        ItemKind::TriggerCount,
        ItemKind::Appearance,
        ItemKind::Picture,
        ItemKind::Label,
        ItemKind::PushSubscription,
        ItemKind::Knowledge,
        ItemKind::Revision,
        ItemKind::BotModel,
        ItemKind::Review,
        ItemKind::TokenCount,
        ItemKind::AgentEmail,
        ItemKind::Sla,
        ItemKind::ChannelState,
        ItemKind::PersonalCanned,
        ItemKind::PersonalView,
        ItemKind::PersonalPushSubscription,
        ItemKind::SourceRun,
        ItemKind::SourcePage,
        ItemKind::Rule,
        ItemKind::ImportRun,
        ItemKind::ArticleImage,
        ItemKind::ArticleImageUse,
        ItemKind::RemovedTeam,
    ];

    /// The first served version with this kind. Nodes of earlier versions cannot decode a message that names it.
    pub fn version(self) -> u16 {
        if self == ItemKind::RemovedTeam { Feature::RemovedTeamNames.since() } else { SERVED_MIN }
    }

    /// The kind that stores the agents' own resources of this kind, if they can have any.
    pub fn personal(self) -> Option<ItemKind> {
        match self {
            ItemKind::Canned => Some(ItemKind::PersonalCanned),
            ItemKind::View => Some(ItemKind::PersonalView),
            ItemKind::PushSubscription => Some(ItemKind::PersonalPushSubscription),
            _ => None,
        }
    }

    /// Whether this kind stores only agents' own resources.
    pub fn is_personal(self) -> bool {
        matches!(self, ItemKind::PersonalCanned | ItemKind::PersonalView | ItemKind::PersonalPushSubscription)
    }
}

/// A resource of a site.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Item {
    /// Unique within the kind.
    pub name: String,
    /// JSON.
    pub text: String,
}
