//! `everdesk admin`, with one command for each route of the admin API, generated from the route table.
//! Invariant: each route has its command, with every parameter and field.

use super::call::{self, Target};
use super::show::render;
use anyhow::{Context, bail};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use node_admin::api::table;
use node_base::util::saved_text;
use node_services::http::openapi::build_document;
use node_services::http::route::{Method, Route};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value};
use std::io::{Read, Write};
use std::path::PathBuf;
use std::time::Duration;

/// Seconds between two requests when `--watch` is given without a number.
const WATCH_INTERVAL_S: &str = "2";

/// A parameter of the query or a field of the body. It becomes a flag.
struct Field {
    name: String,
    about: String,
    is_required: bool,
    kind: Kind,
    choices: Vec<String>,
    is_secret: bool,
}

/// How a flag's text becomes a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Text,
    Number,
    Bool,
    /// Names separated by commas.
    Names,
    Json,
}

/// One command for each route, grouped by its noun. If `word` is a noun, only its group is generated, which is faster.
pub fn commands(word: Option<&str>) -> Vec<Command> {
    let is_named = |route: &Route| route.words.split(' ').next() == word;
    let mut routes = table();
    if routes.iter().any(is_named) {
        routes.retain(is_named);
    }
    let document = document(&routes);
    let mut nouns: Vec<Command> = Vec::new();
    for route in routes {
        let (noun, verb) = route.words.split_once(' ').expect("a test checks that each command has two words");
        let command = route_command(&route, verb, &document);
        match nouns.iter().position(|known| known.get_name() == noun) {
            Some(at) => nouns[at] = nouns[at].clone().subcommand(command),
            None => {
                let group = Command::new(noun).subcommand_required(true).arg_required_else_help(true);
                nouns.push(group.subcommand(command));
            }
        }
    }
    nouns.into_iter().map(with_verbs).collect()
}

/// Adds the description of a command group, and lists its commands so that the parent's help shows them all.
fn with_verbs(noun: Command) -> Command {
    let verbs: Vec<&str> = noun.get_subcommands().map(Command::get_name).collect();
    let subject = match noun.get_name() {
        "cluster" => "Cluster status",
        "history" => "Leadership history",
        "me" => "Your identity and role",
        "join-tokens" => "Join tokens for new nodes",
        "setup-links" => "Links for the first setup",
        "api-tokens" => "Admin API tokens",
        "credentials" => "The admin password and the founder token",
        "totp" => "The second factor for the admin password",
        "sessions" => "Visitor sessions",
        "desks" => "A site's queue and routing rules",
        "events" => "A site's event stream",
        "seats" => "Agents' teams, skills and capacity",
        "profiles" => "CPU and heap profiles",
        "encryption" => "Encryption at rest",
        "drills" => "Failure drills",
        "upgrade" => "Rolling upgrades",
        "audit" => "Audit logs",
        name => &format!("Manage {name}"),
    };
    let about = format!("{subject} ({})", verbs.join(", "));
    noun.about(about)
}

/// The part of the OpenAPI document that describes these routes.
fn document(routes: &[Route]) -> Value {
    serde_json::to_value(build_document("", "", routes, |_| String::new())).expect("a document is plain data")
}

