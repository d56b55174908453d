//! Declares the kinds of rows in the meta group. None holds a visitor's content.

use chat::lifecycle::Restore;

chat::row_kinds! {
    Cluster = b'C': erase Never, restore Copied;
    Node = b'N': erase Never, restore Copied;
    Replica = b'R': erase Never, restore Copied;
    JoinToken = b'T': erase Never, restore Rebuilt;
    Authority = b'K': erase Never, restore Omitted;
    Trust = b'H': erase Never, restore Rebuilt;
    Versions = b'V': erase Never, restore Rebuilt;
    Lineage = b'L': erase Never, restore Copied;
    Acme = b'h': erase Never, restore Omitted;

    Founder = b'f': erase Never, restore Copied;
    ApiToken = b'P': erase Never, restore Copied;
    Setting = b'G': erase Never, restore Copied;
    /// A response about a visitor is stored as the ID of their session.
    Idempotency = b'O': erase Site, restore Copied;
    QueuedAudit = b'Q': erase Never, restore Copied;
    Erasure = b'e': erase Never, restore Copied;
    ErasedSite = b'E': erase Never, restore Copied;
    PrunedAudit = b'd': erase Never, restore Copied;
    VisitorAccess = b'z': erase Never, restore Copied;
    Amendment = b'n': erase Never, restore Copied;
    BackupLocations = b'B': erase Never, restore Copied;
    Backups = b'b': erase Never, restore Omitted;

    Site = b'S': erase Never, restore Copied;
    SiteConfig = b'F': erase Never, restore Copied;
    SiteRules = b'r': erase Never, restore Copied;
    SiteExpiry = b'x': erase Never, restore Copied;
    SiteFiles = b'l': erase Never, restore Copied;
    Revision = b'v': erase Never, restore Copied;
    WechatFiles = b'g': erase Site, restore Copied;
    SiteEmail = b'm': erase Site, restore Copied;
    IdentityKeys = b'I': erase Site, restore Omitted;
    ApiKey = b'Y': erase Site, restore Copied;
    /// The devices are erased, and the site's public keys are kept.
    Keyring = b'q': erase Site, restore Copied;
    KeysReplaced = b'k': erase Never, restore Copied;

    /// The password is erased, and the name is replaced with the ID.
    Agent = b'A': erase Site, restore Copied;
    Account = b'a': erase Never, restore Copied;
    Profile = b'p': erase Site, restore Copied;
    SignIn = b'u': erase Site, restore Copied;
    SignInSecret = b'U': erase Site, restore Omitted;

    Webhook = b'W': erase Site, restore Copied;
    WebhookSecret = b'X': erase Site, restore Omitted;
    Connector = b'c': erase Site, restore Copied;
    ConnectorSecret = b's': erase Site, restore Omitted;
    Plugin = b'w': erase Site, restore Copied;
    ModuleChunk = b'M': erase Site, restore Copied;
}

/// Whether backups have the row of the meta group with this key.
pub fn is_backed_up(key: &[u8]) -> bool {
    Kind::of(key).is_none_or(|kind| kind.lifecycle().restore != Restore::Omitted)
}
