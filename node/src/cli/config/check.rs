//! `everdesk config check`: prints the effective configuration of a node and checks it.
//! Invariant: it prints no secret, opens no port and writes no file, so it can run beside a node.

use super::keys::Key;
use super::{ConfigFile, node_flags};
use crate::startup::config::Config;
use anyhow::{Context, anyhow};
use clap::ArgMatches;
use clap::parser::ValueSource;
use node_base::util::egress::Egress;
use node_services::smtp::Mailer;

const HIDDEN: &str = "***";

/// Prints each value as TOML, with its source in a comment. The values come first because they help to explain an
/// error.
/// # Errors
/// A node would not start with this configuration.
pub fn check(config: &Config, matches: &ArgMatches, file: Option<&ConfigFile>) -> anyhow::Result<()> {
    let (_, matches) = node_flags(matches).context("the command has no node flags")?;
    for line in Key::all().iter().filter_map(|key| describe(key, matches, file)) {
        println!("{line}");
    }
    config.validate()?;
    node_base::telemetry::parse(&config.log.filter).map_err(|error| anyhow!("--log {}: {error}", config.log.filter))?;
    crate::startup::open_geo(config.geo_file.as_deref())?;
    node_backup::encryption::check(&config.encryption, &config.data_dir, config.token.as_ref())?;
    config.https.check_files().map_err(anyhow::Error::msg)?;
    config.parse_outbound_proxy()?;
    if let Some(proxy) = &config.channel_proxy {
        Egress::through_proxy(proxy.expose()).map_err(|error| anyhow!("--channel-proxy {error}"))?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    Mailer::new(&config.smtp, runtime.handle()).map_err(anyhow::Error::msg)?;
    eprintln!("The configuration is valid.");
    Ok(())
}

/// Returns `None` for a test-only flag that is not set.
fn describe(key: &Key, matches: &ArgMatches, file: Option<&ConfigFile>) -> Option<String> {
    let entry = file.and_then(|file| {
        let entry = file.entries.iter().find(|entry| entry.id == key.id())?;
        Some((entry.is_overridden, format!("{}:{}", file.path.display(), entry.line)))
    });
    let source = match matches.value_source(key.id()) {
        Some(ValueSource::CommandLine) => format!("flag --{}", key.name),
        Some(ValueSource::EnvVariable) => format!("variable {}", key.arg.get_env().unwrap_or_default().display()),
        _ if key.arg.is_hide_set() => return None,
        _ => "default".to_owned(),
    };
    let source = match entry {
        Some((true, location)) => format!("{source}, overrides {location}"),
        Some((false, location)) => location,
        None => source,
    };
    let Some(values) = matches.get_raw(key.id()) else { return Some(format!("# {} is not set", key.name)) };
    let values: Vec<String> = values
        .map(|value| if key.is_secret() { HIDDEN.to_owned() } else { without_password(&value.to_string_lossy()) })
        .collect();
    Some(format!("{:<43} # {source}", format!("{} = {}", key.name, key.format(&values))))
}

/// Hides the password in a URL. The URL is not parsed, because an invalid one can contain a password too.
fn without_password(value: &str) -> String {
    let hide = || {
        let (login, host) = value.rsplit_once('@')?;
        let start = login.find("://").map_or(0, |at| at + "://".len());
        let colon = start + login[start..].find(':')?;
        Some(format!("{}:{HIDDEN}@{host}", &login[..colon]))
    };
    hide().unwrap_or_else(|| value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_in_urls_are_hidden_and_addresses_are_kept() {
        assert_eq!(without_password("smtp://ann@shop.example:p@ss/w@mx:587"), "smtp://ann@shop.example:***@mx:587");
        assert_eq!(without_password("ann:secret@mx"), "ann:***@mx");
        for plain in ["smtp://ann@mx:587", "shop=reply@shop.example", "127.0.0.1:8080"] {
            assert_eq!(without_password(plain), plain);
        }
    }
}