fn route_command(route: &Route, verb: &'static str, document: &Value) -> Command {
    let mut command = Command::new(verb);
    for (at, name) in route.path_parameters().enumerate() {
        let arg = Arg::new(name).value_name(name.to_uppercase()).required(true).index(at + 1);
        let help = match name {
            "seq" => "The message's sequence number".to_owned(),
            "letter" => "The dead letter's ID, from `webhooks dead`".to_owned(),
            "agent" => "The agent's ID, from `agents list`".to_owned(),
            _ => format!("The {name}"),
        };
        command = command.arg(arg.help(help));
    }
    for field in fields(route, document) {
        let flag = field.name.replace('_', "-");
        let mut arg = Arg::new(format!("field-{}", field.name)).help(field.about);
        if field.is_secret {
            // Other users of the machine can see arguments, so secrets come from standard input.
            arg = arg.long(format!("{flag}-stdin")).action(ArgAction::SetTrue).required(field.is_required);
        } else {
            arg = arg.long(flag).value_name(field.name.to_uppercase()).required(field.is_required);
            arg = match field.kind {
                Kind::Names => arg.value_name("NAME,..."),
                Kind::Json => arg.value_name("JSON"),
                Kind::Bool => arg.value_parser(["true", "false"]),
                Kind::Text | Kind::Number => arg,
            };
            if !field.choices.is_empty() {
                arg = arg.value_parser(clap::builder::PossibleValuesParser::new(field.choices));
            }
        }
        command = command.arg(arg);
    }
    if route.method.is_write() {
        let key = Arg::new("key").long("idempotency-key").value_name("KEY");
        command = command
            .arg(key.help("Idempotency key. If you repeat the command with the same key, it takes effect only once"));
    } else {
        let watch = Arg::new("watch")
            .long("watch")
            .value_name("SECONDS")
            .num_args(0..=1)
            .default_missing_value(WATCH_INTERVAL_S);
        command = command.arg(
            watch
                .value_parser(clap::value_parser!(u64).range(1..=3600))
                .help("Repeat the request at this interval. Default: 2 seconds"),
        );
    }
    command =
        command.arg(Arg::new("json").long("json").action(ArgAction::SetTrue).help("Print the response as JSON")).arg(
            Arg::new("output")
                .long("output")
                .short('o')
                .value_name("FILE")
                .value_parser(clap::value_parser!(PathBuf))
                .help("Write the response to this file"),
        );
    // `augment_args` sets the description to the doc comment of `Target`, so the summary must come after it.
    Target::augment_args(command).about(route.about)
}

/// The schema that a `$ref` points to, or the schema itself.
fn resolved<'a>(schema: &'a Value, document: &'a Value) -> &'a Value {
    match schema["$ref"].as_str().and_then(|path| path.strip_prefix('#')) {
        Some(path) => document.pointer(path).unwrap_or(schema),
        None => schema,
    }
}

fn operation<'a>(route: &Route, document: &'a Value) -> &'a Value {
    &document["paths"][route.path][route.method.name().to_lowercase()]
}

