//! Requests single addresses at the pace that the server allows, and interprets the responses.

use super::client::Client;
use super::robots::Robots;
use super::scope;
use crate::sources::SourceSettings;
use actix_web::http::header::HttpDate;
use actix_web::mime;
use host::{FetchError, Response};
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, ETAG, HeaderName, LOCATION, RETRY_AFTER};
use knowledge::{Content, FILE_BYTES_MAX, ImportOptions, PageLinks, Parsed, RobotsTag};
use node_base::util::background;
use std::time::{Duration, SystemTime};
use tokio::time::Instant;
use url::{Origin, Url};

const REQUEST_INTERVAL: Duration = Duration::from_secs(1);
/// How often a request is repeated while the server is busy.
const RETRIES_MAX: usize = 3;
/// How long a run waits for a busy server in total.
const RUN_WAIT_MAX: Duration = Duration::from_secs(600);
/// The wait after status 429 without `Retry-After`.
const DEFAULT_WAIT: Duration = Duration::from_secs(5);
/// Source: RFC 9309, section 2.3.1.2.
const ROBOTS_REDIRECTS_MAX: usize = 5;
const ETAG_BYTES_MAX: usize = 200;

pub struct Fetcher<C> {
    client: C,
    headings: bool,
    discovers: bool,
    pace: Pace,
    /// Whether the server has responded at all.
    has_response: bool,
    /// The rest of the time that the crawl may wait for a busy server.
    pub wait_left: Duration,
    /// The last `robots.txt` or why it could not be read, and the origins that led to it.
    robots: Result<Robots, String>,
    robots_origins: Vec<Origin>,
}

#[derive(Clone, Copy)]
enum Pace {
    NextRequest(Instant),
    /// The server has asked for a longer wait than the crawl allows.
    GivenUp(Duration),
}

enum SendError {
    Fetch(FetchError),
    /// The server has responded, but only to ask for pauses.
    Busy(String),
}

pub enum Reply {
    /// The links are those of a web page, if the source discovers pages.
    Done(Fetched, Option<PageLinks>),
    Redirect(String),
}

pub enum Fetched {
    /// The content and the ETag.
    File(Parsed, Option<String>),
    Unchanged,
    /// A discovered address leads to a page that is read anyway, or to a file such as an image.
    Ignored,
    Gone(String),
    Unusable(String),
    Failed(String),
}

impl<C: Client> Fetcher<C> {
    pub fn new(client: C, settings: &SourceSettings) -> Self {
        Fetcher {
            client,
            headings: settings.headings,
            discovers: settings.discover,
            pace: Pace::NextRequest(Instant::now()),
            has_response: false,
            wait_left: RUN_WAIT_MAX,
            robots: Ok(Robots::default()),
            robots_origins: Vec::new(),
        }
    }

    /// Whether all further requests fail without being sent.
    pub fn has_given_up(&self) -> bool {
        matches!(self.pace, Pace::GivenUp(_))
    }

    pub async fn get(&mut self, url: &Url, etag: Option<&str>, ignores_noindex: bool) -> Reply {
        let done = |fetched| Reply::Done(fetched, None);
        // The turn lasts until the response is parsed, which limits the memory of all crawls.
        let (response, _turn) = match send(&self.client, &mut self.pace, &mut self.wait_left, url, etag).await {
            Ok(sent) => sent,
            Err(SendError::Fetch(FetchError::Refused(why))) => return done(Fetched::Unusable(why)),
            Err(error) => return done(Fetched::Failed(self.describe(url, error))),
        };
        self.has_response = true;
        match response.status().as_u16() {
            200 if self.discovers && is_media(&response) => done(Fetched::Ignored),
            200 => self.read(url, response, ignores_noindex).await,
            304 if etag.is_some() => done(Fetched::Unchanged),
            301 | 302 | 303 | 307 | 308 => Reply::Redirect(location(&response)),
            status @ (404 | 410) => done(Fetched::Gone(format!("the page does not exist (status {status})"))),
            status => done(Fetched::Failed(format!("the server returned status {status}"))),
        }
    }

    /// Returns the `robots.txt` of the URL's origin, which is requested once.
    pub async fn robots(&mut self, url: &Url) -> Result<&Robots, String> {
        if !self.robots_origins.contains(&url.origin()) {
            self.robots_origins = vec![url.origin()];
            self.robots = self.load_robots(url).await.map_err(|why| format!("robots.txt could not be read: {why}"));
        }
        self.robots.as_ref().map_err(String::clone)
    }

    /// A missing file allows everything, and an unreachable one nothing. Source: RFC 9309, section 2.3.1.
    async fn load_robots(&mut self, page: &Url) -> Result<Robots, String> {
        let mut url = page.join("/robots.txt").map_err(|error| error.to_string())?;
        for _ in 0..=ROBOTS_REDIRECTS_MAX {
            let sent = send(&self.client, &mut self.pace, &mut self.wait_left, &url, None).await;
            let (response, _turn) = sent.map_err(|error| self.describe(&url, error))?;
            self.has_response = true;
            match response.status().as_u16() {
                200..300 => {
                    let robots = background::run(move || Robots::parse(&unpack(response))).await;
                    return robots.ok_or_else(|| "the node was busy".to_owned());
                }
                300..400 => match url.join(&location(&response)) {
                    Ok(next) if scope::is_safe_move(&url, &next) => url = next,
                    _ => break,
                },
                400..500 => break,
                status => return Err(format!("the server returned status {status}")),
            }
            self.robots_origins.extend((url.path() == "/robots.txt").then(|| url.origin()));
        }
        Ok(Robots::default())
    }

