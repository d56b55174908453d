//! Declares the kinds of rows in a data shard. `keys` has the layout of their keys.

use crate::lifecycle::{Erase, Lifecycle, Restore};
use proto::model::resources::ItemKind;

crate::row_kinds! {
    Header = b'H': erase Never, restore Copied;
    Version = b'V': erase Never, restore Copied;
    Feed = b'F': erase Never, restore Copied;
    Timer = b'T': erase Never, restore Rebuilt;
    /// A mail can carry the visitor's details to a desk or to another session.
    Outbox = b'O': erase Copy, restore Rebuilt;

    Session = b'S': erase Session, restore Copied;
    Identity = b'w': erase Session, restore Copied;
    /// This row names the details that merges copied. It holds no values, and is kept longer than they are, so that an
    /// erasure can be passed on.
    Inherited = b'j': erase Session, restore Copied;
    /// The bases of a session's identifiers, and the names of its form answers. It holds no values.
    Claims = b'q': erase Session, restore Copied;
    LastUse = b'u': erase Session, restore Copied;
    ListedLast = b'f': erase Session, restore Copied;
    Block = b'E': erase Session, restore Copied;
    Inbox = b'i': erase Copy, restore Copied;
    /// This kind and the next two keep the replies to sends, so that a late retry creates no duplicate.
    Device = b'D': erase Never, restore Copied;
    Page = b'P': erase Never, restore Copied;
    Cid = b'C': erase Never, restore Copied;
    Bot = b'd': erase Never, restore Copied;
    /// This kind also includes three rows about the shard's emails, which have shorter keys.
    Channel = b'm': erase Session, restore Copied;
    Outreach = b'e': erase Session, restore Copied;
    Experiments = b'x': erase Session, restore Copied;
    Email = b'k': erase Session, restore Copied;
    EmailPreferences = b'l': erase Session, restore Copied;

    Attachment = b'M': erase Session, restore Copied;
    Chunk = b'N': erase Session, restore Copied;
    AttachmentDay = b'Z': erase Never, restore Copied;
    AttachmentUsage = b'Y': erase Never, restore Copied;
    LocalFile = b'n': erase Never, restore Copied;
    /// The objects that it names are erased, expired and exported like blocks.
    Archived = b'g': erase Never, restore Copied;
    Object = b'h': erase Never, restore Copied;

    Agent = b'A': erase Never, restore Copied;
    AgentAccess = b'y': erase Never, restore Copied;
    Desk = b'K': erase Site, restore Copied;
    Team = b'G': erase Site, restore Copied;
    Seat = b'R': erase Never, restore Copied;
    Ownership = b'o': erase Never, restore Copied;
    Lane = b'L': erase Never, restore Copied;
    Queued = b'Q': erase Never, restore Rebuilt;
    Request = b'W': erase Never, restore Rebuilt;
    /// Links and hashes. Those of an erased session are deleted, except for the pins of its emails.
    Directory = b'r': erase Never, restore Copied;
    /// Holds only IDs. A restore skips numbers, because some may have been issued after the backup.
    Number = b'#': erase Never, restore Copied;

    /// See [`item_lifecycle`].
    Item = b'I': erase Site, restore Copied;
    ResourceUsage = b'J': erase Never, restore Copied;
    Sla = b's': erase Never, restore Copied;
    /// Dead letters only refer to events, but a reason that release 0.3.0 stored can quote the visitor.
    Webhook = b'B': erase Copy, restore Copied;
    AuditChain = b'U': erase Never, restore Copied;
    /// The entries of an erased site are kept without their changed values.
    Audit = b'X': erase Site, restore Copied;

    Rollup = b'a': erase Never, restore Copied;
    /// Holds only IDs and counts, and expires with the rollups.
    Drilldown = b'z': erase Never, restore Copied;
    /// Holds IDs, counts and labels, as the rollups do. It is deleted with its conversation's events.
    PastConversation = b'p': erase Never, restore Copied;
    /// Time that was still accruing at the backup is not counted.
    AgentTime = b'b': erase Never, restore Rebuilt;
    Stats = b'c': erase Never, restore Copied;
    Departure = b'v': erase Never, restore Copied;
}

/// The lifecycle of a site's resources of one kind. Erasing a site removes all of them, also those without content.
pub fn item_lifecycle(kind: ItemKind) -> Lifecycle {
    let erase = match kind {
        ItemKind::Canned
        | ItemKind::PersonalCanned
        | ItemKind::Macro
        | ItemKind::Attribute
        | ItemKind::Blocked
        | ItemKind::View
        | ItemKind::PersonalView
        | ItemKind::Trigger
        | ItemKind::Rule
        | ItemKind::Appearance
        | ItemKind::Picture
        | ItemKind::Label
        | ItemKind::Knowledge
        | ItemKind::ArticleImage
        | ItemKind::SourceRun
        | ItemKind::ImportRun
        | ItemKind::BotModel
        | ItemKind::AgentEmail
        | ItemKind::Sla
        | ItemKind::RemovedTeam
        | ItemKind::PushSubscription
        | ItemKind::PersonalPushSubscription => Erase::Site,
        // The reason for a failed delivery can quote the visitor's address.
        ItemKind::ChannelState => Erase::Copy,
        ItemKind::Review | ItemKind::ArticleImageUse => Erase::Never,
        // It holds only hashes and an ETag.
        ItemKind::SourcePage => Erase::Never,
        ItemKind::TriggerCount | ItemKind::Revision | ItemKind::TokenCount => Erase::Never,
    };
    // Subscriptions are left out with the site's private key, because a browser accepts no other key.
    let is_subscription = matches!(kind, ItemKind::PushSubscription | ItemKind::PersonalPushSubscription);
    let restore = if is_subscription { Restore::Omitted } else { Restore::Copied };
    Lifecycle { erase, restore }
}
