//! The limits of the rules.
//! Invariant: all replicas of a cluster use the same limits. Changing one that refuses commands needs a new shard version.

/// The text of a message, in bytes of UTF-8.
pub const TEXT_BYTES_MAX: usize = 16 << 10;
/// How long an author may edit a message, in milliseconds.
pub const EDIT_WITHIN_MS: u64 = 900_000;
/// How long an author may recall a message, in milliseconds.
pub const RECALL_WITHIN_MS: u64 = 120_000;
/// Agents that one note mentions.
pub const MENTIONS_MAX: usize = proto::client::limits::MENTIONS_MAX;
/// Mentions that an agent has not dismissed; the oldest is dropped first.
pub const MENTIONS_PER_AGENT_MAX: usize = 100;
/// Choices of one question.
pub const CHOICES_MAX: usize = proto::client::limits::CHOICES_MAX;
/// The text of one choice, in bytes of UTF-8.
pub const CHOICE_BYTES_MAX: usize = proto::client::limits::CHOICE_BYTES_MAX;
/// A reaction, bytes of UTF-8.
pub const EMOJI_BYTES_MAX: usize = proto::client::limits::EMOJI_BYTES_MAX;
/// A label, bytes of UTF-8.
pub const LABEL_BYTES_MAX: usize = proto::client::limits::LABEL_BYTES_MAX;
/// Labels of one conversation.
pub const LABELS_MAX: usize = 32;
/// The reason for closing a conversation, in bytes of UTF-8.
pub const REASON_BYTES_MAX: usize = proto::client::limits::REASON_BYTES_MAX;
/// The best rating of a conversation.
pub const SCORE_MAX: u8 = proto::client::limits::SCORE_MAX;
/// The comment with a rating, in bytes of UTF-8.
pub const COMMENT_BYTES_MAX: usize = proto::client::limits::COMMENT_BYTES_MAX;
/// The name of an attribute, bytes of UTF-8.
pub const ATTRIBUTE_NAME_BYTES_MAX: usize = proto::client::limits::ATTRIBUTE_NAME_BYTES_MAX;
/// The value of an attribute, bytes of UTF-8.
pub const ATTRIBUTE_BYTES_MAX: usize = proto::client::limits::ATTRIBUTE_BYTES_MAX;
/// Attributes of a visitor, and also of a conversation.
pub const ATTRIBUTES_MAX: usize = 32;
/// Closed conversations that are read for one page of an inbox.
pub const INBOX_LOOKS_MAX: usize = 2_000;
/// Events that a list reads at once when it looks for the last message.
pub const INBOX_LINE_EVENTS: usize = 20;
/// How many events back a list looks for the last message and the unread ones.
pub const INBOX_LINE_EVENTS_MAX: u64 = 1_000;
/// Unread messages are counted up to this number.
pub const INBOX_UNREAD_MAX: u64 = 100;
/// The excerpt of the last message in a list, in characters.
pub const INBOX_TEXT_CHARS: usize = 160;
/// The searchable text about a visitor in the inbox's index, in bytes.
pub const INBOX_WHO_BYTES_MAX: usize = 512;
/// Events that one command erases.
pub const ERASE_EVENTS_MAX: usize = 1_000;
/// Events in one object of the archive.
pub const ARCHIVE_EVENTS_MAX: usize = 1_000;
/// Archived ranges of one session. Half of them are reserved for the ranges that retention splits.
pub const ARCHIVE_RANGES_MAX: usize = 128;
/// How long a conversation may be snoozed, in milliseconds.
pub const SNOOZE_MS_MAX: u64 = 366 * 86_400_000;
/// Triggers of a site.
pub const TRIGGERS_MAX: usize = 100;
/// Triggers that have spoken to a visitor, including those that were removed since.
pub const PROMPTS_MAX: usize = 256;
/// The names of a trigger and of its author, in bytes of UTF-8.
pub const PROMPT_NAME_BYTES_MAX: usize = 64;
/// The shortest time between the prompts of two triggers to one visitor, in milliseconds.
pub const PROMPT_PAUSE_MS: u64 = 30_000;
/// A message within this time after a prompt counts as an answer to it, in milliseconds.
pub const PROMPT_ANSWER_MS: u64 = 86_400_000;
/// How long an invitation may be open, in milliseconds.
pub const INVITE_MS_MAX: u64 = 3_600_000;
/// Invitations to one visitor within a day.
pub const INVITES_PER_DAY_MAX: usize = 5;
/// How long a visitor who declined is not invited again, in milliseconds.
pub const DECLINED_MS: u64 = 3_600_000;
/// Files of one message.
pub const ATTACHMENTS_PER_MESSAGE_MAX: usize = proto::client::limits::ATTACHMENTS_PER_MESSAGE_MAX;
/// One file, in bytes.
pub const ATTACHMENT_BYTES_MAX: u64 = proto::client::limits::ATTACHMENT_BYTES_MAX as u64;
/// The thumbnail of an image, in bytes.
pub const ATTACHMENT_THUMBNAIL_BYTES_MAX: u64 = 1 << 20;
/// The name of a file, bytes of UTF-8.
pub const ATTACHMENT_NAME_BYTES_MAX: usize = proto::client::limits::ATTACHMENT_NAME_BYTES_MAX;
/// Files that are uploaded into one session in one day (UTC).
pub const ATTACHMENT_DAY_FILES_MAX: u64 = 100;
/// Bytes that are uploaded into one session in one day (UTC).
pub const ATTACHMENT_DAY_BYTES_MAX: u64 = 200 << 20;
/// Files of a site in the whole cluster; each shard may hold its share.
pub const ATTACHMENT_SITE_FILES_MAX: u64 = 1_000_000;
/// Bytes of a site's files in the whole cluster; each shard may hold its share.
pub const ATTACHMENT_SITE_BYTES_MAX: u64 = 64 << 30;
/// An uploaded file that no message has named is deleted after this time, in milliseconds.
pub const ATTACHMENT_UNSENT_MS: u64 = 86_400_000;
/// Unsent files that one command deletes; the next command continues.
pub const UNSENT_PER_COMMAND_MAX: usize = 32;
/// A client's own message id, bytes of UTF-8.
pub const CID_BYTES_MAX: usize = 64;
/// The name of a client's device, bytes of UTF-8.
pub const DEVICE_BYTES_MAX: usize = 64;
/// The description of the browser or app of an agent's login, in bytes.
pub const DEVICE_NAME_BYTES_MAX: usize = 160;
/// The time of a login's last use is updated at most this often, in milliseconds.
pub const LOGIN_SEEN_EVERY_MS: u64 = 3_600_000;
/// Tokens per session and per agent; the oldest is dropped first.
pub const TOKENS_MAX: usize = 16;
/// Used proofs of identity that a session remembers; the oldest is dropped first.
pub const PROOFS_MAX: usize = 32;
/// Merged sessions that a session names; the oldest is dropped first.
pub const MERGED_MAX: usize = 256;
/// How long after its first use a proof may open a session again, in milliseconds, because the first answer may have been lost.
pub const PROOF_AGAIN_MS: u64 = 60_000;
/// Devices that have ever sent in one session. Each keeps one row for ever.
pub const DEVICES_PER_SESSION_MAX: u32 = 65_536;

