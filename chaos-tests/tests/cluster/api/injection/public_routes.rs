//! Tests hostile texts in the public routes for visitors, pages and logins.

use super::client::{CheckedClient, Request, encoded};
use super::*;

/// Longer texts are not put into paths.
const LINE_BYTES_MAX: usize = 5_000;

/// Returns the paths and bodies that complete a sign-in.
fn second_steps(text: &str) -> [(&'static str, Value); 4] {
    let passkey =
        json!({ "id": text, "client_data": "", "authenticator_data": "", "signature": "", "user_handle": text });
    [
        ("/v1/agents/login/options", json!({ "ticket": text })),
        ("/v1/agents/login/code", json!({ "ticket": text, "code": text })),
        ("/v1/agents/login/passkey", json!({ "passkey": passkey })),
        ("/v1/agents/login/sso", json!({ "flow": text, "site": text, "code": "x", "state": "x" })),
    ]
}

/// Returns a request for each field, with the text in it. `visitor_token` is a valid token.
fn requests(text: &str, session: &str, visitor_token: &str) -> Vec<(&'static str, Request)> {
    let get = |path: String, token: &str| Request {
        method: "GET".into(),
        path,
        token: token.to_owned(),
        ..Request::default()
    };
    let post =
        |path: String, body: Value| Request { method: "POST".into(), path, body: Some(body), ..Request::default() };
    let visitors = format!("/v1/sites/{SITE}/visitors");
    let mut all = vec![
        ("a site to log in to", post("/v1/agents/login".into(), json!({ "site": text, "name": "x", "password": "x" }))),
        ("a login name", post("/v1/agents/login".into(), json!({ "site": SITE, "name": text, "password": "x" }))),
        ("an identity token", post(visitors.clone(), json!({ "identity": { "token": text } }))),
        ("an identity user", post(visitors.clone(), json!({ "identity": { "hmac": { "user": text, "hash": "0" } } }))),
        ("an identity hash", post(visitors.clone(), json!({ "identity": { "hmac": { "user": "x", "hash": text } } }))),
        (
            "a link for the first owner",
            post("/v1/setup".into(), json!({ "link": text, "site": "x", "name": "x", "password": "long enough" })),
        ),
        ("a previous session", post(visitors, json!({ "identity": { "token": "x" }, "was": text }))),
    ];
    all.extend(second_steps(text).map(|(path, body)| (path, post(path.into(), body))));
    let mut mail = post("/v1/visitors/transcript/mail".into(), json!({ "to": text }));
    mail.token = visitor_token.to_owned();
    all.push(("an address for a transcript", mail));
    if text.len() > LINE_BYTES_MAX {
        return all;
    }
    let part = encoded(text);
    all.extend([
        ("a site", get(format!("/v1/sites/{part}"), "")),
        ("a widget's site", get(format!("/v1/sites/{part}/widget"), "")),
        ("a help center's site", get(format!("/help/{part}"), "")),
        ("an article search's site", get(format!("/v1/sites/{part}/articles?q={part}"), "")),
        ("a picture's agent", get(format!("/v1/pictures/{part}/9f86d081884c7d65"), "")),
        ("an article's image", get(format!("/v1/sites/{SITE}/article-images/{part}"), "")),
        ("a logo", get(format!("/v1/sites/{SITE}/logo/{part}"), "")),
        ("a picture", get(format!("/v1/pictures/a1/{part}"), "")),
        ("a connection", get(format!("/v1/poll/{part}?after=0"), "")),
        ("a callback's site", post(format!("/v1/channels/{part}"), json!({}))),
        ("a callback's channel", get(format!("/v1/channels/{SITE}/{part}?echostr={part}"), "")),
        ("a site for visitors", post(format!("/v1/sites/{part}/visitors"), json!({}))),
        ("a transcript format", get(format!("/v1/visitors/transcript?format={part}"), visitor_token)),
        ("an image's session", get(format!("/v1/images/{part}/0a1b2c3d4e5f60718293a4b5c6d7e8f9"), visitor_token)),
        ("an attachment", get(format!("/v1/files/{session}/{part}"), visitor_token)),
        ("a thumbnail", get(format!("/v1/images/{session}/{part}/thumbnail"), visitor_token)),
        ("a signature", get(format!("/v1/files/{session}/0a1b2c3d4e5f60718293a4b5c6d7e8f9?until=1&sign={part}"), "")),
        (
            "a signature's expiry time",
            get(format!("/v1/files/{session}/0a1b2c3d4e5f60718293a4b5c6d7e8f9?until={part}&sign=x"), ""),
        ),
        ("a file of the demo", get(format!("/demo/{part}"), "")),
        ("a file of the manual", get(format!("/manual/{part}"), "")),
        ("a path", get(format!("/{part}"), "")),
        (
            "an unsubscribe key",
            Request { method: "POST".into(), ..get(format!("/v1/unsubscribe/{session}?key={part}"), "") },
        ),
        (
            "an unsubscribe session",
            Request { method: "POST".into(), ..get(format!("/v1/unsubscribe/{part}?key=0"), "") },
        ),
    ]);
    all
}

#[tokio::test]
async fn public_routes_refuse_hostile_texts_and_sanitize_file_names() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let new = http::create_visitor(&cluster.node(1).client, SITE).await?;
    let (session, mut client) = (new.session.to_string(), CheckedClient::new(&cluster.node(1).client));
    let (mut failures, mut cases, mut fields, mut usual_page) = (Vec::new(), 0, 0, None);
    let mut usual_widget = None;
    for text in corpus::texts() {
        let all = requests(&text, &session, &new.token);
        fields = fields.max(all.len() + 3);
        for (what, request) in all {
            cases += 1;
            match client.call(&request).await {
                Ok(response) if (400..500).contains(&response.status) => {}
                Ok(response) => failures.push(format!("{what} {text:.60?}: {}", response.status)),
                Err(error) => failures.push(format!("{what} {text:.60?}: {error:#}")),
            }
        }
        if text.len() > LINE_BYTES_MAX {
            continue;
        }
        cases += 3;
        // The page only has a button. The link is validated when the button is clicked.
        let (method, path) = ("GET".to_owned(), format!("/v1/unsubscribe/{0}?key={0}", encoded(&text)));
        let page = client.call(&Request { method, path, ..Request::default() }).await?;
        let usual = usual_page.get_or_insert_with(|| page.body.clone());
        if page.status != 200 || page.body != *usual {
            failures.push(format!("the unsubscribe page {text:.60?}: {}", page.text()));
        }
        // Any page may show the widget, and the answer does not repeat it.
        let path = format!("/v1/sites/{SITE}/widget?page={0}&language={0}", encoded(&text));
        let widget = client.call(&Request { method: "GET".into(), path, ..Request::default() }).await?;
        let is_usual = widget.status == 200 && widget.body == *usual_widget.get_or_insert_with(|| widget.body.clone());
        if !is_usual && widget.status != 400 {
            failures.push(format!("a widget's page {text:.60?}: {}", widget.text()));
        }
        // The number of uploads stays within a session's daily limit.
        let (method, path) = ("POST".to_owned(), format!("/v1/attachments?name={}", encoded(&text)));
        let upload =
            Request { method, path, token: new.token.clone(), file: Some(b"a text".to_vec()), ..Request::default() };
        let file = client.json(&upload).await?;
        let name = file["name"].as_str().context("no name")?;
        let is_plain =
            !name.is_empty() && name.len() <= 255 && !name.contains(['/', '\\']) && !name.contains(char::is_control);
        if !is_plain {
            failures.push(format!("the name of a file {text:.60?}: {name:?}"));
        }
        // Check the file's name in the `Content-Disposition` header.
        let url = file["url"].as_str().context("no url")?.to_owned();
        let saved = client.call(&Request { method: "GET".into(), path: url, ..Request::default() }).await?;
        let disposition = harness::http::header(&saved.head, "content-disposition").unwrap_or_default().to_owned();
        let parts = disposition
            .strip_prefix("attachment; filename=\"")
            .and_then(|rest| rest.split_once("\"; filename*=UTF-8''"));
        let is_safe = parts.is_some_and(|(plain, encoded)| {
            let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | ' ' | '%');
            plain.chars().chain(encoded.chars()).all(is_plain) && !plain.contains('%')
        });
        if !is_safe || saved.body != b"a text" {
            failures.push(format!("the header of a file {text:.60?}: {disposition}"));
        }
    }
    println!("{fields} fields of public routes, {cases} cases");
    ensure!(failures.is_empty(), "{} of {cases}: {failures:#?}", failures.len());
    Ok(())
}
