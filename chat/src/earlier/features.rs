//! Lists the behaviors that began with a format version up to `SERVED_MIN`.
//! Invariant: a version never changes here, because replaying a released log must give the outcomes that were
//! acknowledged.

proto::features! {
    /// A behavior that every served version has. Only a replayed log, or a restored backup, can be from before it.
    pub(crate) enum OldFeature;

    /// A blocked visitor cannot change their page data.
    BlockedFacts = 2,
    /// Shards keep the index for the inbox lists.
    InboxIndex = 2,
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

    /// Notes can be changed.
    EditableNotes = 4,
    /// Sessions have keys that sign their emails' links, and logouts and merges revoke them.
    EmailKeys = 4,
    /// Customers who never had a conversation are listed.
    ListedContacts = 4,
    /// A reaction can have more than 32 bytes.
    LongEmojis = 4,
    /// The channels from Telegram on.
    MoreChannels = 4,
    /// Shards enforce the limits of personal resources. Nodes check them in every version.
    PersonalLimits = 4,
    /// SLAs, reports by channel, and tracking visitors who left the queue.
    Sla = 4,
    /// Plug-ins, API keys and supervisors snooze and wake an agent's conversation.
    SystemSnooze = 4,
    /// A closed conversation keeps its counters, so that the close can be undone.
    UndoneCloses = 4,

    /// A reply window starts at the platform's time, and a message that quotes a deleted one is stored without the
    /// quote.
    ChannelContext = 5,
    /// A closed conversation asks for a rating on its channel.
    ChannelRatings = 5,
    /// Bots store the state of their dialogs.
    Dialog = 5,
    /// Each site has a directory of customers and emails.
    Directory = 5,
    /// Reports record which conversations were counted.
    Drilldown = 5,
    /// An email is kept as undeliverable if the queue has no room for it.
    EmailOverflow = 5,
    /// A session notifies the desk of an erasure, with `Mail::Erased`.
    ErasureMail = 5,
    /// A session can hold messages. Earlier releases would mistake them for files.
    HeldMessages = 5,
    /// A verified identity is stored apart from the attributes.
    Identity = 5,
    /// History imports.
    Import = 5,
    /// `InheritedRow` and `Mail::MergeErased`.
    InheritedDetails = 5,
    /// Files of up to `LARGE_FILE_BYTES_MAX`, and without a limit on the files of a site.
    LargeFiles = 5,
    /// Personal resources are stored per agent, and the limits of a site fit a large team.
    LargeTeams = 5,
    /// A platform's file or note is refused if its sender was erased in the meantime.
    LateFilesRefused = 5,
    /// A platform's senders who never had a conversation are listed.
    ListedSenders = 5,
    /// Report data is kept for five years.
    LongReports = 5,
    /// An erasure clears the reasons of a session's failed deliveries. Release 0.3.0 stored a plug-in's error there,
    /// which can quote the visitor.
    ReasonsErased = 5,
    /// An agent's statistics include only the time in which the conversation was theirs.
    Tenure = 5,
    /// Email threads and headers.
    Threads = 5,
    /// Ticket numbers and fields, SLA targets per channel, and queuing emails behind live chats.
    Tickets = 5,
    /// Erasing a visitor also deletes their unsent uploads, and stops those in progress.
    UploadsErased = 5,

    /// Each email has its own audience, and threads can be linked.
    Audiences = 6,
    /// One gate decides about all automatic texts.
    AutomaticGate = 6,
    /// A bot's conversation gets a ticket number when a rule needs it.
    BotNumbers = 6,
    /// A later run of an import connects email conversations to a mailbox.
    ImportReconnect = 6,
    /// Routing and bots see the customer's attributes, and never a page fact in their place.
    KnownCustomer = 6,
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
    /// A ticket survives when its visitor signs in, and can be merged or given to another customer.
    TicketMoves = 6,
    /// A conversation knows whose turn it is.
    Turns = 6,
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
}
