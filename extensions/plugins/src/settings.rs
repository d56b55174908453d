//! A plug-in's settings, as the API returns them and the meta group stores them.

use proto::client::EVENT_KINDS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use url::Url;
use utoipa::ToSchema;

const HOSTS_MAX: usize = 16;

/// A plug-in's settings. In a request, omitted fields stay unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(as = PluginSettings)]
pub struct Settings {
    /// While a plug-in is off, its events are held, and messages and questions skip it.
    pub on: bool,
    /// The kinds of events that the plug-in receives, as for webhooks. If empty, it receives none.
    pub events: Vec<String>,
    /// Whether the plug-in checks each message before it is stored.
    pub filter: bool,
    pub on_filter_error: OnFilterError,
    /// The hosts that the plug-in can call, such as `api.example.com` or `10.0.0.7:8080`.
    #[schema(max_items = 16)]
    pub hosts: Vec<String>,
    /// Values that the plug-in receives with each call.
    pub config: BTreeMap<String, String>,
    /// Seconds before an event that keeps failing becomes a dead letter.
    #[schema(minimum = 1, maximum = 604800)]
    pub give_up_s: u32,
}

/// What happens to a message if the filter fails. Default: `reject`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum OnFilterError {
    Pass,
    Reject,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            on: true,
            events: Vec::new(),
            filter: false,
            on_filter_error: OnFilterError::Reject,
            hosts: Vec::new(),
            config: BTreeMap::new(),
            give_up_s: 86_400,
        }
    }
}

impl Settings {
    /// Checks the settings, and normalizes the hosts.
    /// # Errors
    /// A message that describes the invalid setting.
    pub fn validated(mut self) -> Result<Settings, String> {
        if let Some(kind) = self.events.iter().find(|kind| !EVENT_KINDS.contains(&kind.as_str())) {
            return Err(format!("events: unknown kind {kind:?}: choose from {}", EVENT_KINDS.join(", ")));
        }
        if !(1..=604_800).contains(&self.give_up_s) {
            return Err("give_up_s must be 1 to 604800".into());
        }
        if self.hosts.len() > HOSTS_MAX {
            return Err("a plug-in can have at most 16 hosts".into());
        }
        for host in &mut self.hosts {
            *host = normalized(host.trim())
                .ok_or_else(|| format!("hosts: {host:?} is not a host name such as api.example.com"))?;
        }
        Ok(self)
    }

    /// A host without a port allows the default ports of HTTP and HTTPS.
    pub(crate) fn allows(&self, url: &Url) -> bool {
        let with_port = format!("{}:{}", url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or(0));
        matches!(url.scheme(), "http" | "https")
            && self.hosts.iter().any(|host| host == url.authority() || *host == with_port)
    }
}

/// Also accepts a pasted origin. A path is refused, because it would look like a restriction.
fn normalized(host: &str) -> Option<String> {
    let url = Url::parse(&if host.contains("://") { host.to_owned() } else { format!("https://{host}") }).ok()?;
    (url.path() == "/" && url.has_host() && !host.contains(['*', '@', '?', '#', ',']))
        .then(|| url.authority().to_owned())
}
