//! Parses and validates the body of a request that creates a ticket.

use crate::customers::checked_detail;
use base64ct::{Base64, Encoding};
use channels::email::subject_line;
use node_base::http::problem::Problem;
use node_services::http::json_errors;
use proto::client::limits::{
    ATTACHMENT_BYTES_MAX, ATTACHMENT_NAME_BYTES_MAX, ATTACHMENTS_PER_MESSAGE_MAX, TEXT_BYTES_MAX,
};
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use utoipa::ToSchema;

/// The maximum size of the body, in bytes. In Base64, it holds 25 MiB of files.
pub const BODY_BYTES_MAX: usize = 36 << 20;
/// The maximum size of the body without the files' contents. It is checked before parsing, because the parser's values
/// and errors can take 35 times the memory of their JSON.
const FIELDS_BYTES_MAX: usize = 256 << 10;
const SUBJECT_BYTES_MAX: usize = 1_024;
/// A parser's error can quote a whole value, so it is cut after this many bytes.
const ERROR_BYTES_MAX: usize = 1_024;

/// A ticket that a customer has written. It needs `text` or `files`.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewTicket {
    pub customer: TicketCustomer,
    #[schema(min_length = 1, max_length = 1024)]
    pub subject: String,
    /// The customer's message, as plain text.
    #[schema(max_length = 16384)]
    pub text: Option<String>,
    #[schema(max_items = 8)]
    pub files: Option<Vec<TicketFile>>,
    /// The name of the mailbox that sends the replies. Default: the site's only mailbox.
    #[schema(max_length = 64)]
    pub mailbox: Option<String>,
}

/// The customer who wrote a ticket. Send `email`, `user` or both.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TicketCustomer {
    /// The address that receives the replies. Default: the address of `user`.
    #[schema(max_length = 254, example = "mia@example.org")]
    pub email: Option<String>,
    /// The customer's user ID on your site. A new customer is added with this `email` and `name`. Requires the
    /// supervisor role.
    #[schema(max_length = 256)]
    pub user: Option<String>,
    #[schema(max_length = 256)]
    pub name: Option<String>,
}

/// A file of up to 10 MiB. Its media type is detected from its content.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TicketFile {
    #[schema(max_length = 255)]
    pub name: String,
    /// The file's bytes in Base64.
    #[serde(deserialize_with = "from_base64")]
    #[schema(value_type = String, format = Byte)]
    pub content: Vec<u8>,
}

impl NewTicket {
    /// Blank values become `None`. This can take a while, so do not call it on an async thread.
    /// # Errors
    /// 400 or 422, with the name of the wrong field.
    pub fn parse(json: &[u8]) -> Result<NewTicket, Problem> {
        if json.len() - content_bytes(json) > FIELDS_BYTES_MAX {
            let detail = format!(
                "the body must have at most {FIELDS_BYTES_MAX} bytes besides the files: send a long text as a \
                file"
            );
            return Err(Problem::refused(detail));
        }
        let mut ticket: NewTicket = json_errors::from_slice(json).map_err(|mut problem| {
            problem.detail.truncate(problem.detail.floor_char_boundary(ERROR_BYTES_MAX));
            problem
        })?;
        let TicketCustomer { email, user, name } = &mut ticket.customer;
        for (field, value) in [("email", email), ("user", user), ("name", name)] {
            let checked = checked_detail(field, &Value::from(value.take()));
            *value = checked.map_err(|problem| Problem::refused(format!("customer.{}", problem.detail)))?.1;
        }
        ticket.text.take_if(|text| text.trim().is_empty());
        ticket.mailbox.take_if(|name| name.trim().is_empty());
        ticket.refusal().map_or(Ok(ticket), |detail| Err(Problem::refused(detail)))
    }

    fn refusal(&self) -> Option<String> {
        let files = self.files.as_deref().unwrap_or_default();
        if self.subject.len() > SUBJECT_BYTES_MAX || subject_line(&self.subject).is_empty() {
            return Some(format!("subject: must have 1 to {SUBJECT_BYTES_MAX} bytes"));
        }
        if self.text.is_none() && files.is_empty() {
            return Some("text: a ticket needs a text or a file".to_owned());
        }
        if self.text.as_ref().is_some_and(|text| text.len() > TEXT_BYTES_MAX) {
            return Some(format!("text: must have at most {TEXT_BYTES_MAX} bytes: send the rest as a file"));
        }
        if files.len() > ATTACHMENTS_PER_MESSAGE_MAX {
            return Some(format!("files: must have at most {ATTACHMENTS_PER_MESSAGE_MAX} entries"));
        }
        files.iter().enumerate().find_map(|(at, file)| Some(format!("files[{at}].{}", file.refusal()?)))
    }
}