/// Open conversations of one agent; the desk assigns no more.
pub const OPEN_MAX_PER_AGENT: u32 = 10_000;
/// Agents at a site's desk. If it is full, the agent who has been unused for longest is removed: offline, without conversations or rules.
pub const AGENTS_PER_SITE_MAX: usize = 10_000;
/// Assignments that one command may make. A mail of the desk to itself continues with the rest.
pub const ASSIGN_PER_COMMAND_MAX: usize = 256;
/// Teams of a site.
pub const TEAMS_PER_SITE_MAX: usize = 1_000;
/// Teams of a seat.
pub const TEAMS_PER_SEAT_MAX: usize = 64;
/// Routes of a site.
pub const ROUTES_PER_SITE_MAX: usize = 256;
/// Lanes of a site: conversations wait apart by team, priority, channel and skills. Beyond this limit only team and channel count.
pub const LANES_PER_SITE_MAX: usize = 4_096;
/// The highest number of a channel.
pub const CHANNEL_MAX: u8 = proto::model::desk::Channel::NAMES.len() as u8 - 1;
/// Messages of a session that wait for a messaging platform, and failed ones that can be resent.
pub const CHANNEL_QUEUE_MAX: usize = 256;
/// The size of one change to a session's channel link, in bytes: a whole message, with its ids.
pub const CHANNEL_TEXT_BYTES_MAX: usize = TEXT_BYTES_MAX + 1_024;
/// Conversations offered to one agent at once.
pub const OFFERS_PER_SEAT_MAX: usize = 16;
/// The longest time that an agent has to accept an offer, in milliseconds.
pub const ACCEPT_MS_MAX: u32 = 3_600_000;
/// An agent without a socket loses open conversations to the queue after this time, in milliseconds, unless the site's rules say otherwise.
pub const REQUEUE_MS: u64 = 180_000;
/// A conversation that was declined by the only agents who could take it is offered again after this time at the latest, in milliseconds.
pub const ASIDE_MS_MAX: u64 = 5_000;
/// Skills and channels of a seat, and skills that a conversation asks for.
pub const SKILLS_MAX: usize = 32;
/// Opening hours and special days of a site.
pub const HOURS_MAX: usize = 1_000;
/// The minutes of a day.
pub const DAY_MINUTES: u16 = 1_440;
/// The last date in opening hours, as `YYYYMMDD`.
pub const DATE_MAX: u32 = 99_991_231;
/// Facts of a conversation, conditions of a route, and values of a condition.
pub const FACTS_MAX: usize = proto::client::limits::FACTS_MAX;
/// The name of a fact, in bytes of UTF-8.
pub const FACT_NAME_BYTES_MAX: usize = proto::client::limits::FACT_NAME_BYTES_MAX;
/// The value of a fact, in bytes of UTF-8.
pub const FACT_BYTES_MAX: usize = proto::client::limits::FACT_BYTES_MAX;
/// Names of teams, skills and facts, and values of conditions, in bytes of UTF-8.
pub const NAME_BYTES_MAX: usize = 256;
/// Timers that one command runs; the next command continues.
pub const DUE_PER_COMMAND_MAX: usize = 256;
/// Rows of the queue that are read at once.
pub const QUEUE_ROWS_PER_READ: usize = 256;