    /// A bare address stands for HTTPS. The crawl never tries HTTP instead, because anybody on the way could then change
    /// the answers.
    fn describe(&self, url: &Url, error: SendError) -> String {
        match error {
            SendError::Fetch(FetchError::Failed(why)) if url.scheme() == "https" && !self.has_response => {
                format!(
                    "the HTTPS request failed ({why}); if the website has only HTTP, start its address with http://"
                )
            }
            SendError::Fetch(error) => error.to_string(),
            SendError::Busy(why) => why,
        }
    }

    async fn read(&self, url: &Url, response: Response, ignores_noindex: bool) -> Reply {
        let etag = Some(header(&response, ETAG).to_owned()).filter(|it| (1..=ETAG_BYTES_MAX).contains(&it.len()));
        let tags = response.headers().get_all("x-robots-tag").iter().filter_map(|value| value.to_str().ok());
        let tag = RobotsTag::parse(&tags.collect::<Vec<_>>().join(","));
        let is_html = header(&response, CONTENT_TYPE).contains("html");
        let is_untyped = header(&response, CONTENT_TYPE).is_empty();
        let charset = charset_of(&response);
        let discovers = self.discovers;
        let scan = move || {
            let charset = charset_of(&response);
            let body = unpack(response);
            let has_links = discovers && (is_html || is_untyped && body.trim_ascii_start().starts_with(b"<"));
            let links = || {
                if tag.is_nofollow { PageLinks::default() } else { knowledge::page_links(&body, charset.as_deref()) }
            };
            (has_links.then(links), body)
        };
        let Some((links, body)) = background::run(scan).await else {
            return Reply::Done(Fetched::Failed("the node was busy".to_owned()), None);
        };
        if tag.is_noindex && is_html && !ignores_noindex {
            return Reply::Done(
                Fetched::File(Parsed { content: Content::Unindexed, ..Parsed::default() }, None),
                links,
            );
        }
        let name = url.path().trim_end_matches('/').rsplit('/').next().unwrap_or_default();
        let file_name = if is_html { format!("{}.html", name.trim_end_matches(".html")) } else { name.into() };
        let options = ImportOptions {
            file_name,
            headings: self.headings,
            base_url: url.to_string(),
            is_fetched: true,
            ignores_noindex,
            charset,
        };
        let fetched = match self.client.parse(&options, &body).await {
            Ok(parsed) => Fetched::File(parsed, etag),
            Err(problem) if problem.status == 422 => Fetched::Unusable(problem.detail),
            Err(problem) => Fetched::Failed(problem.detail),
        };
        Reply::Done(fetched, links)
    }
}

/// Sends a request, and repeats it while the server asks for a pause. Also returns the turn.
async fn send<'a>(
    client: &'a impl Client,
    pace: &mut Pace,
    wait_left: &mut Duration,
    url: &Url,
    etag: Option<&str>,
) -> Result<(Response, Option<tokio::sync::SemaphorePermit<'a>>), SendError> {
    let mut status = 0;
    for _ in 0..=RETRIES_MAX {
        let Pace::NextRequest(at) = *pace else { break };
        let turn = client.turn(at).await;
        *pace = Pace::NextRequest(Instant::now() + REQUEST_INTERVAL);
        let response = client.get(url, etag).await.map_err(SendError::Fetch)?;
        let Some(wait) = requested_wait(&response, SystemTime::now()) else { return Ok((response, turn)) };
        status = response.status().as_u16();
        *pace = if wait <= *wait_left { Pace::NextRequest(Instant::now() + wait) } else { Pace::GivenUp(wait) };
        *wait_left = wait_left.saturating_sub(wait);
    }
    Err(SendError::Busy(match pace {
        Pace::GivenUp(wait) => format!("stopped here, because the server asks to wait {} seconds", wait.as_secs()),
        Pace::NextRequest(_) => format!("the server still returned status {status} after {RETRIES_MAX} retries"),
    }))
}

/// `Retry-After` is a number of seconds or a date. Source: RFC 9110, section 10.2.3.
fn requested_wait(response: &Response, now: SystemTime) -> Option<Duration> {
    let text = header(response, RETRY_AFTER).trim();
    let until = |date: HttpDate| SystemTime::from(date).duration_since(now).unwrap_or_default();
    let wait = text.parse().map(Duration::from_secs).ok().or_else(|| text.parse().ok().map(until));
    let wait = match response.status().as_u16() {
        429 => wait.unwrap_or(DEFAULT_WAIT),
        503 => wait?,
        _ => return None,
    };
    Some(wait.max(REQUEST_INTERVAL))
}

/// A body that is damaged or too large stays packed. The parser reports it, or reads it if it is a sitemap.
fn unpack(response: Response) -> Vec<u8> {
    let is_packed = header(&response, CONTENT_ENCODING).to_ascii_lowercase().contains("gzip");
    let unpacked = is_packed.then(|| knowledge::gunzip(response.body(), FILE_BYTES_MAX).ok());
    unpacked.flatten().unwrap_or_else(|| response.into_body())
}

fn charset_of(response: &Response) -> Option<String> {
    let media_type: mime::Mime = header(response, CONTENT_TYPE).parse().ok()?;
    media_type.get_param(mime::CHARSET).map(|label| label.as_str().to_owned())
}

fn is_media(response: &Response) -> bool {
    let kinds = ["image/", "audio/", "video/", "font/", "text/css", "javascript", "rss+xml", "atom+xml"];
    kinds.iter().any(|kind| header(response, CONTENT_TYPE).contains(kind))
}

/// Some servers do not escape the address.
fn location(response: &Response) -> String {
    response.headers().get(LOCATION).map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned()).unwrap_or_default()
}

fn header(response: &Response, name: HeaderName) -> &str {
    response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
