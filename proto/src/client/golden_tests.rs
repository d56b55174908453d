//! Checks the client protocol against `golden/client/`: published frames are still read and written as the same bytes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::*;
use serde::Deserialize;

fn folder() -> PathBuf {
    PathBuf::from("golden/client")
}

/// Maps each file's name without `.json` to its text without the final line break.
pub(super) fn goldens() -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for entry in std::fs::read_dir(folder()).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        found.insert(name, std::fs::read_to_string(&path).unwrap().trim_end_matches('\n').to_owned());
    }
    found
}

fn document(name: &str) -> String {
    std::fs::read_to_string(format!("../docs/{name}")).unwrap()
}

fn assert_round_trip<'a, T: serde::Serialize + Deserialize<'a>>(name: &str, text: &'a str) {
    let value: T = serde_json::from_str(text).unwrap_or_else(|error| panic!("{name}: {error}"));
    assert_eq!(serde_json::to_string(&value).unwrap(), text, "{name}");
}

#[test]
fn every_golden_frame_round_trips() {
    for (name, text) in goldens() {
        if name.starts_with("client-") {
            let frame = parse(text.as_bytes()).unwrap_or_else(|error| panic!("{name}: {error}"));
            assert_eq!(frame.to_json(), text, "{name}");
        } else if name.starts_with("server-") {
            let frame: ServerFrame<'_> = serde_json::from_str(&text).unwrap_or_else(|error| panic!("{name}: {error}"));
            assert_eq!(frame.to_json(), text, "{name}");
            assert_eq!(serde_json::to_string(&frame).unwrap(), text, "{name}");
        } else {
            match name.as_str() {
                "http-visitor-created" => assert_round_trip::<http::VisitorCreated>(&name, &text),
                "http-site" | "http-site-closed" => assert_round_trip::<http::SiteState>(&name, &text),
                "http-login" => assert_round_trip::<http::Login>(&name, &text),
                "http-logged-in" => assert_round_trip::<http::LoggedIn>(&name, &text),
                "http-error" => assert_round_trip::<http::ErrorBody<'_>>(&name, &text),
                "refused" => {}
                other => panic!("{other}.json has no reader"),
            }
        }
    }
}

#[test]
fn every_verb_reply_and_code_has_a_golden() {
    let goldens = goldens();
    let has = |prefix: String| goldens.keys().any(|name| name.starts_with(&prefix));
    for verb in request::VERBS {
        assert!(has(format!("client-{verb}")), "{verb}");
    }
    for reply in reply::REPLIES {
        assert!(has(format!("server-{reply}")), "{reply}");
    }
    for code in ErrorCode::ALL {
        assert!(goldens.contains_key(&format!("server-error-{code}")), "{code}");
    }
}

#[derive(Deserialize)]
struct Refused {
    name: String,
    frame: String,
    id: Option<u64>,
    code: ErrorCode,
    message: String,
}

#[test]
fn every_invalid_golden_frame_gets_its_error() {
    let text = std::fs::read_to_string(folder().join("refused.json")).unwrap();
    let refused: Vec<Refused> = serde_json::from_str(&text).unwrap();
    assert!(refused.len() >= 40);
    for case in refused {
        let error = parse(case.frame.as_bytes()).expect_err(&case.name);
        let actual = (error.id, error.code, &*error.message);
        assert_eq!(actual, (case.id, case.code, &*case.message), "{}", case.name);
    }
}

#[test]
fn docs_cover_every_golden_frame_verb_and_code() {
    let protocol = document("PROTOCOL.md");
    let asyncapi = document("asyncapi.yaml");
    for (name, text) in goldens() {
        if name == "refused" {
            continue;
        }
        assert!(protocol.contains(&text), "PROTOCOL.md lacks the text of {name}.json");
        if !name.starts_with("http-") && !name.starts_with("server-error-") {
            assert!(asyncapi.contains(&format!("{name}.json")), "asyncapi.yaml lacks {name}.json");
        }
    }
    for word in request::VERBS.iter().chain(&reply::REPLIES) {
        assert!(asyncapi.contains(&format!("_{word}:\n      name: {word}\n")), "asyncapi.yaml lacks {word}");
    }
    for code in ErrorCode::ALL {
        assert!(protocol.contains(&format!("| `{code}` |")), "PROTOCOL.md lacks {code}");
        assert!(asyncapi.contains(&format!("- {code}\n")), "asyncapi.yaml lacks {code}");
    }
}

/// Source: YAML 1.1, "Boolean Language-Independent Type". Many readers still follow it.
#[test]
fn asyncapi_quotes_yaml_boolean_keywords() {
    for line in document("asyncapi.yaml").lines() {
        let text = line.trim().trim_start_matches("- ");
        let (name, value) = text.split_once(':').unwrap_or(("", text));
        let listed = value.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(value);
        for word in listed.split(',').chain([name]) {
            let is_boolean = matches!(word.trim(), "on" | "off" | "yes" | "no" | "y" | "n");
            assert!(!is_boolean, "write {word:?} in quotation marks: {line}");
        }
    }
}

#[test]
fn every_example_of_the_protocol_is_a_golden_frame() {
    let goldens = goldens();
    let mut in_block = false;
    for line in document("PROTOCOL.md").lines() {
        if let Some(kind) = line.strip_prefix("```") {
            in_block = kind == "json";
            continue;
        }
        let is_golden = || goldens.values().any(|text| text == line);
        assert!(!in_block || line.is_empty() || is_golden(), "no frame in proto/golden/client is {line}");
    }
}