fn fields(route: &Route, document: &Value) -> Vec<Field> {
    let operation = operation(route, document);
    let query_params =
        operation["parameters"].as_array().into_iter().flatten().filter(|parameter| parameter["in"] == "query");
    let mut fields: Vec<Field> = query_params
        .map(|parameter| {
            let name = parameter["name"].as_str().unwrap_or_default();
            field(name, &parameter["schema"], document, parameter["description"].as_str(), false)
        })
        .collect();
    let body = resolved(&operation["requestBody"]["content"]["application/json"]["schema"], document);
    let required: Vec<&str> = body["required"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    for (name, schema) in body["properties"].as_object().into_iter().flatten() {
        fields.push(field(name, schema, document, None, required.contains(&name.as_str())));
    }
    fields
}

fn field(name: &str, schema: &Value, document: &Value, about: Option<&str>, is_required: bool) -> Field {
    // An enum may be combined with null, or have a separate schema for each value.
    let resolved_schema = resolved(schema, document);
    let parts: Vec<&Value> =
        resolved_schema["oneOf"].as_array().into_iter().flatten().map(|part| resolved(part, document)).collect();
    let values = std::iter::once(resolved_schema)
        .chain(parts.iter().copied())
        .flat_map(|part| part["enum"].as_array().into_iter().flatten());
    let choices: Vec<String> = values.filter_map(Value::as_str).map(str::to_owned).collect();
    let has_type = |schema: &Value, kind: &str| {
        schema["type"] == kind || schema["type"].as_array().is_some_and(|kinds| kinds.contains(&kind.into()))
    };
    let is = |kind: &str| has_type(resolved_schema, kind) || parts.iter().any(|part| has_type(part, kind));
    let kind = match () {
        () if is("integer") => Kind::Number,
        () if is("boolean") => Kind::Bool,
        () if is("array") && resolved(&resolved_schema["items"], document)["type"] == "string" => Kind::Names,
        () if is("array") || is("object") => Kind::Json,
        () => Kind::Text,
    };
    let about = about
        .or(schema["description"].as_str())
        .or(resolved_schema["description"].as_str())
        .unwrap_or_default()
        .to_owned();
    Field { name: name.into(), about, is_required, kind, choices, is_secret: resolved_schema["format"] == "password" }
}

/// Runs the command of a route. Returns false if the arguments name no route.
/// # Errors
/// The node refuses or does not answer, or a value is malformed.
pub fn run(matches: &ArgMatches) -> anyhow::Result<bool> {
    let Some((noun, group)) = matches.subcommand() else { return Ok(false) };
    let Some((verb, given)) = group.subcommand() else { return Ok(false) };
    let words = format!("{noun} {verb}");
    let Some(route) = table().into_iter().find(|route| route.words == words) else { return Ok(false) };
    let target = Target::from_arg_matches(given)?;
    let document = document(std::slice::from_ref(&route));
    let mut path = route.path.to_owned();
    for name in route.path_parameters() {
        let value = given.get_one::<String>(name).context("clap requires this argument")?;
        path = path.replace(&format!("{{{name}}}"), &escaped(value));
    }
    let values = values(&fields(&route, &document), given)?;
    let mut body = None;
    if route.body.is_some() {
        body = Some(Value::Object(values));
    } else if !values.is_empty() {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let query: Vec<String> =
            values.iter().map(|(name, value)| format!("{name}={}", escaped(&text(value)))).collect();
        path = format!("{path}?{}", query.join("&"));
    }
    if words == "settings watch" {
        call::follow(&target, &path)?;
        return Ok(true);
    }
    let key = route.method.is_write().then(|| given.get_one::<String>("key")).flatten();
    let watch = (route.method == Method::Get).then(|| given.get_one::<u64>("watch")).flatten();
    loop {
        let response = call::ask(&target, route.method.name(), &path, key.map(String::as_str), body.as_ref())?;
        if watch.is_some() {
            // Moves the cursor to the top left and clears the screen.
            print!("\x1b[H\x1b[2J");
        }
        print_response(&response, given)?;
        match watch {
            Some(seconds) => pause(Duration::from_secs(*seconds)),
            None => return Ok(true),
        }
    }
}

fn pause(pause: Duration) {
    // Nothing unparks this thread, so it sleeps for the whole time.
    std::thread::park_timeout(pause);
}

fn print_response(response: &call::AdminResponse, given: &ArgMatches) -> anyhow::Result<()> {
    let is_json = response.kind.starts_with("application/json") || response.body.is_empty();
    let bytes = match (is_json, given.get_flag("json")) {
        (true, true) if response.body.is_empty() => Vec::new(),
        (true, true) => [response.body.as_slice(), b"\n"].concat(),
        (true, false) if response.body.is_empty() => b"done\n".to_vec(),
        (true, false) => render(&response.json()?).into_bytes(),
        (false, _) => response.body.clone(),
    };
    if let Some(file) = given.get_one::<PathBuf>("output") {
        return std::fs::write(file, bytes).with_context(|| format!("cannot write {}", file.display()));
    }
    if !is_json && std::str::from_utf8(&bytes).is_err() {
        bail!("the response is not text: save it to a file with --output FILE");
    }
    super::output::Output.write_all(&bytes)?;
    Ok(())
}

fn values(fields: &[Field], given: &ArgMatches) -> anyhow::Result<Map<String, Value>> {
    let mut values = Map::new();
    for field in fields {
        let id = format!("field-{}", field.name);
        if field.is_secret {
            if given.get_flag(&id) {
                values.insert(field.name.clone(), Value::String(secret_from_stdin()?));
            }
            continue;
        }
        let Some(text) = given.get_one::<String>(&id) else { continue };
        let flag = || field.name.replace('_', "-");
        let value = match field.kind {
            Kind::Number => {
                Value::from(text.parse::<u64>().with_context(|| format!("--{} must be a whole number", flag()))?)
            }
            Kind::Bool => Value::Bool(text == "true"),
            Kind::Names => text.split(',').filter(|name| !name.is_empty()).map(Value::from).collect(),
            Kind::Json => serde_json::from_str(text).with_context(|| format!("--{} must be JSON", flag()))?,
            Kind::Text => Value::String(text.clone()),
        };
        values.insert(field.name.clone(), value);
    }
    Ok(values)
}

/// Reads a secret from standard input, without the line break that ends it.
/// # Errors
/// It is not Unicode, or standard input cannot be read.
pub fn secret_from_stdin() -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    std::io::stdin().take(4096).read_to_end(&mut bytes)?;
    let password = saved_text::secret(&bytes).map_err(|error| anyhow::anyhow!("the password {error}"))?;
    if let Some(hint) = saved_text::password_hint(&password) {
        eprintln!("note: {hint}");
    }
    Ok(password)
}

