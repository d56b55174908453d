//! Declares the kinds of rows in a data shard. `keys` has the layout of their keys.

use crate::lifecycle::{Erase, Expire, Lifecycle, Restore};
use proto::model::resources::ItemKind;

crate::row_kinds! {
    Header = b'H': erase Never, expire Never, export No, restore Adjusted;
    Version = b'V': erase Never, expire Never, export No, restore Copied;
    Feed = b'F': erase Never, expire Automatic, export No, restore Copied;
    Timer = b'T': erase Never, expire Automatic, export No, restore Rebuilt;
    /// A mail can carry the visitor's details to a desk or to another session.
    Outbox = b'O': erase Copy, expire Automatic, export No, restore Rebuilt;

    Session = b'S': erase Session, expire Inactivity, export Yes, restore Copied;
    Identity = b'w': erase Session, expire Inactivity, export Yes, restore Copied;
    /// This row names the details that merges copied. It holds no values, and is kept longer than they are, so that an
    /// erasure can be passed on.
    Inherited = b'j': erase Session, expire Never, export No, restore Copied;
    LastUse = b'u': erase Session, expire Inactivity, export No, restore Copied;
    Block = b'E': erase Session, expire Retention, export Yes, restore Copied;
    Inbox = b'i': erase Copy, expire Inactivity, export No, restore Copied;
    /// This kind and the next two keep the replies to sends, so that a late retry creates no duplicate.
    Device = b'D': erase Never, expire Never, export No, restore Copied;
    Page = b'P': erase Never, expire Never, export No, restore Copied;
    Cid = b'C': erase Never, expire Never, export No, restore Copied;
    Bot = b'd': erase Never, expire Automatic, export No, restore Copied;
    /// This kind also includes two rows about the shard's emails, which have shorter keys.
    Channel = b'm': erase Session, expire Inactivity, export No, restore Copied;
    Outreach = b'e': erase Session, expire Inactivity, export No, restore Copied;
    Experiments = b'x': erase Session, expire Inactivity, export No, restore Copied;
    Email = b'k': erase Session, expire Automatic, export No, restore Copied;
    EmailPreferences = b'l': erase Session, expire Inactivity, export No, restore Adjusted;

    Attachment = b'M': erase Session, expire Retention, export Link, restore Copied;
    Chunk = b'N': erase Session, expire Retention, export Link, restore Copied;
    AttachmentDay = b'Z': erase Never, expire Never, export No, restore Copied;
    AttachmentUsage = b'Y': erase Never, expire Never, export No, restore Copied;
    LocalFile = b'n': erase Never, expire Retention, export No, restore Copied;
    /// The objects that it names are erased, expired and exported like blocks.
    Archived = b'g': erase Never, expire Never, export No, restore Copied;
    Object = b'h': erase Never, expire Automatic, export No, restore Copied;

    Agent = b'A': erase Never, expire Never, export No, restore Adjusted;
    AgentAccess = b'y': erase Never, expire Never, export No, restore Copied;
    Desk = b'K': erase Site, expire Never, export No, restore Adjusted;
    Team = b'G': erase Site, expire Never, export No, restore Copied;
    Seat = b'R': erase Never, expire Never, export No, restore Adjusted;
    Lane = b'L': erase Never, expire Automatic, export No, restore Adjusted;
    Queued = b'Q': erase Never, expire Automatic, export No, restore Rebuilt;
    Request = b'W': erase Never, expire Automatic, export No, restore Rebuilt;
    /// Links and hashes. Those of an erased session are deleted, except for the pins of its emails.
    Directory = b'r': erase Never, expire Inactivity, export No, restore Adjusted;
    /// Holds only IDs. A restore skips numbers, because some may have been issued after the backup.
    Number = b'#': erase Never, expire Never, export No, restore Adjusted;

    /// See [`item_lifecycle`].
    Item = b'I': erase Site, expire Never, export No, restore Copied;
    ResourceUsage = b'J': erase Never, expire Never, export No, restore Copied;
    Sla = b's': erase Never, expire Never, export No, restore Copied;
    /// Dead letters only refer to events, but a reason that release 0.3.0 stored can quote the visitor.
    Webhook = b'B': erase Copy, expire Automatic, export No, restore Copied;
    AuditChain = b'U': erase Never, expire Never, export No, restore Adjusted;
    Audit = b'X': erase Never, expire Automatic, export No, restore Copied;

    Rollup = b'a': erase Never, expire Automatic, export No, restore Copied;
    /// Holds only IDs and counts, and expires with the rollups.
    Drilldown = b'z': erase Never, expire Automatic, export No, restore Copied;
    /// Time that was still accruing at the backup is not counted.
    AgentTime = b'b': erase Never, expire Automatic, export No, restore Rebuilt;
    Stats = b'c': erase Never, expire Never, export No, restore Copied;
    Departure = b'v': erase Never, expire Automatic, export No, restore Copied;
}

/// The lifecycle of a site's resources of one kind. Erasing a site removes all of them, also those without content.
pub fn item_lifecycle(kind: ItemKind) -> Lifecycle {
    let (erase, expire) = match kind {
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
        | ItemKind::SourceRun
        | ItemKind::ImportRun
        | ItemKind::BotModel
        | ItemKind::AgentEmail
        | ItemKind::Sla => (Erase::Site, Expire::Never),
        ItemKind::PushSubscription | ItemKind::PersonalPushSubscription => (Erase::Site, Expire::Automatic),
        // The reason for a failed delivery can quote the visitor's address.
        ItemKind::ChannelState => (Erase::Copy, Expire::Automatic),
        ItemKind::Review => (Erase::Never, Expire::Automatic),
        // It holds only hashes and an ETag.
        ItemKind::SourcePage => (Erase::Never, Expire::Automatic),
        ItemKind::TriggerCount | ItemKind::Revision | ItemKind::TokenCount => (Erase::Never, Expire::Never),
    };
    // Subscriptions are left out with the site's private key, because a browser accepts no other key.
    let is_subscription = matches!(kind, ItemKind::PushSubscription | ItemKind::PersonalPushSubscription);
    let restore = if is_subscription { Restore::Omitted } else { Restore::Copied };
    Lifecycle { erase, expire, restore, ..Kind::Item.lifecycle() }
}
