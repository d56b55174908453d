//! Renders the pages behind the confirmation and unsubscribe links of emails.
//! Invariant: a page loads nothing, cannot be framed, and names a site only for a valid link.

use actix_web::http::header;
use actix_web::{HttpRequest, HttpResponse};
use base64ct::{Base64, Encoding};
use knowledge::html::escape;
use node_channels::mailer::compose::{self, Site};
use node_channels::mailer::{chat_page, site_email_settings};
use node_services::app::App;
use node_services::transcript::texts::{self, Texts};
use node_services::transcript::{clock_and_names, document, fact};
use node_sockets::calls::sessions::SessionView;
use proto::model::email::EmailLanguage;
use sha2::{Digest, Sha256};

/// The complete style sheet. The response header allows no other.
const STYLE: &str = "body{margin:0;padding:1rem;font:16px/1.5 system-ui,sans-serif;color:#1a1a1a;background:#f4f4f5}\
main{max-width:26rem;margin:8vh auto 0;padding:.5rem 1.5rem;border-radius:1rem;background:#fff;overflow-wrap:anywhere}\
h1{font-size:1.375rem;margin:1rem 0}a{display:inline-block;padding:.625rem 0;color:inherit}\
button{width:100%;min-height:3rem;padding:.625rem 1rem;border:0;border-radius:.625rem;font:inherit;font-weight:600;\
color:#fff;background:#1a1a1a;cursor:pointer}";

/// What a page shows about its link. The default is for a link that could not be verified.
#[derive(Default)]
pub(super) struct LinkPage {
    /// The name by which visitors know the site.
    site: Option<String>,
    address: Option<String>,
    chat_url: Option<String>,
}

impl LinkPage {
    pub(super) async fn of(app: &App, view: &SessionView, address: Option<String>) -> LinkPage {
        let Ok((name, rules)) = site_email_settings(app, view.site) else { return LinkPage::default() };
        let (clock, names) = clock_and_names(app, view.site, &[]).await;
        let site = Site { id: view.site, name: &name, rules: &rules, clock: &clock, names: &names, replies_to: None };
        LinkPage { site: Some(site.sender()), address, chat_url: None }
    }

    /// Adds the way back to the visitor's page. Only a confirmed address may learn it.
    pub(super) async fn with_chat_link(self, app: &App, view: &SessionView) -> LinkPage {
        let Ok((_, rules)) = site_email_settings(app, view.site) else { return self };
        let node = app.cluster.clone();
        let site = view.site;
        let page = fact(view, "page").map(str::to_owned);
        let read = async move { chat_page::link(&node, site, page.as_deref(), &rules.base_url).await };
        LinkPage { chat_url: app.on_cluster_runtime(read).await.flatten(), ..self }
    }

    /// The page in the browser's language, or in English and Chinese if it sends none.
    pub(super) fn respond(&self, request: &HttpRequest, content: impl Fn(&Texts) -> String) -> HttpResponse {
        let accepted = request.headers().get(header::ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
        let languages = match accepted.and_then(|list| list.split([',', ';']).next()) {
            Some(tag) => vec![texts::for_reader(Some(tag.trim()), EmailLanguage::English)],
            None => vec![texts::of(EmailLanguage::English), texts::of(EmailLanguage::Chinese)],
        };
        let style = Base64::encode_string(&Sha256::digest(STYLE.as_bytes()));
        let policy =
            format!("default-src 'none'; style-src 'sha256-{style}'; form-action 'self'; frame-ancestors 'none'");
        HttpResponse::Ok()
            .content_type("text/html; charset=utf-8")
            .insert_header((header::CONTENT_SECURITY_POLICY, policy))
            .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
            .insert_header((header::REFERRER_POLICY, "no-referrer"))
            .body(self.render(&languages, content))
    }

    fn render(&self, languages: &[&Texts], content: impl Fn(&Texts) -> String) -> String {
        let mut head = format!("<style>{STYLE}</style>");
        let mut body = String::new();
        if let Some(site) = self.site.as_deref().map(escape) {
            head.push_str(&format!("<title>{site}</title>"));
            body.push_str(&format!("<h1>{site}</h1>\n"));
        }
        if let Some(address) = &self.address {
            body.push_str(&format!("<p><b><bdi>{}</bdi></b></p>\n", escape(address)));
        }
        for texts in languages {
            body.push_str(&content(texts));
            if let Some(url) = &self.chat_url {
                body.push_str(&compose::link(texts.view_chat, url));
            }
        }
        document(languages[0].lang, &head, &format!("<main>\n{body}</main>\n"))
    }
}

pub(super) fn paragraph(text: &str) -> String {
    format!("<p>{}</p>\n", escape(text))
}

/// A button that posts to the page's URL, below its explanation.
pub(super) fn prompt(about: &str, label: &str) -> String {
    format!("{}<form method=\"post\"><p><button>{}</button></p></form>\n", paragraph(about), escape(label))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn page_names_the_site_explains_its_button_and_links_back() {
        let english = [texts::of(EmailLanguage::English)];
        let content = |texts: &Texts| prompt(texts.confirm_about, texts.confirm);
        let page = LinkPage {
            site: Some("Pine <moss>".to_owned()),
            address: Some("mei@example.org".to_owned()),
            chat_url: Some("https://shop.example/".to_owned()),
        };
        let html = page.render(&english, content);
        for part in ["<h1>Pine &lt;moss&gt;</h1>", "mei@example.org", "Confirm that", ">View conversation</a>", STYLE] {
            assert!(html.contains(part), "{part}: {html}");
        }
        let unverified = LinkPage::default().render(&english, content);
        assert!(!unverified.contains("<h1>") && !unverified.contains("<a "), "{unverified}");
    }
}
