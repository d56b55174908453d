//! Tests how configuration files are read and combined with flags. The cluster tests cover environment variables.

use super::file::FILE_BYTES_MAX;
use crate::cli::{Cli, Command, full_command};
use crate::startup::config::Config;
use clap::FromArgMatches;
use std::ffi::OsString;

/// The configuration of `everdesk start` with this file and these flags. In errors, the file's path is `FILE`.
fn start(bytes: &[u8], flags: &[&str]) -> Result<Config, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, bytes).unwrap();
    let path = file.path().to_str().unwrap();
    let mut args: Vec<OsString> = ["everdesk", "start", "--config", path].iter().chain(flags).map(Into::into).collect();
    super::apply(full_command(), &mut args).map_err(|error| error.to_string().replace(path, "FILE"))?;
    let matches = full_command().try_get_matches_from(args).map_err(|error| error.to_string())?;
    let Command::Start(config) = Cli::from_arg_matches(&matches).unwrap().command else { panic!("not `start`") };
    Ok(*config)
}

/// Asserts that each text, as the second line of a file, is rejected with this reason.
fn assert_rejected(cases: &[(&str, &str)]) {
    for (text, reason) in cases {
        let error = start(format!("# A comment\n{text}\n").as_bytes(), &[]).unwrap_err();
        assert!(error.starts_with("FILE:2: ") && error.contains(reason) && !error.contains('\n'), "{text}: {error}");
    }
}

#[test]
fn config_file_sets_flags_of_every_type() {
    let text = r#"
        data-dir = "/srv/my desk"
        shards = 0x10
        heartbeat-ms = "50"
        mails-per-hour = 2_000
        allow-drills = true
        trusted-proxy = ["10.0.0.0/8", "::1"]
        metrics-allow = "10.1.0.0/16,10.2.0.0/16"
        log-format = "json"
        zone = "--\u5317"
    "#;
    let config = start(text.as_bytes(), &[]).unwrap();
    assert_eq!(config.data_dir.to_str(), Some("/srv/my desk"));
    assert_eq!((config.shards, config.heartbeat_ms, config.smtp.mails_per_hour), (16, 50, 2_000));
    assert_eq!((config.trusted_proxy.len(), config.metrics_allow.len()), (2, 2));
    assert_eq!((config.allow_drills, config.zone.as_str()), (true, "--北"));
    assert_eq!(config.log.format, node_base::telemetry::LogFormat::Json);
    assert!(!start(b"allow-drills = false", &[]).unwrap().allow_drills);
    assert_eq!(start(b"", &[]).unwrap().shards, 6);
}

#[test]
fn flags_replace_values_and_lists_of_the_config_file() {
    let text = b"shards = 3\nzone = 'a'\ntrusted-proxy = ['10.0.0.0/8', '::1']";
    let config = start(text, &["--shards", "6", "--trusted-proxy", "127.0.0.1"]).unwrap();
    assert_eq!((config.shards, config.zone.as_str()), (6, "a"));
    assert_eq!(config.trusted_proxy, ["127.0.0.1/32".parse::<ipnet::IpNet>().unwrap()]);
}

#[test]
fn required_flags_come_from_config_file_or_command_line() {
    assert!(start(b"token = 't'", &["--join", "h:1"]).unwrap().token.is_some());
    assert!(start(b"join = 'h:1'", &["--token", "t"]).unwrap().join.is_some());
    assert!(start(b"join = 'h:1'", &[]).unwrap_err().contains("--token"));
}

#[test]
fn unknown_config_keys_get_their_line_and_a_suggestion() {
    assert_rejected(&[
        ("lisen = 'x'\naaa = 1", "unknown key `lisen`; did you mean `listen`?"),
        ("data_dir = 'x'", "did you mean `data-dir`?"),
        ("EVERDESK_PEER_LISTEN = 'x'", "did you mean `peer-listen`?"),
        ("--shards = 1", "did you mean `shards`?"),
        ("dead_after_s = 1", "did you mean `dead-after-s`?"),
        ("session_idle_s = 60", "it is a cluster setting"),
        ("config = 'other.toml'", "unknown key `config`"),
        ("xyzzy = 1", "everdesk start --help"),
        ("[network]\nlisten = 'x'", "put every key at the top level"),
    ]);
}

