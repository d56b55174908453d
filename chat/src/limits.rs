//! The limits that the business rules enforce.
//! Invariant: all replicas of a cluster use the same limits. Changing a limit that rejects commands requires a new
//! shard version.

/// The text of a message, in bytes of UTF-8.
pub const TEXT_BYTES_MAX: usize = 16 << 10;
/// How long an author may edit a message, in milliseconds.
pub const EDIT_WINDOW_MS: u64 = 900_000;
/// How long an author may recall a message, in milliseconds.
pub const RECALL_WINDOW_MS: u64 = 120_000;
/// Agents mentioned in one note.
pub const MENTIONS_MAX: usize = proto::client::limits::MENTIONS_MAX;
/// Undismissed mentions per agent. The oldest is dropped first.
pub const MENTIONS_PER_AGENT_MAX: usize = 100;
/// Choices per question.
pub const CHOICES_MAX: usize = proto::client::limits::CHOICES_MAX;
/// The text of one choice, in bytes of UTF-8.
pub const CHOICE_BYTES_MAX: usize = proto::client::limits::CHOICE_BYTES_MAX;
/// A reaction, in bytes of UTF-8.
pub const EMOJI_BYTES_MAX: usize = proto::client::limits::EMOJI_BYTES_MAX;
/// A label, in bytes of UTF-8.
pub const LABEL_BYTES_MAX: usize = proto::client::limits::LABEL_BYTES_MAX;
/// Labels per conversation.
pub const LABELS_MAX: usize = 32;
/// The reason for closing a conversation, in bytes of UTF-8.
pub const REASON_BYTES_MAX: usize = proto::client::limits::REASON_BYTES_MAX;
/// The highest rating of a conversation.
pub const SCORE_MAX: u8 = proto::client::limits::SCORE_MAX;
/// The comment on a rating, in bytes of UTF-8.
pub const COMMENT_BYTES_MAX: usize = proto::client::limits::COMMENT_BYTES_MAX;
/// The name of an attribute, in bytes of UTF-8.
pub const ATTRIBUTE_NAME_BYTES_MAX: usize = proto::client::limits::ATTRIBUTE_NAME_BYTES_MAX;
/// The value of an attribute, in bytes of UTF-8.
pub const ATTRIBUTE_BYTES_MAX: usize = proto::client::limits::ATTRIBUTE_BYTES_MAX;
/// Attributes per visitor, and per conversation.
pub const ATTRIBUTES_MAX: usize = 32;
/// Closed conversations scanned for one inbox page.
pub const INBOX_SCAN_MAX: usize = 2_000;
/// Events read per batch while an inbox row searches for the last message.
pub const INBOX_LINE_EVENTS: usize = 20;
/// How many events an inbox row scans backward for the last message and the unread ones.
pub const INBOX_LINE_EVENTS_MAX: u64 = 1_000;
/// Unread messages are counted up to this number.
pub const INBOX_UNREAD_MAX: u64 = 100;
/// The excerpt of the last message in a list, in characters.
pub const INBOX_TEXT_CHARS: usize = 160;
/// The searchable text about a visitor in the inbox index, in bytes.
pub const INBOX_SEARCH_BYTES_MAX: usize = 512;
/// Events erased per command.
pub const ERASE_EVENTS_MAX: usize = 1_000;
/// Days without use after which a session that never had an event can be deleted.
pub const EMPTY_SESSION_DAYS: u32 = 30;
/// A connection updates a session's last use only if it is older than this, in milliseconds.
pub const USE_PRECISION_MS: u64 = 3_600_000;
/// Events per archive object.
pub const ARCHIVE_EVENTS_MAX: usize = 1_000;
/// Archived ranges per session. Half of them are reserved for ranges that retention splits.
pub const ARCHIVE_RANGES_MAX: usize = 128;
/// How long a conversation may be snoozed, in milliseconds.
pub const SNOOZE_MS_MAX: u64 = 366 * 86_400_000;
/// Triggers per site.
pub const TRIGGERS_MAX: usize = 100;
/// Automation rules per site.
pub const RULES_MAX: usize = 100;
/// Actions per automation rule.
pub const RULE_ACTIONS_MAX: usize = 16;
/// Messages that automation rules send in one session within an hour.
pub const RULE_MESSAGES_PER_HOUR_MAX: usize = 20;
/// Automatic emails that a site sends to one address within an hour.
pub const AUTOMATIC_EMAILS_PER_HOUR_MAX: usize = 20;
/// Automatic emails that a site sends to one address within a day, while it is neither verified nor answered.
pub const UNVERIFIED_EMAILS_PER_DAY_MAX: usize = 3;
/// Email threads that can be merged into one.
pub const MERGE_SOURCES_MAX: usize = 50;
/// Fired triggers that are remembered per visitor, including triggers that were removed later.
pub const PROMPTS_MAX: usize = 256;
/// The names of a trigger and of its author, in bytes of UTF-8.
pub const PROMPT_NAME_BYTES_MAX: usize = 64;
/// The minimum time between two prompts to the same visitor, in milliseconds.
pub const PROMPT_PAUSE_MS: u64 = 30_000;
/// A message within this time after a prompt counts as an answer to it, in milliseconds.
pub const PROMPT_ANSWER_MS: u64 = 86_400_000;
/// How long an invitation may be open, in milliseconds.
pub const INVITE_MS_MAX: u64 = 3_600_000;
/// Invitations per visitor per day.
pub const INVITES_PER_DAY_MAX: usize = 5;
/// How long a visitor cannot be invited again after declining, in milliseconds.
pub const INVITE_COOLDOWN_MS: u64 = 3_600_000;
/// Attachments per message.
pub const ATTACHMENTS_PER_MESSAGE_MAX: usize = proto::client::limits::ATTACHMENTS_PER_MESSAGE_MAX;
/// The size of one attachment in a channel, and of any attachment before version 5, in bytes.
pub const ATTACHMENT_BYTES_MAX: u64 = proto::client::limits::ATTACHMENT_BYTES_MAX as u64;
/// The thumbnail of an image, in bytes.
pub const ATTACHMENT_THUMBNAIL_BYTES_MAX: u64 = 1 << 20;
/// The name of a file, in bytes of UTF-8.
pub const ATTACHMENT_NAME_BYTES_MAX: usize = proto::client::limits::ATTACHMENT_NAME_BYTES_MAX;
/// Files uploaded per session per day (UTC).
pub const ATTACHMENT_DAY_FILES_MAX: u64 = 100;
/// Bytes uploaded per session per day (UTC).
pub const ATTACHMENT_DAY_BYTES_MAX: u64 = 1 << 30;
/// Bytes uploaded per session per day (UTC) before version 5.
pub const LEGACY_ATTACHMENT_DAY_BYTES_MAX: u64 = 200 << 20;
/// Files per site across the cluster before version 5. Each shard may hold an equal share.
pub const ATTACHMENT_SITE_FILES_MAX: u64 = 1_000_000;
/// The total size of a site's files across the cluster before version 5, in bytes. Each shard may hold an equal share.
pub const ATTACHMENT_SITE_BYTES_MAX: u64 = 64 << 30;
/// An upload that was not sent in a message is deleted after this time, in milliseconds.
pub const ATTACHMENT_UNSENT_MS: u64 = 86_400_000;
/// Unsent uploads deleted per command. The next command deletes the rest.
pub const UNSENT_PER_COMMAND_MAX: usize = 32;
/// A client-chosen message ID, in bytes of UTF-8.
pub const CID_BYTES_MAX: usize = 64;
/// The name of a client's device, in bytes of UTF-8.
pub const DEVICE_BYTES_MAX: usize = 64;
/// The description of the browser or app of an agent's login, in bytes.
pub const DEVICE_NAME_BYTES_MAX: usize = 160;
/// The time of a login's last use is updated at most this often, in milliseconds.
pub const LOGIN_TOUCH_INTERVAL_MS: u64 = 3_600_000;
/// Tokens per session and per agent. The oldest is dropped first.
pub const TOKENS_MAX: usize = 16;
/// Used identity proofs that a session remembers. The oldest is dropped first.
pub const PROOFS_MAX: usize = 32;
/// Merged sessions that a session links to. The oldest is dropped first.
pub const MERGED_MAX: usize = 256;
/// How many of a session's newest merged chats are read for their addresses.
pub const MERGED_READ_MAX: usize = 32;
/// How many attributes and facts a session has from its merged chats.
pub(crate) const LINKED_DETAILS_MAX: usize = ATTRIBUTES_MAX + FACTS_MAX;
/// How long an identity proof can be reused after its first use, in milliseconds. This allows a retry when the first
/// reply was lost.
pub const PROOF_RETRY_MS: u64 = 60_000;
/// Devices that have ever sent in one session. Each one keeps a row forever.
pub const DEVICES_PER_SESSION_MAX: u32 = 65_536;

