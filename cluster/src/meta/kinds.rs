//! Declares the kinds of rows in the meta group. None holds a visitor's content.

use chat::lifecycle::Restore;

chat::row_kinds! {
    Cluster = b'C': erase Never, expire Never, export No, restore Adjusted;
    Node = b'N': erase Never, expire Never, export No, restore Adjusted;
    Replica = b'R': erase Never, expire Never, export No, restore Adjusted;
    JoinToken = b'T': erase Never, expire Automatic, export No, restore Rebuilt;
    Authority = b'K': erase Never, expire Automatic, export No, restore Omitted;
    Trust = b'H': erase Never, expire Never, export No, restore Rebuilt;
    Versions = b'V': erase Never, expire Never, export No, restore Rebuilt;
    Lineage = b'L': erase Never, expire Never, export No, restore Adjusted;
    Acme = b'h': erase Never, expire Never, export No, restore Omitted;

    Founder = b'f': erase Never, expire Never, export No, restore Adjusted;
    ApiToken = b'P': erase Never, expire Never, export No, restore Adjusted;
    Setting = b'G': erase Never, expire Never, export No, restore Copied;
    /// A response about a visitor is stored as the ID of their session.
    Idempotency = b'O': erase Site, expire Automatic, export No, restore Copied;
    QueuedAudit = b'Q': erase Never, expire Automatic, export No, restore Adjusted;
    Erasure = b'e': erase Never, expire Automatic, export No, restore Copied;
    ErasedSite = b'E': erase Never, expire Never, export No, restore Adjusted;
    PrunedAudit = b'd': erase Never, expire Never, export No, restore Copied;
    VisitorAccess = b'z': erase Never, expire Automatic, export No, restore Copied;
    Amendment = b'n': erase Never, expire Automatic, export No, restore Copied;
    BackupLocations = b'B': erase Never, expire Never, export No, restore Adjusted;

    Site = b'S': erase Never, expire Never, export No, restore Copied;
    SiteConfig = b'F': erase Never, expire Never, export No, restore Copied;
    SiteRules = b'r': erase Never, expire Never, export No, restore Copied;
    SiteExpiry = b'x': erase Never, expire Never, export No, restore Copied;
    SiteFiles = b'l': erase Never, expire Never, export No, restore Copied;
    Revision = b'v': erase Never, expire Never, export No, restore Copied;
    SiteEmail = b'm': erase Site, expire Never, export No, restore Copied;
    IdentityKeys = b'I': erase Site, expire Never, export No, restore Omitted;
    ApiKey = b'Y': erase Site, expire Never, export No, restore Adjusted;
    /// The devices are erased, and the site's public keys are kept.
    Keyring = b'q': erase Site, expire Never, export No, restore Copied;
    KeysReplaced = b'k': erase Never, expire Never, export No, restore Copied;

    /// The password is erased, and the name is replaced with the ID.
    Agent = b'A': erase Site, expire Never, export No, restore Adjusted;
    Account = b'a': erase Never, expire Never, export No, restore Adjusted;
    Profile = b'p': erase Site, expire Never, export No, restore Copied;
    SignIn = b'u': erase Site, expire Never, export No, restore Copied;
    SignInSecret = b'U': erase Site, expire Never, export No, restore Omitted;

    Webhook = b'W': erase Site, expire Never, export No, restore Copied;
    WebhookSecret = b'X': erase Site, expire Never, export No, restore Omitted;
    Connector = b'c': erase Site, expire Never, export No, restore Copied;
    ConnectorSecret = b's': erase Site, expire Never, export No, restore Omitted;
    Plugin = b'w': erase Site, expire Never, export No, restore Copied;
    ModuleChunk = b'M': erase Site, expire Automatic, export No, restore Copied;
}

/// Whether backups have the row of the meta group with this key.
pub fn is_backed_up(key: &[u8]) -> bool {
    Kind::of(key).is_none_or(|kind| kind.lifecycle().restore != Restore::Omitted)
}