#[test]
fn invalid_config_values_get_their_line_and_the_reason() {
    assert_rejected(&[
        ("listen = 'nowhere'", "IP:PORT"),
        ("listen = 127.0.0.1:8080", "key = \"value\""),
        ("shards = -1", "`shards` is invalid"),
        ("shards = 1.5", "whole number"),
        ("allow-drills = 'yes'", "true or false"),
        ("archive = false", "text in double quotes"),
        ("rate-limits = 'on'", "one of: off, observe, enforce"),
        ("zone = ['a']", "not a list"),
        ("metrics-allow = []", "empty list"),
        ("trusted-proxy = ['::1', 'proxy']", "`trusted-proxy` is invalid"),
        ("data-dir = ''", "is empty"),
        ("zone = '''a\nb'''", "line breaks"),
        ("zone = “a”", "U+201C"),
        ("zone\u{a0}= 'a'", "U+00A0"),
    ]);
    assert!(start(b"zone = 'a'\nzone = 'b'", &[]).unwrap_err().starts_with("FILE:2: this key is already set"));
    assert!(start(b"shards = 'x'", &["--shards", "1"]).is_err(), "an overridden value is checked too");
}

#[test]
fn config_files_saved_on_windows_are_read() {
    let text = "# 配置\r\nzone = \"北京\"\r\nshards = 3\r\n";
    let utf16 = |order: fn(u16) -> [u8; 2], text: &str| text.encode_utf16().flat_map(order).collect::<Vec<u8>>();
    let marked = format!("\u{feff}{text}");
    let (little, big) = (utf16(u16::to_le_bytes, &marked), utf16(u16::to_be_bytes, &marked));
    for bytes in [text.into(), marked.into_bytes(), little, big] {
        let config = start(&bytes, &[]).unwrap();
        assert_eq!((config.zone.as_str(), config.shards), ("北京", 3), "{bytes:?}");
    }
}

#[test]
fn config_lines_in_a_legacy_encoding_are_rejected() {
    // GBK in a value, in a comment and with a backslash byte, and a line appended as UTF-16.
    for line in [&b"zone = \"\xb1\xb1\xbe\xa9\""[..], b"# \xc5\xe4", b"zone = \"\x95\x5c\"", b"z\0o\0"] {
        let error = start(&[b"shards = 3\r\n", line].concat(), &[]).unwrap_err();
        assert!(error.starts_with("FILE:2: ") && error.contains("save the file with UTF-8"), "{error}");
    }
}

#[test]
fn backslashes_in_config_paths_are_named_as_the_cause() {
    assert_rejected(&[
        (r#"data-dir = "C:\Users\ann""#, "backslash"),
        (r#"data-dir = "C:\temp\new""#, "backslash"),
        (r#"data-dir = "build\x64""#, "backslash"),
        (r#"data-dir = "data\""#, "backslash"),
        (r#"data-dir = "C:\\data""#, "Windows path"),
        (r"data-dir = 'desk\data'", "Windows path"),
        ("data-dir = 'D:/data'", "Windows path"),
        (r"archive = '\\nas\archive'", "Windows path"),
    ]);
    assert_eq!(start(br"zone = 'a\x'", &[]).unwrap().zone, r"a\x");
}

#[test]
fn config_file_errors_never_contain_a_secret() {
    for text in ["token = hunter2", "token = \"hunter2", "token = ['hunter2']", "tokn = 'hunter2'", "token 'hunter2'"] {
        let error = start(text.as_bytes(), &[]).unwrap_err();
        assert!(!error.contains("hunter2"), "{error}");
    }
    let config = start(b"token = 'hunter2'", &["--"]).unwrap();
    assert!(!format!("{config:?}").contains("hunter2"));
}

#[test]
fn config_file_size_and_nesting_are_limited() {
    assert!(start(&vec![b'#'; FILE_BYTES_MAX], &[]).is_ok());
    assert!(start(&vec![b'#'; FILE_BYTES_MAX + 1], &[]).unwrap_err().contains("at most 256 KiB"));
    for deep in [format!("zone = {}", "[".repeat(100_000)), format!("{}a = 1", "a.".repeat(100_000))] {
        assert!(start(deep.as_bytes(), &[]).unwrap_err().starts_with("FILE:1: "));
    }
}