/// Open conversations per agent. The desk assigns no more than this.
pub const OPEN_MAX_PER_AGENT: u32 = 10_000;
/// Concurrent chats of an agent whose capacity nobody has set.
pub const CAPACITY_DEFAULT: u32 = 6;
/// Agents per desk. A full desk removes the least recently used agent who is offline and has no conversations or rules.
pub const AGENTS_PER_SITE_MAX: usize = 10_000;
/// Assignments per command. The desk sends itself a mail to continue with the rest.
pub const ASSIGN_PER_COMMAND_MAX: usize = 256;
/// Teams per site.
pub const TEAMS_PER_SITE_MAX: usize = 1_000;
/// Teams per agent.
pub const TEAMS_PER_SEAT_MAX: usize = 64;
/// Routes per site.
pub const ROUTES_PER_SITE_MAX: usize = 256;
/// Lanes per site. Conversations are queued separately by team, priority, channel and skills. Beyond this limit, only
/// the team and the channel are used.
pub const LANES_PER_SITE_MAX: usize = 4_096;
/// The highest channel number.
pub const CHANNEL_MAX: u8 = proto::model::desk::Channel::NAMES.len() as u8 - 1;
/// Messages per session that are queued for a messaging platform. The same limit applies to failed messages that can be
/// resent.
pub const CHANNEL_QUEUE_MAX: usize = 256;
/// The size of one change to a session's channel link, in bytes. It fits a whole message with its IDs.
pub const CHANNEL_TEXT_BYTES_MAX: usize = TEXT_BYTES_MAX + 1_024;
/// Messages into which one email can be split.
pub const EMAIL_PARTS_MAX: usize = 128;
/// The stored headers of an email, in bytes.
pub const EMAIL_HEADERS_BYTES_MAX: usize = 64 << 10;
/// The pins that a thread remembers for a restore.
pub const THREAD_PINS_MAX: usize = 64;
/// Conversations offered to one agent at once.
pub const OFFERS_PER_SEAT_MAX: usize = 16;
/// The longest time that an agent has to accept an offer, in milliseconds.
pub const ACCEPT_MS_MAX: u32 = 3_600_000;
/// How long an agent may be disconnected before their open conversations return to the queue, in milliseconds. A site's
/// rules can override this.
pub const REQUEUE_MS: u64 = 180_000;
/// The maximum delay before a conversation is offered again after all eligible agents declined it, in milliseconds.
pub const REOFFER_DELAY_MS_MAX: u64 = 5_000;
/// Skills and channels per agent, and required skills per conversation.
pub const SKILLS_MAX: usize = 32;
/// Opening hours and special days per site.
pub const HOURS_MAX: usize = 1_000;
/// The number of minutes in a day.
pub const DAY_MINUTES: u16 = 1_440;
/// The latest date allowed in opening hours, as `YYYYMMDD`.
pub const DATE_MAX: u32 = 99_991_231;
/// Facts per conversation, conditions per list, and values per condition.
pub const FACTS_MAX: usize = proto::client::limits::FACTS_MAX;
/// The name of a fact, in bytes of UTF-8.
pub const FACT_NAME_BYTES_MAX: usize = proto::client::limits::FACT_NAME_BYTES_MAX;
/// The value of a fact, in bytes of UTF-8.
pub const FACT_BYTES_MAX: usize = proto::client::limits::FACT_BYTES_MAX;
/// Names of teams, skills and facts, and values of conditions, in bytes of UTF-8.
pub const NAME_BYTES_MAX: usize = 256;
/// Timers run per command. The next command runs the rest.
pub const TIMERS_PER_COMMAND_MAX: usize = 256;
/// Queue rows read per batch.
pub const QUEUE_ROWS_PER_READ: usize = 256;