/// Escapes a text so that it is one part of a path or query.
pub fn escaped(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'~').remove(b'.');
    utf8_percent_encode(text, if matches!(text, "." | "..") { NON_ALPHANUMERIC } else { RESERVED }).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_has_a_valid_command() {
        let root = Command::new("admin").subcommands(commands(None));
        root.clone().debug_assert();
        let count: usize = root.get_subcommands().map(|noun| noun.get_subcommands().count()).sum();
        assert_eq!(count, table().len());
    }

    #[test]
    fn bodies_and_choices_become_flags() {
        let root = Command::new("admin").subcommands(commands(None));
        let line = ["admin", "nodes", "set-state", "n2", "--state", "draining"];
        assert!(root.clone().try_get_matches_from(line).is_ok());
        let line = ["admin", "nodes", "set-state", "n2", "--state", "removed"];
        assert!(root.clone().try_get_matches_from(line).is_err(), "`removed` is not a valid choice");
        let line = ["admin", "agents", "add", "--site", "demo", "--name", "ann", "--password", "x"];
        assert!(root.clone().try_get_matches_from(line).is_err(), "passwords are not accepted as arguments");
        let line = ["admin", "seats", "set", "demo", "a1", "--capacity", "5", "--teams", "t1,t2", "--channels", "[]"];
        let given = root.try_get_matches_from(line).unwrap();
        let (_, seats) = given.subcommand().unwrap();
        let (_, set) = seats.subcommand().unwrap();
        let route = table().into_iter().find(|route| route.words == "seats set").unwrap();
        let body = Value::Object(values(&fields(&route, &document(&table())), set).unwrap());
        assert_eq!(body, serde_json::json!({ "capacity": 5, "teams": ["t1", "t2"], "channels": [] }));
    }

    #[test]
    fn help_shows_the_summary_and_uppercase_placeholders() {
        let route = table().into_iter().find(|route| route.words == "seats set").unwrap();
        let help = route_command(&route, "set", &document(&table())).render_long_help().to_string();
        assert!(help.starts_with(route.about), "{help}");
        assert!(help.contains("--capacity <CAPACITY>") && help.contains("<SITE> <AGENT>"), "{help}");
    }

    #[test]
    fn an_id_cannot_lead_to_another_path() {
        assert_eq!(escaped("../x?y#z"), "..%2Fx%3Fy%23z");
        assert_eq!(escaped(".."), "%2E%2E");
    }

    #[test]
    fn a_command_has_the_same_flags_when_only_its_route_is_described() {
        let whole = document(&table());
        for route in table() {
            let help = |document: &Value| route_command(&route, "verb", document).render_long_help().to_string();
            assert_eq!(help(&document(std::slice::from_ref(&route))), help(&whole), "{}", route.words);
        }
        assert_eq!(commands(Some("desks")).len(), 1);
        assert_eq!(commands(Some("--help")).len(), commands(None).len());
    }
}
