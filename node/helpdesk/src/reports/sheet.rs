//! Writes CSV files that people open in a spreadsheet.
//! Invariant: no cell is a formula, and text is not turned into a number or date.

use crate::routing::desk::{desk_of, removed_team_names};
use actix_web::http::header;
use actix_web::{HttpResponse, HttpResponseBuilder};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::meta::read_meta;
use node_sockets::site::desk::ChannelName;
use proto::ids::{AgentId, SiteId, TeamId};
use serde::Deserialize;
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// Marks the file as UTF-8. Without it, Excel uses the system's code page, and `退款` becomes `é€€æ¬¾`.
pub const BYTE_ORDER_MARK: &str = "\u{feff}";

/// A formula begins with one of these. Source: OWASP, CSV injection.
const FORMULA_STARTS: [char; 11] = ['=', '+', '-', '@', '＝', '＋', '－', '＠', '\t', '\r', '\n'];

/// The language of a file's headers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, ToSchema)]
pub enum SheetLanguage {
    #[default]
    #[serde(rename = "en")]
    English,
    #[serde(rename = "zh-CN")]
    Chinese,
}

/// A text in English and in Chinese.
pub type Words = (&'static str, &'static str);

/// The language, time zone and names that are used to format cells.
pub struct Sheet {
    pub language: SheetLanguage,
    pub zone: TimeZone,
    pub teams: BTreeMap<TeamId, String>,
    pub agents: BTreeMap<AgentId, String>,
}

impl Sheet {
    /// # Errors
    /// The site's desk has no leader.
    pub async fn new(app: &App, site: SiteId, language: SheetLanguage, zone: TimeZone) -> Result<Sheet, Problem> {
        let mut teams = Box::pin(removed_team_names(app, site)).await?;
        let mark = if language == SheetLanguage::Chinese { "（已移除）" } else { " (removed)" };
        teams.values_mut().for_each(|name| name.push_str(mark));
        teams.extend(desk_of(app, site).await?.teams.into_iter().map(|team| (team.team, team.rules.name)));
        let agents = read_meta(app, |state| {
            let site_agents = state.agents.iter().filter(|(_, agent)| agent.site == site);
            site_agents.map(|(id, agent)| (*id, state.display_name(*id).unwrap_or(&agent.name).to_owned())).collect()
        })?;
        Ok(Sheet { language, zone, teams, agents })
    }

    pub fn localize(&self, (english, chinese): Words) -> String {
        if self.language == SheetLanguage::Chinese { chinese } else { english }.to_owned()
    }

    /// A removed team whose name was not kept has its ID, so that two of them stay apart.
    pub fn team(&self, team: TeamId) -> String {
        match self.teams.get(&team) {
            Some(name) => text_cell(name),
            None if team.0 == 0 => self.localize(("No team", "未分组")),
            None => format!("{} ({team})", self.localize(("Removed team", "已删除的团队"))),
        }
    }

    pub fn agent(&self, agent: AgentId) -> String {
        self.agents.get(&agent).map_or_else(|| agent.to_string(), |name| text_cell(name))
    }

    pub fn channel(&self, channel: ChannelName) -> String {
        self.localize(match channel {
            ChannelName::Web => ("Website", "网站"),
            ChannelName::App => ("App", "App"),
            ChannelName::Api => ("API", "API"),
            ChannelName::Email => ("Email", "邮件"),
            ChannelName::Wechat => ("WeChat", "微信"),
            ChannelName::Wecom => ("WeCom", "企业微信"),
            ChannelName::Feishu => ("Feishu", "飞书"),
            ChannelName::Telegram => ("Telegram", "Telegram"),
            ChannelName::Whatsapp => ("WhatsApp", "WhatsApp"),
        })
    }

    /// A local time, in a form that spreadsheets read as a date in every region.
    pub fn time(&self, ms: u64) -> String {
        let at = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
        at.map(|at| at.to_zoned(self.zone.clone()).strftime("%Y-%m-%d %H:%M:%S").to_string()).unwrap_or_default()
    }
}

/// A response with a CSV file to save.
pub fn download(file_name: &str) -> HttpResponseBuilder {
    let mut response = HttpResponse::Ok();
    response
        .content_type("text/csv; charset=utf-8; header=present")
        .insert_header((header::CONTENT_DISPOSITION, format!("attachment; filename=\"{file_name}\"")))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"));
    response
}

/// The rows as lines of CSV (RFC 4180), after `prefix`.
/// # Errors
/// The rows differ in length.
pub fn lines(prefix: &str, rows: impl IntoIterator<Item = Vec<String>>) -> Result<Vec<u8>, Problem> {
    let fault = || Problem::fault("the CSV file could not be written");
    let mut out = csv::WriterBuilder::new().terminator(csv::Terminator::CRLF).from_writer(prefix.as_bytes().to_vec());
    rows.into_iter().try_for_each(|row| out.write_record(row)).map_err(|_| fault())?;
    out.into_inner().map_err(|_| fault())
}

/// An empty cell for `None`.
pub fn number_cell(number: Option<impl ToString>) -> String {
    number.map(|number| number.to_string()).unwrap_or_default()
}

/// Whole seconds, because spreadsheets in some regions misread a decimal point.
pub fn seconds_cell(ms: Option<u64>) -> String {
    number_cell(ms.map(|ms| ms.saturating_add(500) / 1_000))
}

/// A cell with user-supplied text. In many regions Excel splits lines at semicolons and ignores our quotes, so each
/// part is escaped.
pub fn text_cell(text: &str) -> String {
    if looks_numeric(text) {
        return format!("'{text}");
    }
    let escape = |part: &str| {
        let is_formula = part.trim_start_matches([' ', '"']).starts_with(&FORMULA_STARTS[..8]);
        if is_formula { format!("'{part}") } else { part.to_owned() }
    };
    escape_formula(&text.split_inclusive([';', '\t', '\r', '\n']).map(escape).collect::<String>())
}

/// Escapes a text so that no spreadsheet interprets it as a formula.
pub fn escape_formula(text: &str) -> String {
    if text.starts_with(FORMULA_STARTS) { format!("'{text}") } else { text.to_owned() }
}

/// Whether a spreadsheet would read a text as a number or a date, such as the labels `007` and `1/2`.
fn looks_numeric(text: &str) -> bool {
    let is_part = |c: char| c.is_ascii_digit() || " .,:/-+%eE".contains(c);
    text.starts_with(|c: char| c.is_ascii_digit()) && text.chars().all(is_part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text_whichever_separator_a_spreadsheet_uses() {
        for (text, cell) in [
            ("=1+1", "'=1+1"),
            ("＠x", "'＠x"),
            ("\t=1", "'\t'=1"),
            ("ok;=1+1", "ok;'=1+1"),
            ("ok;\"=1+1", "ok;'\"=1+1"),
            ("two\n-lines", "two\n'-lines"),
            ("007", "'007"),
            ("a-b; c, 退款", "a-b; c, 退款"),
            ("", ""),
        ] {
            assert_eq!(text_cell(text), cell);
        }
    }
}