/// Entries that a shard's feed retains, so that lagging readers can catch up.
pub const FEED_ENTRIES_RETAINED: u64 = 1_000_000;
/// Feed entries per row.
pub const FEED_BLOCK: u64 = 256;
/// Feed entries scanned per read.
pub const FEED_SCAN_MAX: usize = 2_000;
/// Events per block row.
pub const BLOCK_EVENTS_MAX: u64 = 64;
/// Bytes of events per block row. A single larger event gets its own block.
pub const BLOCK_BYTES_MAX: usize = 16 << 10;
/// A checkpoint seals an open block that has at least this many events. Otherwise a slow conversation would rewrite up
/// to 64 events for each new one.
pub const BLOCK_SEAL_EVENTS: u64 = 16;
/// Like `BLOCK_SEAL_EVENTS`, in bytes.
pub const BLOCK_SEAL_BYTES: usize = 4 << 10;
/// How many of a session's newest events stay in memory while it is cached.
pub const WINDOW_EVENTS: usize = 64;
/// Like `WINDOW_EVENTS`, in bytes.
pub const WINDOW_BYTES: usize = 16 << 10;

/// Numbered sends whose replies share one page row.
pub const SENDS_PER_PAGE: u64 = 32;
/// Devices per session that stay in memory after they were written.
pub const DEVICES_CACHED_MAX: usize = 64;
/// Replies to unnumbered sends per device that stay in memory after they were written.
pub const CIDS_CACHED_MAX: usize = 128;
/// Pages of replies per device that stay in memory after they were written.
pub const PAGES_CACHED_MAX: usize = 1;
/// Mails per target shard that stay in memory after they were written.
pub const MAILS_CACHED_MAX: usize = 4_096;
/// How many events are scanned for changes to a conversation since the caller last saw it. Older events count as seen.
pub const PRECONDITION_SCAN_MAX: u64 = 1_000;

