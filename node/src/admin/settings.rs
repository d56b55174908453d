//! The cluster's settings: their names, types and limits, and the stream that reports changes. The meta group stores the values.
//! Invariant: values are checked before they are stored. A value that this version does not understand counts as not set.

use crate::app::App;
use crate::auth::credentials::Permit;
use crate::calls::meta::{propose, read_meta};
use crate::http::extractors::Answer;
use crate::http::problem::Problem;
use actix_web::web::{Bytes, Data, Json, Path};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use cluster::node::{ClusterNode, DEAD_AFTER, FINALIZE_AFTER};
use cluster::tls::{PEER_CIPHER, PeerCipher};
use proto::log::command::MetaCommand;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

pub const DRAIN_OVER: &str = "drain_over_s";
pub const DRAIN_RETRY: &str = "drain_retry_ms";
pub const JOIN_TOKEN_LIFE: &str = "join_token_life_s";
pub const COPY_RATE: &str = "copy_mib_per_s";
const LOG_FILTER: &str = "log_filter";
/// How often a stream without changes sends a sign of life, so that a dead reader is noticed.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);

/// The type of a setting, and its limits.
pub(crate) enum Kind {
    Number { least: u64, most: u64 },
    Filter,
    Choice(&'static [&'static str]),
}

/// A setting that exists.
pub(crate) struct Setting {
    pub name: &'static str,
    pub kind: Kind,
    /// `None` when each node's own flag decides.
    pub default: Option<&'static str>,
    pub about: &'static str,
}

const SETTINGS: &[Setting] = &[
    Setting {
        name: DEAD_AFTER,
        kind: Kind::Number { least: 1, most: 86_400 },
        default: None,
        about: "Seconds until an unreachable node is considered dead. If unset, each node uses its --dead-after-s flag.",
    },
    Setting {
        name: DRAIN_OVER,
        kind: Kind::Number { least: 0, most: 600 },
        default: Some("5"),
        about: "Seconds over which a draining node disconnects its clients.",
    },
    Setting {
        name: DRAIN_RETRY,
        kind: Kind::Number { least: 1, most: 60_000 },
        default: Some("50"),
        about: "Milliseconds that clients of a draining node wait before they reconnect to another node.",
    },
    Setting {
        name: FINALIZE_AFTER,
        kind: Kind::Number { least: 0, most: 2_592_000 },
        default: Some("0"),
        about: "Seconds until a new format version is activated automatically, once every node supports it. 0 means never.",
    },
    Setting {
        name: JOIN_TOKEN_LIFE,
        kind: Kind::Number { least: 60, most: 604_800 },
        default: Some("900"),
        about: "Lifetime of new join tokens, in seconds.",
    },
    Setting {
        name: LOG_FILTER,
        kind: Kind::Filter,
        default: None,
        about: "Log filter for all nodes. If unset, each node uses its --log flag.",
    },
    Setting {
        name: crate::session::IDLE,
        kind: Kind::Number { least: 5, most: 86_400 },
        default: Some("60"),
        about: "Seconds of inactivity before a session is unloaded from memory.",
    },
    Setting {
        name: crate::health::disk_watch::FREE_PERCENT_MIN,
        kind: Kind::Number { least: 0, most: 100 },
        default: Some("5"),
        about: "Percentage of free disk space below which a node warns and rejects new visitors and uploads.",
    },
    Setting {
        name: PEER_CIPHER,
        kind: Kind::Choice(&[PeerCipher::Aes.name(), PeerCipher::Sm4.name()]),
        default: Some(PeerCipher::Aes.name()),
        about: "Cipher of the links between nodes: aes or sm4. A change reconnects the links.",
    },
    Setting {
        name: crate::rate_limits::MODE,
        kind: Kind::Choice(&["off", "observe", "enforce"]),
        default: Some("observe"),
        about: "Whether rate limits are ignored (off), only counted in the metrics (observe), or enforced (enforce).",
    },
];

/// Clients may rely on the order of the list, so these follow all others.
const LAST_SETTINGS: &[Setting] = &[Setting {
    name: COPY_RATE,
    kind: Kind::Number { least: 1, most: 10_000 },
    default: Some("32"),
    about: "MiB per second that a node may send when it copies shards to other nodes.",
}];