/// Entries that the feed of a shard keeps, so that readers that are behind can catch up.
pub const FEED_KEPT: u64 = 1_000_000;
/// Entries of the feed in one row.
pub const FEED_BLOCK: u64 = 256;
/// Entries of the feed that one read goes through.
pub const FEED_SCAN_MAX: usize = 2_000;
/// Events in one block row.
pub const BLOCK_EVENTS_MAX: u64 = 64;
/// Bytes of events in one block row; a single larger event has a block of its own.
pub const BLOCK_BYTES_MAX: usize = 16 << 10;
/// A checkpoint closes an open block that has at least this many events. Otherwise slow conversations would rewrite up to 64 events for each new one.
pub const BLOCK_SEAL_EVENTS: u64 = 16;
/// As `BLOCK_SEAL_EVENTS`, in bytes.
pub const BLOCK_SEAL_BYTES: usize = 4 << 10;
/// Newest events kept in memory while a session is cached.
pub const WINDOW_EVENTS: usize = 64;
/// As `WINDOW_EVENTS`, in bytes.
pub const WINDOW_BYTES: usize = 16 << 10;

/// Numbered sends whose answers share one page row.
pub const PAGE_SENDS: u64 = 32;
/// Devices per session that stay in memory after they were written.
pub const DEVICES_CACHED_MAX: usize = 64;
/// Answers to unnumbered sends per device that stay in memory after they were written.
pub const CIDS_CACHED_MAX: usize = 128;
/// Pages of answers per device that stay in memory after they were written.
pub const PAGES_CACHED_MAX: usize = 1;
/// Mails per target shard that stay in memory after they were written.
pub const MAILS_CACHED_MAX: usize = 4_096;
/// How many events are searched for changes of a conversation since the caller looked. Older ones count as seen.
pub const SEEN_LOOK_MAX: u64 = 1_000;

/// Sessions of one shard that may lag for one webhook. At the limit, no new events are delivered until some have caught up.
pub const WEBHOOK_LAGS_MAX: usize = 256;
/// Dead letters of one webhook in one shard; the oldest is dropped first.
pub const WEBHOOK_DEAD_MAX: usize = 256;
/// The reason for a failed delivery, in bytes of UTF-8.
pub const WEBHOOK_WHY_BYTES_MAX: usize = 128;

