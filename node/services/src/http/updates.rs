//! Conditional writes for updates that read a stored value, merge a request into it and write it back.
//! Invariant: a write is refused if the value has changed since it was read, and the update then starts again.

use crate::app::App;
use crate::audit::new_action_id;
use cluster::meta::STALE_REVISION;
use node_base::http::problem::Problem;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use proto::ids::SiteId;
use proto::log::command::{ConfigChange, MetaCommand, SecretBytes, SiteChange};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::peer::MetaReply;
use proto::version::Feature;
use std::collections::BTreeMap;

/// An attempt fails only if another update succeeded, so this many simultaneous updates all take effect.
const ATTEMPTS_MAX: usize = 16;
const CONFLICT_TEXT: &str = "another request is changing the same item: try again";

/// Repeats `attempt` while it returns [`conflict`]. Each attempt must read the stored value again.
/// # Errors
/// Those of `attempt`, including the conflict of the last one.
pub async fn retry_on_conflict<T, F>(attempt: impl Fn() -> F) -> Result<T, Problem>
where
    F: Future<Output = Result<T, Problem>>,
{
    for _ in 0..ATTEMPTS_MAX {
        match Box::pin(attempt()).await {
            Err(problem) if problem.detail == CONFLICT_TEXT => {}
            result => return result,
        }
    }
    Err(conflict())
}

/// The error of an attempt whose stored value has changed since it was read.
pub fn conflict() -> Problem {
    Problem::conflict(CONFLICT_TEXT)
}

/// Proposes a conditional command to the meta group.
/// # Errors
/// [`conflict`] if its condition fails, and otherwise those of `propose`.
pub async fn propose_if_unchanged(app: &App, command: MetaCommand) -> Result<MetaReply, Problem> {
    propose(app, command).await.map_err(|problem| if problem.detail == STALE_REVISION { conflict() } else { problem })
}

/// The revision of a site's settings. Read it before the settings that an update merges into.
pub struct SiteRevision {
    site: SiteId,
    expected: u64,
}

impl SiteRevision {
    pub async fn read(app: &App, site: SiteId) -> Result<SiteRevision, Problem> {
        catch_up(app).await;
        read_meta(app, |state| SiteRevision { site, expected: state.config_revision(site) })
    }

    /// Applies all changes or none, and waits until this node has them.
    /// # Errors
    /// [`conflict`] if the site's settings have changed since they were read.
    pub async fn put(self, app: &App, changes: Vec<SiteChange>) -> Result<(), Problem> {
        if changes.is_empty() {
            return Ok(());
        }
        let request = new_action_id().map_err(|_| Problem::fault("failed to generate random bytes"))?;
        let change = ConfigChange::Site(self.site, changes);
        propose_if_unchanged(app, MetaCommand::PutConfig { expected: self.expected, request, change }).await?;
        catch_up(app).await;
        Ok(())
    }
}

/// A site's connectors of one kind, as they are stored. Read it before the connector that an update merges into.
/// It has all of them, because a request may spell a name differently.
pub struct ConnectorSnapshot {
    stored: BTreeMap<ConnectorKey, (String, Option<SecretBytes>)>,
}

impl ConnectorSnapshot {
    pub async fn read(app: &App, site: SiteId, kind: ConnectorKind) -> Result<ConnectorSnapshot, Problem> {
        catch_up(app).await;
        read_meta(app, |state| {
            let mut stored = BTreeMap::new();
            for (key, settings) in state.connectors_of(site, kind) {
                let secret = state.connector_secrets.get(key).map(|row| row.secret.clone());
                stored.insert(key.clone(), (settings.to_owned(), secret));
            }
            ConnectorSnapshot { stored }
        })
    }

    /// Stores a connector like `MetaCommand::PutConnector`, and waits until this node has the change.
    /// # Errors
    /// [`conflict`] if the connector has changed since it was read.
    pub async fn put(
        mut self,
        app: &App,
        key: ConnectorKey,
        settings: String,
        secret: Option<SecretBytes>,
    ) -> Result<(), Problem> {
        let command = if app.cluster.has(Feature::ConditionalUpdates) {
            let before = self.stored.remove(&key);
            MetaCommand::PutConnectorIfUnchanged { key, settings, secret, before }
        } else {
            MetaCommand::PutConnector { key, settings, secret }
        };
        propose_if_unchanged(app, command).await?;
        catch_up(app).await;
        Ok(())
    }
}
