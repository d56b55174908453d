//! Tests that exports and transcripts have only what the customer sent or received. `chat` tests the rule.

use super::replies::deliver;
use super::*;
use crate::desk::attachments::uploaded;
use crate::email::inbound_mail::{MAILBOX, add_mailbox};
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::io::Read;

const OWN: [&str; 3] = ["My lamp broke", "We are sorry", "dee@home.example"];
const INTERNAL: [&str; 4] = ["Pays late", "slow-payer", "Probably fraud", "Undercover"];
const THIRD_PARTY: [&str; 5] = ["nearly insolvent", "good for it", "cost price", "carrier@", "boss@shop"];

/// An email whose HTML has its text, with one file.
fn email_with_file(headers: &str, text: &str, name: &str, content: &str) -> String {
    format!(
        "{headers}\r\nSubject: Lamp\r\nContent-Type: multipart/mixed; boundary=x\r\n\r\n\
        --x\r\nContent-Type: text/html\r\n\r\n<p>{text}</p><script>evil()</script>\r\n\
        --x\r\nContent-Type: text/plain\r\nContent-Disposition: attachment; filename=\"{name}\"\r\n\r\n{content}\r\n--x--\r\n"
    )
}

/// Creates Dee's ticket, with everything that she must not get. Returns its session.
async fn fill_ticket(mail: &MailSite, receipt: &str) -> anyhow::Result<String> {
    let bearer = add_mailbox(&mail.cluster, &mail.owner, json!({ "address": MAILBOX })).await?;
    let headers =
        format!("From: dee@home.example\r\nTo: {MAILBOX}\r\nCc: books@firm.example\r\nMessage-ID: <1@example.org>");
    let stored = json_of(&deliver(mail, &bearer, &email_with_file(&headers, OWN[0], "收据?.txt", receipt)).await?)?;
    let session = stored["session"].as_str().context("no session")?.to_owned();
    let scopes = ["conversations:read", "conversations:write"];
    let key = create_key(&mail.cluster.node(1).client, &mail.owner, "writer", &scopes).await?;
    let post = async |action: &str, body: Value| {
        call_ok(&mail.cluster, &key, "POST", &format!("/v1/conversations/{session}/{action}"), Some(body)).await
    };
    post("emails", json!({ "text": "Is she good for it?", "to": ["books@firm.example"] })).await?;
    let headers = format!(
        "From: books@firm.example\r\nTo: {MAILBOX}\r\nMessage-ID: <2@example.org>\r\nIn-Reply-To: <1@example.org>"
    );
    let verdict = email_with_file(&headers, "Dee is nearly insolvent", "ledger.txt", "Ledger");
    ensure!(json_of(&deliver(mail, &bearer, &verdict).await?)?["session"] == session.as_str());
    let reply = json!({ "text": OWN[1], "to": ["dee@home.example"], "bcc": ["boss@shop.example"] });
    post("emails", reply).await?;

    let upload = format!("/v1/conversations/{session}/attachments?name=memo.txt");
    let memo = uploaded(&mail.cluster.node(1).client, &key, &upload, "", b"Memo").await?;
    post("events", json!({ "note": { "text": INTERNAL[0], "attachments": [memo["id"]] } })).await?;
    post("events", json!({ "label": { "label": INTERNAL[1] } })).await?;
    mail.call_ok("PUT", "/v1/attributes/visitor/kind", Some(json!({ "type": "text" }))).await?;
    let attributes = json!({ "visitor": { "kind": INTERNAL[3] } });
    mail.call_ok("PUT", &format!("/v1/conversations/{session}/attributes"), Some(attributes)).await?;

    let forward = json!({ "to": "carrier@example.org", "subject": "Fwd: Lamp", "forward_of": session });
    let side = mail.call_ok("POST", "/v1/mailboxes/support/sessions", Some(forward)).await?;
    let side = format!("/v1/conversations/{}", side["session"].as_str().context("no session")?);
    mail.call_ok("POST", &format!("{side}/events"), Some(json!({ "reopen": { "conversation": 0 } }))).await?;
    mail.call_ok("POST", &format!("{side}/emails"), Some(json!({ "text": "What is the cost price?" }))).await?;
    post("close", json!({ "reason": INTERNAL[2] })).await?;
    Ok(session)
}

/// The entries of a ZIP file, whose sizes and checksums must be right. `unzip` needs a Unix mode to read a name as UTF-8.
fn unzip(bytes: &[u8]) -> anyhow::Result<BTreeMap<String, String>> {
    let archive = rawzip::ZipArchive::from_slice(bytes)?;
    let mut entries = archive.entries();
    let mut files = BTreeMap::new();
    while let Some(entry) = entries.next_entry()? {
        ensure!(entry.external_attributes() >> 16 == 0o100_644, "an entry has no Unix mode");
        let stored = archive.get_entry(entry.wayfinder())?;
        let mut text = String::new();
        stored.verifying_reader(flate2::bufread::DeflateDecoder::new(stored.data())).read_to_string(&mut text)?;
        files.insert(String::from_utf8(entry.file_path().as_ref().to_vec())?, text);
    }
    Ok(files)
}