/// Entries that an audit chain keeps; the oldest is deleted first.
pub const AUDIT_KEPT: u64 = 1_000_000;
/// The newest acts of an audit chain that are remembered, to recognise repetitions.
pub const AUDIT_SEEN_MAX: usize = 256;
/// Each text of an audit entry except the target, in bytes of UTF-8.
pub const AUDIT_TEXT_BYTES_MAX: usize = 256;
/// Path and query of the request in an audit entry, in bytes of UTF-8.
pub const AUDIT_TARGET_BYTES_MAX: usize = 1_024;

/// Resources of a site of one kind.
pub const RESOURCE_ITEMS_MAX: u64 = 1_000;
/// All resources of a site of one kind, in bytes.
pub const RESOURCE_BYTES_MAX: u64 = 1 << 20;
/// One resource, in bytes.
pub const RESOURCE_ITEM_BYTES_MAX: usize = 16 << 10;
/// One agent's personal canned replies or views: their number, and their size in bytes.
pub const PERSONAL_RESOURCES_MAX: (usize, u64) = (200, 128 << 10);
/// The same for all agents of a site together. The rest of the site's limit is reserved for shared resources.
pub const ALL_PERSONAL_RESOURCES_MAX: (usize, u64) = (900, 896 << 10);
/// The picture of one agent, in bytes of its text form.
pub const RESOURCE_PICTURE_BYTES_MAX: usize = 48 << 10;
/// All pictures of a site's agents, in bytes.
pub const RESOURCE_PICTURES_BYTES_MAX: u64 = 48 << 20;
/// The name of a resource, in bytes of UTF-8.
pub const RESOURCE_NAME_BYTES_MAX: usize = 128;

/// How long roll-ups are kept, in hours: 400 days.
pub const ROLLUP_HOURS_KEPT: u32 = 400 * 24;
/// Labels of a site that are counted apart in one hour of one shard. Further ones are counted together.
pub const ROLLUP_LABELS_MAX: u64 = 256;
/// Old roll-ups that one command deletes; the next command continues.
pub const ROLLUP_SWEEP_MAX: usize = 512;
/// Sites whose old roll-ups are deleted by one command.
pub const SWEEPS_PER_COMMAND_MAX: usize = 2;
/// How long after the end of an hour old roll-ups are deleted, in milliseconds.
pub const ROLLUP_SWEEP_AFTER_MS: u64 = 60_000;
/// The longest time of an agent that is counted at once, in milliseconds, so that no command takes long.
pub const AGENT_TIME_MS_MAX: u64 = 7 * 86_400_000;
/// E-mails of one shard that wait or are dead. Beyond this limit new ones are counted as missed, and not sent.
pub const EMAILS_MAX: usize = 10_000;
/// E-mails of one site in a shard that wait or are dead.
pub const EMAILS_OF_SITE_MAX: usize = 8_000;
/// Events that one step may report for e-mails.
pub const EMAIL_FOUND_MAX: usize = 1_000;
/// Transcripts that a visitor may request in an hour.
pub const EMAIL_ASKS_PER_HOUR_MAX: usize = 3;
/// Transcripts of one session that all people together may request in an hour.
pub const EMAIL_ASKS_UNLIMITED_MAX: usize = 20;
/// An e-mail address, in bytes. Source: RFC 5321, section 4.5.3.1.3, less the brackets.
pub const EMAIL_ADDRESS_BYTES_MAX: usize = 254;
/// The reason for a failed delivery, in bytes of UTF-8.
pub const EMAIL_WHY_BYTES_MAX: usize = 256;
/// The secret that proves that a click on a link came from an e-mail, in bytes.
pub const EMAIL_SECRET_BYTES: usize = 16;

/// Most labels, notes and attributes that go with one answer of a bot, and most entries that it names.
pub const BOT_ACTS_MAX: usize = 48;
/// Most unanswered questions of one conversation that are kept for review.
pub const BOT_MISSES_MAX: usize = 2;
/// Most entries of a site's knowledge base, and their bytes.
pub const KNOWLEDGE_MAX: (u64, u64) = (10_000, 16 << 20);
/// Bytes of one piece of a bot's model file, in Base64.
pub const BOT_MODEL_PIECE_BYTES_MAX: usize = 256 << 10;
/// Bytes of all model files of a site, in Base64: two of the largest, so that one can replace the other.
pub const BOT_MODELS_BYTES_MAX: u64 = 130 << 20;
/// Bytes after which a page of resources ends.
pub const RESOURCE_PAGE_BYTES: usize = 256 << 10;