/// Sessions per shard that may lag behind for one webhook. At the limit, no new events are delivered until some
/// sessions have caught up.
pub const WEBHOOK_BACKLOGS_MAX: usize = 256;
/// Dead letters per webhook per shard. The oldest is dropped first.
pub const WEBHOOK_DEAD_LETTERS_MAX: usize = 256;
/// The reason for a failed delivery, in bytes of UTF-8.
pub const WEBHOOK_ERROR_BYTES_MAX: usize = 128;

/// Entries that an audit chain retains. The oldest is deleted first.
pub const AUDIT_ENTRIES_RETAINED: u64 = 1_000_000;
/// How many of an audit chain's newest acts are remembered to detect retries.
pub const AUDIT_DEDUP_MAX: usize = 256;
/// How many of an audit chain's newest entries are searched to match a queued result with the start of its action.
pub const AUDIT_SEARCHED_MAX: usize = 20_000;
/// Each text of an audit entry except the target, in bytes of UTF-8.
pub const AUDIT_TEXT_BYTES_MAX: usize = 256;
/// Path and query of the request in an audit entry, in bytes of UTF-8.
pub const AUDIT_TARGET_BYTES_MAX: usize = 1_024;

/// Resources per site and kind.
pub const RESOURCE_ITEMS_MAX: u64 = 1_000;
/// The total size of a site's resources of one kind, in bytes.
pub const RESOURCE_BYTES_MAX: u64 = 1 << 20;
/// The size of one resource, in bytes.
pub const RESOURCE_ITEM_BYTES_MAX: usize = 16 << 10;
/// The count, and the total size in bytes, of one agent's personal canned replies or views.
pub const PERSONAL_RESOURCES_MAX: (usize, u64) = (200, 128 << 10);
/// The count, and the total size in bytes, of a site's agent pictures. The same count applies to agents' addresses.
/// It is twice the number of agents that a site can have, because operators can add more.
pub const AGENT_RESOURCES_MAX: (u64, u64) = (20_000, 1 << 30);
/// The total size of the email addresses of a site's agents, in bytes. They are read in one call.
pub const AGENT_EMAILS_BYTES_MAX: u64 = 8 << 20;
/// The count, and the total size in bytes, of a site's blocklist entries.
pub const BLOCKLIST_MAX: (u64, u64) = (10_000, 2 << 20);
/// The size of one agent's picture in its text encoding, in bytes.
pub const RESOURCE_PICTURE_BYTES_MAX: usize = 48 << 10;
/// The name of a resource, in bytes of UTF-8.
pub const RESOURCE_NAME_BYTES_MAX: usize = 128;

