//! The version of everything that is stored and sent: commands, rows, frames.
//! The meta group decides which version is active.
//! Invariant: a build reads and writes every version of its range, and a node writes only the active one.

use bincode::{Decode, Encode};
use std::fmt;

/// Oldest version that this build supports.
pub const VERSION_MIN: u16 = 1;
/// Newest version that this build supports. The feature `next` simulates the next release in upgrade tests.
pub const VERSION_MAX: u16 = if cfg!(feature = "next") { 8 } else { 7 };
/// The first released version, from commit ffdbc82. Its types and commands can be written under every version.
pub const VERSION_FIRST: u16 = 1;

macro_rules! features {
    ($($(#[$doc:meta])* $feature:ident = $version:literal,)*) => {
        /// A format or behavior that starts with a format version.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Feature {
            $($(#[$doc])* $feature,)*
        }

        impl Feature {
            /// The first version with the feature.
            #[inline]
            pub const fn since(self) -> u16 {
                match self {
                    $(Feature::$feature => $version,)*
                }
            }

            #[inline]
            pub const fn is_in(self, version: u16) -> bool {
                version >= self.since()
            }
        }
    };
}

features! {
    /// Agents' accounts can be changed, and their logins are tracked.
    Accounts = 2,
    /// Recipients are asked to confirm an address.
    AddressConfirmation = 2,
    /// A blocked visitor cannot change their page data.
    BlockedFacts = 2,
    /// `Command::PutSiteIfUnchanged`.
    ConditionalRules = 2,
    /// The node that has the founder's token is recorded.
    FounderNode = 2,
    /// Shards keep the index for the inbox lists.
    InboxIndex = 2,
    /// A transcript can cover a single conversation.
    PartialTranscripts = 2,
    /// The time at which a retention period changed is recorded.
    RetentionChanges = 2,
    /// Idempotency keys are stored by site.
    SiteIdempotencyKeys = 2,
    /// Visitors' tokens name their identity key, and are revoked by a merge or on request.
    VisitorLogins = 2,
    /// An agent can wake a snoozed conversation.
    WakeSnoozed = 2,

    /// Agents can open a visitor's first conversation.
    AgentOpensFirst = 3,
    /// Routes decode URLs.
    DecodedUrls = 3,
    /// Reports keep figures for each quarter of an hour.
    QuarterHours = 3,

    /// Bots and the knowledge base.
    Bots = 4,
    /// Customers can be changed.
    CustomerChanges = 4,
    /// Notes can be changed.
    EditableNotes = 4,
    /// Sessions have keys that sign their emails' links, and logouts and merges revoke them.
    EmailKeys = 4,
    /// Encryption at rest.
    EncryptedFiles = 4,
    /// End-to-end encryption.
    EndToEnd = 4,
    /// The logo, the bubble's settings and custom fields. Older nodes would ignore an appearance with them, even its
    /// origins.
    ExtendedAppearance = 4,
    /// Customers who never had a conversation are listed.
    ListedContacts = 4,
    /// A reaction can have more than 32 bytes.
    LongEmojis = 4,
    /// `Command::NoteWithFiles`.
    NoteFiles = 4,
    /// Shards enforce the limits of personal resources. Nodes check them in every version.
    PersonalLimits = 4,
    /// Settings have revisions.
    Revisions = 4,
    /// SLAs, reports by channel, and tracking visitors who left the queue.
    Sla = 4,
    /// The meta group enforces the limits of a site and the rule for lowering a role. Nodes check both in every
    /// version.
    StrictAccounts = 4,
    /// Plug-ins, API keys and supervisors snooze and wake an agent's conversation.
    SystemSnooze = 4,
    /// A closed conversation keeps its counters, so that the close can be undone.
    UndoneCloses = 4,

    /// `Command::PruneAudit`.
    AuditPruning = 5,
    /// Audit entries wait in the meta group while the shard of their chain is unavailable.
    AuditQueue = 5,
    /// Automation rules.
    Automation = 5,
    /// Backups include the archive. Before this, the previous release must be able to read every backup.
    BackupsWithArchive = 5,
    /// A reply window starts at the platform's time, and a message that quotes a deleted one is stored without the
    /// quote.
    ChannelContext = 5,
    /// A closed conversation asks for a rating on its channel.
    ChannelRatings = 5,
    /// Channels' welcomes, menus and display names, which older nodes drop when they save an account.
    ChannelSettings = 5,
    /// `ArchiveChange::ConfirmUsed`.
    ConfirmUsed = 5,
    /// Bots store the state of their dialogs.
    Dialog = 5,
    /// Each site has a directory of customers and emails.
    Directory = 5,
    /// Reports record which conversations were counted.
    Drilldown = 5,
    /// An email is kept as undeliverable if the queue has no room for it.
    EmailOverflow = 5,
    /// Knowledge entries have sources, categories, flows and buttons, and can be public.
    EntryFields = 5,
    /// A session notifies the desk of an erasure, with `Mail::Erased`.
    ErasureMail = 5,
    /// Customers' details, attributes and form answers can expire.
    Expiry = 5,
    /// A session can hold messages. Earlier releases would mistake them for files.
    HeldMessages = 5,
    /// The help center.
    HelpCenter = 5,
    /// A verified identity is stored apart from the attributes.
    Identity = 5,
    /// Every node keeps the `backlog` of a mailbox's cursor.
    ImapBacklog = 5,
    /// History imports.
    Import = 5,
    /// `InheritedRow` and `Mail::MergeErased`.
    InheritedDetails = 5,
    /// The time of a new end-to-end setup is recorded. Key numbers restart at 1, so they cannot tell setups apart.
    KeysReplaced = 5,
    /// Files of up to `LARGE_FILE_BYTES_MAX`, and without a limit on the files of a site.
    LargeFiles = 5,
    /// Personal resources are stored per agent, and the limits of a site fit a large team.
    LargeTeams = 5,
    /// A platform's file or note is refused if its sender was erased in the meantime.
    LateFilesRefused = 5,
    /// A platform's senders who never had a conversation are listed.
    ListedSenders = 5,
    /// LLM connectors have extra request fields and a last error.
    LlmExtra = 5,
    /// Report data is kept for five years.
    LongReports = 5,
    /// Every node can sign in to a mailbox with OAuth.
    MailboxOauth = 5,
    /// Passwords are normalized before hashing. Earlier releases check them only as typed.
    NormalizedPasswords = 5,
    /// `Command::Notice`.
    Notices = 5,
    /// The parts of a visitor's long text are numbered, so that a recall can find them.
    NumberedParts = 5,
    /// Quotas do not count toward `SETTINGS_MAX`. The number of sites limits them.
    QuotasExempt = 5,
    /// An erasure clears the reasons of a session's failed deliveries. Release 0.3.0 stored a plug-in's error there,
    /// which can quote the visitor.
    ReasonsErased = 5,
    /// A removed agent's record keeps their identity at the provider. If they had none, a node can store another hash
    /// by which to recognize them, once.
    RemovedIdentities = 5,
    /// Every node reports on its replicas.
    ReplicaReports = 5,
    /// Closing a site empties its stored responses.
    ResponsesCleared = 5,
    /// The meta group records the changes that a restore must repeat.
    RestoreRecords = 5,
    /// Tokens record their proof. Older nodes cannot read such tokens.
    SignInProof = 5,
    /// One site cannot use up the plug-in modules or idempotency keys of the cluster.
    SiteShares = 5,
    /// Every node can send a filled template.
    Templates = 5,
    /// An agent's statistics include only the time in which the conversation was theirs.
    Tenure = 5,
    /// Email threads and headers.
    Threads = 5,
    /// Ticket numbers and fields, SLA targets per channel, and queuing emails behind live chats.
    Tickets = 5,
    /// The idempotency keys of a new channel account can include a time.
    TimedKeys = 5,
    /// The join tokens of removed nodes are deleted.
    TokenCleanup = 5,
    /// Erasing a visitor also deletes their unsent uploads, and stops those in progress.
    UploadsErased = 5,

    /// Entries can be for agents only, and sources have a visibility.
    AgentsOnly = 6,
    /// Articles have uploaded images.
    ArticleImages = 6,
    /// Each email has its own audience, and threads can be linked.
    Audiences = 6,
    /// One gate decides about all automatic texts.
    AutomaticGate = 6,
    /// The meta group stores a backup schedule and the last results.
    BackupSchedule = 6,
    /// A bot's conversation gets a ticket number when a rule needs it.
    BotNumbers = 6,
    /// A node remembers confirmed logins for a second. An older node would end a login without notifying it.
    ConfirmedLogins = 6,
    /// A later run of an import connects email conversations to a mailbox.
    ImportReconnect = 6,
    /// Routing and bots see the customer's attributes, and never a page fact in their place.
    KnownCustomer = 6,
    /// Leaders move to the zone in the setting `leader_zone`. Older nodes would take their shards back.
    LeaderZone = 6,
    /// A contact whose customer has conversations is at the end of the customer list.
    ListedLast = 6,
    /// Lists, routes and reports know the mailbox of an email.
    Mailboxes = 6,
    /// Every node records a mailbox's outages, and a composed email can be canceled until its server accepts the login.
    MailboxOutages = 6,
    /// A mailbox's Sent and Junk folders are read, and its earlier emails can be imported.
    MailFolders = 6,
    /// Owning a ticket is separate from holding a chat slot.
    Ownership = 6,
    /// An agent's load counts only while they are online or busy.
    PresentLoad = 6,
    /// Automation rules have negations, lists of words and business hours.
    RuleConditions = 6,
    /// One request reads the changes to the lists of all sites.
    SharedListChanges = 6,
    /// Several chunks of a snapshot can be in flight. Older nodes drop those beyond a few.
    SnapshotBatches = 6,
    /// A ticket survives when its visitor signs in, and can be merged or given to another customer.
    TicketMoves = 6,
    /// A conversation knows whose turn it is.
    Turns = 6,
    /// A flow's prompt can have a type, and a bot can replace the texts `unchanged`, `waiting`, `no_value` and
    /// `unconfirmed`.
    TypedFlows = 6,
    /// The meta group stores the files with which WeChat verifies a domain.
    WechatFiles = 6,
    /// Webhooks can ask for the customer and the ticket, and for `opened` and `missed`. Older nodes would skip events.
    WebhookDetails = 6,
    /// An entry's source has its page's title and headings, and a source can discover pages and follow `robots.txt`.
    Websites = 6,
    /// A bot can let its LLM decide, leave out the links to sources, and replace the texts `source` and `pages`.
    LlmDecides = 6,
    /// A chat returns to agents if their reply cannot be emailed.
    ChatBounces = 6,
    /// The tickets of a user follow their email address.
    UserAddresses = 6,
    /// A session still sends its queued emails after it is merged, and their links stay valid.
    MergedEmails = 6,
    /// A merged session refuses a visitor's message that was on its way.
    LateMessagesRefused = 6,
    /// A session recognizes replies to the emails that went to its previous address.
    FormerEmailKey = 6,

    /// An LLM's settings can turn masking off.
    LlmMask = 7,
    /// Agents always keep their tickets, and an agent without a capacity gets the default one.
    DeskDefaults = 7,
    /// Reports keep each duration instead of a coarse histogram.
    ExactDurations = 7,
    /// A conversation's summary and ticket number are kept when the session's next one begins.
    PastConversations = 7,
    /// A phone number links no customers while several have it.
    SharedPhones = 7,
    /// Every leader keeps the facts that an `about` omits, so the widget sends only what has changed.
    PartialFacts = 7,
    /// A site's appearance can turn on the preview of what visitors are typing.
    TypingPreview = 7,
    /// A visitor's unread edit keeps a conversation open, like an unread message.
    UnreadEdits = 7,
    /// An email that awaits confirmation becomes due only after the confirmed address is stored.
    StoredConfirmation = 7,
}

/// The versions that a build supports, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct Versions {
    pub min: u16,
    pub max: u16,
}

impl Versions {
    /// The versions of this build.
    pub const SUPPORTED: Versions = Versions { min: VERSION_MIN, max: VERSION_MAX };

    pub fn supports(self, version: u16) -> bool {
        (self.min..=self.max).contains(&version)
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.min == self.max { write!(f, "{}", self.min) } else { write!(f, "{} to {}", self.min, self.max) }
    }
}

/// The error message for a node that does not support the active version.
pub fn version_text(version: u16) -> String {
    format!(
        "the cluster is at version {version}, but this build supports {}: use a build that supports version {version}",
        Versions::SUPPORTED
    )
}