impl TicketFile {
    fn refusal(&self) -> Option<String> {
        if self.name.len() > ATTACHMENT_NAME_BYTES_MAX {
            return Some(format!("name: must have at most {ATTACHMENT_NAME_BYTES_MAX} bytes"));
        }
        let fits = (1..=ATTACHMENT_BYTES_MAX).contains(&self.content.len());
        (!fits).then(|| format!("content: a file must have 1 to {ATTACHMENT_BYTES_MAX} bytes"))
    }
}

/// The total length of the strings that are the value of a field named `content`.
pub(super) fn content_bytes(json: &[u8]) -> usize {
    let mut total = 0;
    let mut last_string = &json[..0];
    let mut is_content = false;
    let mut bytes = json.iter().enumerate();
    while let Some((start, byte)) = bytes.next() {
        if *byte == b'"' {
            let mut is_escaped = false;
            let end = bytes.find(|(_, byte)| {
                let is_end = **byte == b'"' && !is_escaped;
                is_escaped = **byte == b'\\' && !is_escaped;
                is_end
            });
            last_string = &json[start + 1..end.map_or(json.len(), |(end, _)| end)];
            total += if is_content { last_string.len() } else { 0 };
        }
        if !byte.is_ascii_whitespace() {
            is_content = *byte == b':' && last_string == b"content";
        }
    }
    total
}

/// Skips line breaks, which the `base64` command and MIME encoders insert.
fn from_base64<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
    let mut bytes = String::deserialize(deserializer)?.into_bytes();
    bytes.retain(|byte| !byte.is_ascii_whitespace());
    let decoded = Base64::decode_in_place(&mut bytes).map_err(|_| D::Error::custom("must be Base64 with padding"))?;
    let length = decoded.len();
    bytes.truncate(length);
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn parse(field: &str, value: Value) -> Result<NewTicket, Problem> {
        let mut body = json!({ "customer": { "email": "mia@example.org" }, "subject": "Order", "text": "Hello" });
        body[field] = value;
        NewTicket::parse(body.to_string().as_bytes())
    }

    #[test]
    fn new_ticket_accepts_wrapped_base64_and_blank_values() {
        let ticket = parse("files", json!([{ "name": "a.bin", "content": "AP/+\r\ngA==\n" }])).unwrap();
        assert_eq!(ticket.files.unwrap()[0].content, [0, 255, 254, 128]);
        let ticket = parse("customer", json!({ "email": " ", "user": " 17 ", "name": null })).unwrap();
        assert_eq!((ticket.customer.email, ticket.customer.user.as_deref()), (None, Some("17")));
    }

    #[test]
    fn only_the_content_of_files_may_be_large() {
        let long = "A".repeat(FIELDS_BYTES_MAX);
        let spaced = format!(r#"{{"name": "a\"\\", "content" : "{long}"}}"#);
        assert_eq!(content_bytes(spaced.as_bytes()), long.len());
        assert!(parse("files", json!([{ "name": "a\"\\", "content": long }])).is_ok());
        for files in [json!(long), json!(["content", long]), json!(vec![["", ""]; FIELDS_BYTES_MAX / 8])] {
            let detail = parse("files", files).map(drop).unwrap_err().detail;
            assert!(detail.starts_with("the body must have at most"), "{detail}");
        }
    }

    #[test]
    fn new_ticket_is_refused_with_the_name_of_the_wrong_field() {
        let file = |content: &str| json!({ "name": "a", "content": content });
        let too_large = "AAAA".repeat(ATTACHMENT_BYTES_MAX / 3 + 1);
        for (field, value, start) in [
            ("customer", json!({ "email": "mia@" }), "customer.email: "),
            ("customer", json!("x".repeat(5_000)), "customer: "),
            ("subject", json!(" \n"), "subject: "),
            ("text", json!(" "), "text: "),
            ("text", json!("x".repeat(TEXT_BYTES_MAX + 1)), "text: "),
            ("files", json!(vec![file("AA=="); ATTACHMENTS_PER_MESSAGE_MAX + 1]), "files: "),
            ("files", json!([file("AA=="), file("")]), "files[1].content: "),
            ("files", json!([file(&too_large)]), "files[0].content: "),
            ("files", json!([file("not Base64!")]), "files[0]"),
        ] {
            let detail = parse(field, value).map(drop).unwrap_err().detail;
            assert!(detail.starts_with(start) && detail.len() <= ERROR_BYTES_MAX, "{detail}");
        }
    }
}