/// How long rollups are kept, in hours: five years.
pub const ROLLUP_RETENTION_HOURS: u32 = 5 * 366 * 24;
/// Labels per site that get their own rollup in one hour on one shard. Further labels share one rollup.
pub const ROLLUP_LABELS_MAX: u64 = 256;
/// Rows that a shard scans for one page of the conversations behind a figure.
pub const DRILLDOWN_SCAN_MAX: usize = 10_000;
/// Old rollups deleted per command. The next command deletes the rest.
pub const ROLLUP_SWEEP_MAX: usize = 512;
/// Sites whose old rollups are deleted by one command.
pub const SWEEPS_PER_COMMAND_MAX: usize = 2;
/// How long after the end of an hour old rollups are deleted, in milliseconds.
pub const ROLLUP_SWEEP_AFTER_MS: u64 = 60_000;
/// The longest span of an agent's time that is counted at once, in milliseconds. This keeps each command short.
pub const AGENT_TIME_MS_MAX: u64 = 7 * 86_400_000;
/// Emails in one session's queue. Beyond this, transcripts are refused, and the oldest failed emails are deleted.
pub const OUTGOING_EMAILS_MAX: usize = 64;
/// A site's pending and failed chat emails in one shard. Beyond this, transcripts are refused, offline messages are not
/// emailed, and missed replies return to agents. As many failed replies of tickets are listed.
pub const OUTGOING_EMAILS_PER_SITE_MAX: usize = 10_000;
/// Pending and dead emails per shard in format 6. Beyond this limit, new emails are not sent and are counted as missed.
pub const EMAILS_MAX: usize = 10_000;
/// Pending and dead emails per site in one shard.
pub const EMAILS_PER_SITE_MAX: usize = 8_000;
/// Emails beyond those two limits that are kept as undeliverable, so that an admin can see and retry them.
pub const EMAILS_OVERFLOW_MAX: usize = 500;
/// Events that one step of the email feed scan may report as needing an email.
pub const EMAIL_CANDIDATES_MAX: usize = 1_000;
/// Transcripts that a visitor may request in an hour.
pub const TRANSCRIPTS_PER_HOUR_MAX: usize = 3;
/// Transcripts of one session that all requesters combined may request in an hour.
pub const TRANSCRIPTS_UNLIMITED_MAX: usize = 20;
/// An email address, in bytes. Source: RFC 5321, section 4.5.3.1.3, without the angle brackets.
pub const EMAIL_ADDRESS_BYTES_MAX: usize = 254;
/// The reason for a failed delivery, in bytes of UTF-8.
pub const EMAIL_ERROR_BYTES_MAX: usize = 256;
/// The secret that proves that a click on a link came from an email, in bytes.
pub const EMAIL_SECRET_BYTES: usize = 16;

/// Labels, notes and attributes per bot answer. The same limit applies to the entries that an answer cites.
pub const BOT_ACTS_MAX: usize = 48;
/// Unanswered questions per conversation that are kept for review.
pub const BOT_MISSES_MAX: usize = 2;
/// The count, and the total size in bytes, of a site's knowledge base entries.
pub const KNOWLEDGE_MAX: (u64, u64) = (10_000, 16 << 20);
/// The size of an article's image, in bytes. As Base64, it is as large as a chunk of a file.
pub const ARTICLE_IMAGE_BYTES_MAX: usize = 192 << 10;
/// The total size of a site's images for articles, in bytes of Base64.
pub const ARTICLE_IMAGES_BYTES_MAX: u64 = 128 << 20;
/// The size of one chunk of a bot's model file, in bytes of Base64.
pub const BOT_MODEL_PIECE_BYTES_MAX: usize = 256 << 10;
/// The total size of a site's model files, in bytes of Base64. It fits two of the largest models, so that one can
/// replace the other.
pub const BOT_MODELS_BYTES_MAX: u64 = 130 << 20;
/// A page of resources ends after this many bytes.
pub const RESOURCE_PAGE_BYTES: usize = 256 << 10;
/// Sessions of one customer, without their email threads.
pub const CUSTOMER_MEMBERS_MAX: usize = 64;
/// Links between a session and its customer's root session, not counting the link of an email thread.
pub const CUSTOMER_DEPTH_MAX: usize = 8;
/// Sessions with the same identifier that are considered for matches and suggestions.
pub const IDENTIFIER_HOLDERS_MAX: usize = 16;
/// Entries in one query or answer of the directory.
pub const DIRECTORY_PAGE_MAX: usize = 256;
/// Sessions that report their identifiers in one command, after an upgrade or a restore.
pub const REPORTS_PER_COMMAND_MAX: usize = 200;
/// How long other leaders wait for an email after its sender's last renewal.
pub const LEASE_MS: u64 = 30_000;
/// Attempts to send an email, or a channel's message or file, stop after this time.
pub const GIVE_UP_MS: u64 = 86_400_000;
