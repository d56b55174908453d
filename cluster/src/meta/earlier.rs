//! Lists the meta group's behaviors that began with a format version up to `SERVED_MIN`.
//! Invariant: a version never changes here, because replaying a released log must give the outcomes that were
//! acknowledged.

proto::features! {
    /// A behavior that every served version has. Only a replayed log, or a restored backup, can be from before it.
    pub(super) enum OldFeature;

    /// Agents' accounts can be changed, and their logins are tracked.
    Accounts = 2,
    /// The node that has the founder's token is recorded.
    FounderNode = 2,
    /// The time at which a retention period changed is recorded.
    RetentionChanges = 2,
    /// Idempotency keys are stored by site.
    SiteIdempotencyKeys = 2,

    /// Settings have revisions.
    Revisions = 4,
    /// The meta group enforces the limits of a site and the rule for lowering a role. Nodes check both in every
    /// version.
    StrictAccounts = 4,

    /// Each site has a directory of customers and emails.
    Directory = 5,
    /// The time of a new end-to-end setup is recorded. Key numbers restart at 1, so they cannot tell setups apart.
    KeysReplaced = 5,
    /// Personal resources are stored per agent, and the limits of a site fit a large team.
    LargeTeams = 5,
    /// Quotas do not count toward `SETTINGS_MAX`. The number of sites limits them.
    QuotasExempt = 5,
    /// A removed agent's record keeps their identity at the provider. If they had none, a node can store another hash
    /// by which to recognize them, once.
    RemovedIdentities = 5,
    /// Closing a site empties its stored responses.
    ResponsesCleared = 5,
    /// The meta group records the changes that a restore must repeat.
    RestoreRecords = 5,
    /// One site cannot use up the plug-in modules or idempotency keys of the cluster.
    SiteShares = 5,
    /// The join tokens of removed nodes are deleted.
    TokenCleanup = 5,

    /// Leaders move to the zone in the setting `leader_zone`. Older nodes would take their shards back.
    LeaderZone = 6,
}