/// All settings, including those of the rate limits.
pub(crate) fn known() -> impl Iterator<Item = &'static Setting> {
    SETTINGS.iter().chain(crate::shedding::SETTINGS).chain(crate::rate_limits::SETTINGS).chain(LAST_SETTINGS)
}

impl Setting {
    fn check(&self, value: &str) -> Result<(), Problem> {
        match self.kind {
            Kind::Number { least, most } => match value.parse::<u64>() {
                Ok(number) if (least..=most).contains(&number) => Ok(()),
                _ => Err(Problem::refused(format!("{} must be a number from {least} to {most}", self.name))),
            },
            Kind::Choice(choices) if choices.contains(&value) => Ok(()),
            Kind::Choice(choices) => {
                Err(Problem::refused(format!("{} must be one of {}", self.name, choices.join(", "))))
            }
            Kind::Filter if value.len() > super::log::FILTER_BYTES_MAX => {
                Err(Problem::refused("a log filter must be at most 256 bytes"))
            }
            Kind::Filter => crate::telemetry::parse(value)
                .map(drop)
                .map_err(|error| Problem::refused(format!("{}: {error}", self.name))),
        }
    }
}

/// Checks a value for the setting of that name.
/// # Errors
/// There is no such setting, or the value is not allowed.
pub(crate) fn check(name: &str, value: &str) -> Result<(), Problem> {
    find_setting(name)?.check(value)
}

fn find_setting(name: &str) -> Result<&'static Setting, Problem> {
    known()
        .find(|setting| setting.name == name)
        .ok_or_else(|| Problem::not_found("no such setting: run `everdesk admin settings list` to list the settings"))
}

/// The current value of a setting that is a number and has a default.
pub fn number(node: &ClusterNode, name: &'static str) -> u64 {
    text(node, name).parse().expect("callers name settings that are numbers")
}