/// Checks which of the texts an export has.
fn check(export: &str, has_notes: bool, has_third_parties: bool) -> anyhow::Result<()> {
    for (texts, is_expected) in [(&OWN[..], true), (&INTERNAL[..], has_notes), (&THIRD_PARTY[..], has_third_parties)] {
        for text in texts {
            ensure!(export.contains(text) == is_expected, "{text}: {export}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn export_and_transcript_add_private_content_only_on_request() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    // The file has several chunks.
    let receipt = vec!["0123456789".repeat(7); 5_000].join("\r\n");
    let session = Box::pin(fill_ticket(&mail, &receipt)).await?;
    let get = async |path: String| {
        let response = mail.call(&mail.owner, "GET", &path, None).await?;
        ensure!(response.status == 200, "{path}: {}", response.text());
        anyhow::Ok(response)
    };
    let visitor = json_of(&get(format!("/v1/conversations/{session}")).await?)?["visitor"].take();
    let visitor = format!("/v1/visitors/{}", visitor.as_str().context("no visitor")?);
    let customer = format!("/v1/customers/{session}");
    for (query, has_notes, has_third_parties) in
        [("", false, false), ("?notes=true", true, false), ("?third_parties=true", false, true)]
    {
        for path in [&customer, &visitor] {
            check(&get(format!("{path}/export{query}")).await?.text(), has_notes, has_third_parties)?;
            let files = unzip(&get(format!("{path}/export/zip{query}")).await?.body)?;
            check(&files["export.json"], has_notes, has_third_parties)?;
            let is_private = |name: &str| {
                let path = files.keys().find(|path| path.ends_with(name));
                path.map(|path| path.starts_with("private-files/"))
            };
            ensure!(is_private("/memo.txt") == has_notes.then_some(true), "{:?}", files.keys());
            ensure!(is_private("/ledger.txt") == has_third_parties.then_some(true), "{:?}", files.keys());
            ensure!(files.values().any(|text| text.contains("<p>Dee is nearly")) == has_third_parties);

            let export: Value = serde_json::from_str(&files["export.json"])?;
            let file = |url: &Value| files.get(url.as_str()?);
            let events = export["events"].as_array().context("no events")?;
            let first = events.iter().find(|event| event["attachments"].is_array()).context("no file")?;
            ensure!(file(&first["attachments"][0]["url"]) == Some(&receipt) && first["private"].is_null(), "{first}");
            let emails = export["emails"].as_array().context("no emails")?;
            let html = emails.iter().find_map(|email| file(&email["html_url"])).context("no HTML")?;
            ensure!(html.contains(OWN[0]) && !html.contains("evil"), "{html}");
            for (text, mark) in [(INTERNAL[0], "internal"), (INTERNAL[2], "internal"), (THIRD_PARTY[0], "third_party")]
            {
                let mut found = events.iter().filter(|event| event.to_string().contains(text));
                ensure!(found.all(|event| event["private"] == mark), "{text} is not marked: {export}");
            }
        }
        let page = get(format!("/v1/conversations/{session}/transcript{query}")).await?.text();
        ensure!(page.contains(OWN[0]) && page.contains(OWN[1]), "{page}");
        ensure!(page.contains(INTERNAL[0]) == has_notes, "{page}");
        ensure!(
            [THIRD_PARTY[0], THIRD_PARTY[1], "books@firm"].iter().all(|text| page.contains(text) == has_third_parties),
            "{page}"
        );
        ensure!(page.contains("Not shared with the customer") == (has_notes || has_third_parties), "{page}");
    }
    Box::pin(check_long_export(&mail, &session)).await
}

/// Long texts end a page early, and the next page of the ZIP file has the rest.
async fn check_long_export(mail: &MailSite, session: &str) -> anyhow::Result<()> {
    const NOTES: usize = 210;
    let text = ".".repeat(16_000);
    let events = format!("/v1/conversations/{session}/events");
    let note = json!({ "note": { "text": text } });
    for _ in 0..NOTES / 10 {
        try_join_all((0..10).map(|_| mail.call_ok("POST", &events, Some(note.clone())))).await?;
    }
    let zip = format!("/v1/customers/{session}/export/zip?notes=true");
    let files = unzip(&mail.call(&mail.owner, "GET", &zip, None).await?.body)?;
    let mut next = Some("export.json".to_owned());
    let mut counts = Vec::new();
    while let Some(name) = next {
        let page: Value = serde_json::from_str(files.get(&name).context("a page is missing")?)?;
        let events = page["events"].as_array().context("no events")?;
        counts.push(events.iter().filter(|event| event["text"] == text).count());
        next = page["next"].as_str().map(str::to_owned);
    }
    ensure!(counts.len() > 1 && counts.iter().sum::<usize>() == NOTES, "{counts:?}");
    Ok(())
}
