//! Parses the frames `visit` and `trigger`, which report the pages that a visitor sees.

use super::parse::{need, once, session_id};
use super::reader::{ParseError, Reader};
use super::request::{PageSeen, Trigger, Verb, Visit};

pub(super) fn visit<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut trail, mut referrer, mut visits) = (None, None, None, None);
    reader.object("visit", |reader, key| match key {
        "session" => once(&mut session, "visit.session", session_id(reader, "visit.session")?),
        "trail" => once(&mut trail, "visit.trail", self::trail(reader)?),
        "referrer" => once(&mut referrer, "visit.referrer", reader.string("visit.referrer")?),
        "visits" => once(&mut visits, "visit.visits", reader.u64("visit.visits")?),
        _ => Ok(false),
    })?;
    let (session, trail) = (need(session, "visit.session")?, need(trail, "visit.trail")?);
    Ok(Verb::Visit(Visit { session, trail, referrer, visits }))
}

pub(super) fn trigger<'a>(reader: &mut Reader<'a>) -> Result<Verb<'a>, ParseError> {
    let (mut session, mut trigger) = (None, None);
    reader.object("trigger", |reader, key| match key {
        "session" => once(&mut session, "trigger.session", session_id(reader, "trigger.session")?),
        "trigger" => once(&mut trigger, "trigger.trigger", reader.string("trigger.trigger")?),
        _ => Ok(false),
    })?;
    let (session, trigger) = (need(session, "trigger.session")?, need(trigger, "trigger.trigger")?);
    Ok(Verb::Trigger(Trigger { session, trigger }))
}

fn trail<'a>(reader: &mut Reader<'a>) -> Result<Vec<PageSeen<'a>>, ParseError> {
    let mut pages = Vec::new();
    reader.array("visit.trail", |reader| {
        let (mut url, mut title, mut at) = (None, None, None);
        reader.object("visit.trail", |reader, key| match key {
            "url" => once(&mut url, "visit.trail.url", reader.string("visit.trail.url")?),
            "title" => once(&mut title, "visit.trail.title", reader.string("visit.trail.title")?),
            "at" => once(&mut at, "visit.trail.at", reader.u64("visit.trail.at")?),
            _ => Ok(false),
        })?;
        let (url, at) = (need(url, "visit.trail.url")?, need(at, "visit.trail.at")?);
        pages.push(PageSeen { url, title: title.unwrap_or_default(), at });
        Ok(())
    })?;
    Ok(pages)
}