/// The current value of a setting that has a default.
pub fn text(node: &ClusterNode, name: &'static str) -> String {
    let setting = find_setting(name).expect("callers name settings of the list");
    let set = node.with_meta(|state| state.setting(name).map(str::to_owned)).flatten();
    let set = set.filter(|value| setting.check(value).is_ok());
    set.unwrap_or_else(|| setting.default.expect("callers name settings with a default").to_owned())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum SettingType {
    Number,
    /// A log filter.
    Filter,
    /// One of the values listed in `about`.
    Choice,
}

/// A cluster setting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct SettingView {
    #[schema(example = "drain_over_s")]
    pub name: String,
    /// The configured value. Null if the setting is unset.
    pub value: Option<String>,
    /// The default value. Null if each node uses its own flag.
    pub default: Option<String>,
    #[serde(rename = "type")]
    pub kind: SettingType,
    pub least: Option<u64>,
    pub most: Option<u64>,
    pub about: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct Settings {
    pub settings: Vec<SettingView>,
}

fn view(setting: &Setting, value: Option<String>) -> SettingView {
    let (kind, least, most) = match setting.kind {
        Kind::Number { least, most } => (SettingType::Number, Some(least), Some(most)),
        Kind::Filter => (SettingType::Filter, None, None),
        Kind::Choice(_) => (SettingType::Choice, None, None),
    };
    let default = setting.default.map(str::to_owned);
    SettingView { name: setting.name.into(), value, default, kind, least, most, about: setting.about.into() }
}

fn all(app: &App) -> Result<Settings, Problem> {
    read_meta(app, |state| {
        let value = |setting: &Setting| state.setting(setting.name).map(str::to_owned);
        Settings { settings: known().map(|setting| view(setting, value(setting))).collect() }
    })
}

pub async fn list(app: Data<App>) -> Answer<Settings> {
    all(&app).map(Json)
}

pub async fn one(app: Data<App>, name: Path<String>) -> Answer<SettingView> {
    let setting = find_setting(&name)?;
    let value = read_meta(&app, |state| state.setting(setting.name).map(str::to_owned))?;
    Ok(Json(view(setting, value)))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingBody {
    /// The new value. In JSON, it is always a string.
    #[schema(max_length = 256, example = "9")]
    pub value: String,
}

pub async fn set(app: Data<App>, name: Path<String>, body: Json<SettingBody>) -> Answer<SettingView> {
    let setting = find_setting(&name)?;
    let value = body.into_inner().value;
    setting.check(&value)?;
    propose(&app, MetaCommand::SetSetting { name: setting.name.into(), value: Some(value.clone()) }).await?;
    Ok(Json(view(setting, Some(value))))
}

pub async fn unset(app: Data<App>, name: Path<String>) -> Result<HttpResponse, Problem> {
    let setting = find_setting(&name)?;
    propose(&app, MetaCommand::SetSetting { name: setting.name.into(), value: None }).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Sends all settings at once, and again after each change, as server-sent events.
pub async fn watch(app: Data<App>, request: HttpRequest) -> Result<HttpResponse, Problem> {
    let permit = request.extensions().get::<Permit>().copied().ok_or_else(crate::calls::meta::unexpected)?;
    let place = app.streams.operators.clone().try_acquire_owned();
    let place = place.map_err(|_| {
        Problem::unavailable("too many clients are watching the settings: close a stream, or try again later")
    })?;
    let changes = app.cluster.watch_meta();
    let changes =
        changes.ok_or_else(|| Problem::unavailable("this node is still joining the cluster: try again in a moment"))?;
    let first = (app, changes, None::<Settings>, place);
    let events =
        futures_util::stream::unfold((first, permit), |((app, mut changes, told, place), mut permit)| async move {
            loop {
                changes.mark_unchanged();
                if !permit.is_still_valid(&app).await {
                    return None;
                }
                let now = all(&app).ok()?;
                if told.as_ref() != Some(&now) {
                    let data = serde_json::to_string(&now).ok()?;
                    let event = Bytes::from(format!("event: settings\ndata: {data}\n\n"));
                    return Some((
                        Ok::<_, std::convert::Infallible>(event),
                        ((app, changes, Some(now), place), permit),
                    ));
                }
                match tokio::time::timeout(KEEPALIVE_INTERVAL, changes.changed()).await {
                    Ok(Ok(())) => {}
                    Ok(Err(_)) => return None,
                    Err(_) => {
                        let still_there = Bytes::from_static(b": still there\n\n");
                        return Some((Ok(still_there), ((app, changes, told, place), permit)));
                    }
                }
            }
        });
    Ok(HttpResponse::Ok()
        .content_type("text/event-stream")
        .insert_header(("cache-control", "no-store"))
        .streaming(events))
}

/// Applies the setting `log_filter` to this node, now and after each change.
pub async fn watch_log_filter(app: Data<App>) {
    let mut told = None;
    loop {
        // A node that has just joined has no replica of the meta group yet.
        let Some(mut changes) = app.cluster.watch_meta() else {
            tokio::time::sleep(Duration::from_millis(500)).await;
            continue;
        };
        loop {
            changes.mark_unchanged();
            let set = app.cluster.with_meta(|state| state.setting(LOG_FILTER).map(str::to_owned)).flatten();
            if set != told {
                if let Err(error) = crate::telemetry::set_filter(set.as_deref()) {
                    tracing::warn!(error, "invalid log_filter setting; keeping the current filter");
                }
                told = set;
            }
            if changes.changed().await.is_err() {
                break;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_takes_its_default_and_its_bounds_and_nothing_beyond() {
        for setting in known() {
            assert!(setting.default.is_none_or(|value| setting.check(value).is_ok()), "{}", setting.name);
            if let Kind::Number { least, most } = setting.kind {
                assert!(setting.check(&least.to_string()).is_ok() && setting.check(&most.to_string()).is_ok());
                for bad in [(most + 1).to_string(), "-1".into(), "x".into(), String::new()] {
                    assert!(setting.check(&bad).is_err(), "{} {bad}", setting.name);
                }
            }
        }
        assert!(find_setting(LOG_FILTER).unwrap().check("no=such=thing").is_err());
    }
}
