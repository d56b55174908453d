//! The language, time zone and names with which a transcript or an email is presented to its reader.

use super::Line;
use super::texts::{self, Texts};
use crate::app::App;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use node_sockets::calls::sessions::SessionView;
use node_sockets::site::business_hours::zone;
use node_sockets::site::public_name::public_name;
use node_sockets::site::site_clock::SiteClock;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{Event, Party};
use proto::model::email::EmailLanguage;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a time zone name, in bytes. Longer names are ignored.
const ZONE_BYTES_MAX: usize = 64;

/// The reader's language and time zone.
pub struct Locale {
    pub texts: &'static Texts,
    /// `None`: the site's time zone.
    zone: Option<TimeZone>,
}

impl Locale {
    /// An unknown `time_zone` is ignored.
    pub fn new(language: Option<&str>, time_zone: Option<&str>, site_language: EmailLanguage) -> Locale {
        let zone = time_zone.filter(|name| name.len() <= ZONE_BYTES_MAX).and_then(zone);
        Locale { texts: texts::for_reader(language, site_language), zone }
    }

    /// The time of a line, in the reader's format and time zone.
    pub fn time(&self, line: &Line, clock: &SiteClock) -> String {
        match (&self.zone, line.at.parse::<Timestamp>()) {
            (Some(zone), Ok(at)) => at.to_zoned(zone.clone()).strftime(self.texts.time_format).to_string(),
            _ => clock.written(&line.at, self.texts.time_format),
        }
    }
}

/// The names that the widget shows for a site and its agents.
#[derive(Debug, Default)]
pub struct DisplayNames {
    pub site: Option<String>,
    pub agents: BTreeMap<AgentId, String>,
}

impl DisplayNames {
    /// The agents who wrote these events.
    pub fn authors(events: &[Event]) -> BTreeSet<AgentId> {
        let agent = |event: &Event| match event.body.sent_by()? {
            (Party::Agent(agent), ..) => Some(agent),
            _ => None,
        };
        events.iter().filter_map(agent).collect()
    }

    /// Reads the names, leaving out those that cannot be read now. Call it on the cluster's runtime.
    pub async fn read(node: &ClusterNode, site: SiteId, agents: BTreeSet<AgentId>) -> DisplayNames {
        let names = |state: &MetaState| {
            agents.iter().filter_map(|agent| Some((*agent, state.display_name(*agent)?.to_owned()))).collect()
        };
        let agents = node.with_meta(names).unwrap_or_default();
        DisplayNames { site: public_name(node, site).await, agents }
    }

    /// Sets the authors' names. Authors without a display name keep their current name.
    pub fn apply(&self, lines: &mut [Line], visitor: &str) {
        for line in lines {
            match line.party {
                Party::Visitor => visitor.clone_into(&mut line.name),
                Party::Agent(agent) => self.agents.get(&agent).into_iter().for_each(|name| line.name.clone_from(name)),
                Party::System | Party::Bot(_) => {}
            }
        }
    }
}

/// Reads a site's clock and the names for these events, for callers on the HTTP threads.
pub async fn clock_and_names(app: &App, site: SiteId, events: &[Event]) -> (SiteClock, DisplayNames) {
    let (node, authors) = (app.cluster.clone(), DisplayNames::authors(events));
    let read = async move { (SiteClock::of(&node, site).await, DisplayNames::read(&node, site, authors).await) };
    app.on_cluster_runtime(read).await.unwrap_or_default()
}

/// A value that the visitor's page reported.
pub fn fact<'a>(view: &'a SessionView, name: &str) -> Option<&'a str> {
    view.facts.iter().find(|fact| fact.name == name).map(|fact| fact.value.as_str())
}

/// The visitor's name. One that agents or the site have set takes precedence over one that the page reported.
pub fn visitor_name(view: &SessionView) -> Option<&str> {
    view.attributes.visitor.get("name").map(String::as_str).or_else(|| fact(view, "name"))
}
