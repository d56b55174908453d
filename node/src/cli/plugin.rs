//! `everdesk plugin`: creates a plug-in's project, and runs a module in the same sandbox as a node does.

use anyhow::{Context, Error, ensure};
use host::FetchError;
use node_base::util::egress::Allowed;
use node_services::extensions::Outbound;
use parking_lot::Mutex;
use plugins::{
    Attributes, Budget, Hook, Input, MODULE_BYTES_MAX, Module, Runtime, Secrets, Session, Settings, templates,
};
use proto::ids::SessionId;
use proto::model::action::Whose;
use proto::model::identity::SignedIdentity;
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::io::Read;
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Subcommand)]
pub enum PluginCommand {
    /// Create a project for a new plug-in.
    New {
        /// A new or empty directory.
        directory: PathBuf,
        #[arg(long, value_enum, ignore_case = true, default_value = "assemblyscript")]
        language: Language,
    },
    /// Run a module for one question, message or event, and print its actions.
    Try(Box<TryArgs>),
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub enum Language {
    Assemblyscript,
    Rust,
}

#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("hook").required(true))]
pub struct TryArgs {
    /// The .wasm file.
    module: PathBuf,
    /// Run the question hook for this question.
    #[arg(long, group = "hook", value_name = "TEXT")]
    question: Option<String>,
    /// Run the message filter for this message from a visitor.
    #[arg(long, group = "hook", value_name = "TEXT")]
    filter: Option<String>,
    /// Run the event hook for the event or webhook body in this JSON file.
    #[arg(long, group = "hook", value_name = "FILE")]
    event: Option<PathBuf>,
    /// A value of the plug-in's configuration. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    config: Vec<(String, String)>,
    /// A secret. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    secret: Vec<(String, String)>,
    /// An attribute of the visitor. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    attribute: Vec<(String, String)>,
    /// An attribute of the conversation. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    conversation_attribute: Vec<(String, String)>,
    /// The user ID of a verified visitor.
    #[arg(long, value_name = "ID")]
    user: Option<String>,
    /// The name of the verified visitor.
    #[arg(long, value_name = "NAME", requires = "user")]
    user_name: Option<String>,
    /// The email address of the verified visitor.
    #[arg(long, value_name = "ADDRESS", requires = "user")]
    user_email: Option<String>,
    /// A host that the plug-in can call. Can be repeated.
    #[arg(long)]
    host: Vec<String>,
    /// Respond to the next request with this file, and send no real requests. Can be repeated.
    #[arg(long, value_name = "FILE")]
    response: Vec<PathBuf>,
}

fn pair(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned())).ok_or("expected NAME=VALUE")
}

pub fn main(command: PluginCommand) -> anyhow::Result<()> {
    match command {
        PluginCommand::New { directory, language } => {
            create(&directory, language).with_context(|| format!("cannot create a project in {}", directory.display()))
        }
        PluginCommand::Try(args) => try_module(*args),
    }
}

fn create(directory: &Path, language: Language) -> anyhow::Result<()> {
    std::fs::create_dir_all(directory)?;
    let is_empty = std::fs::read_dir(directory)?.all(|entry| entry.is_ok_and(|entry| entry.file_name() == ".git"));
    ensure!(is_empty, "the directory is not empty");
    let language = match language {
        Language::Assemblyscript => templates::Language::AssemblyScript,
        Language::Rust => templates::Language::Rust,
    };
    let name = directory.canonicalize()?.file_name().unwrap_or_default().to_string_lossy().into_owned();
    for (path, content) in templates::files(language, &name) {
        let path = directory.join(path);
        std::fs::create_dir_all(path.parent().unwrap_or(directory))?;
        std::fs::write(path, content)?;
    }
    println!("Created the plug-in {name}. To build it, see {}.", directory.join("README.md").display());
    Ok(())
}

fn try_module(args: TryArgs) -> anyhow::Result<()> {
    let module = Module::new(&read(&args.module)?).map_err(Error::msg)?;
    let (hook, id, seq) = match (args.question, args.filter, args.event) {
        (Some(text), ..) => (Hook::Question { seq: 1, text, bot: "test".into() }, None, Some(1)),
        (_, _, Some(file)) => {
            let body: Value = serde_json::from_str(&read_text(&file)?)
                .with_context(|| format!("{} is not valid JSON", file.display()))?;
            let event = body.get("event").unwrap_or(&body);
            ensure!(event["kind"].is_string(), "{} must contain one event with a \"kind\"", file.display());
            (
                Hook::Event(event.clone()),
                event["session"].as_str().and_then(|id| id.parse().ok()),
                event["seq"].as_u64().or(Some(1)),
            )
        }
        (_, text, _) => (Hook::Filter { from: "visitor", kind: "message", text: text.unwrap_or_default() }, None, None),
    };
    #[expect(clippy::disallowed_methods, reason = "a developer's test input, which reaches no cluster")]
    let identity = args.user.map(|user| SignedIdentity::from_proof(user, args.user_name, args.user_email));
    let (id, mut attributes) = (id.unwrap_or(SessionId(0)), Attributes::new(identity));
    args.attribute.iter().for_each(|(name, value)| attributes.set(Whose::Visitor, name, value));
    args.conversation_attribute.iter().for_each(|(name, value)| attributes.set(Whose::Conversation, name, value));
    let session = Session { id, site: "test".into(), visitor: Default::default(), labels: Vec::new(), attributes };
    let ids = cluster::meta::OutgoingIds::default();
    let input = Input { id: seq.map(|seq| ids.event(id, seq, 0)).unwrap_or_default(), hook, session };
    let settings = Settings { hosts: args.host, config: args.config.into_iter().collect(), ..Settings::default() };
    let (settings, values) = (settings.validated().map_err(Error::msg)?, args.secret.into_iter().collect());
    let responses = args.response.iter().map(|file| read_text(file)).collect::<Result<VecDeque<_>, _>>()?;
    // The developer chose the hosts, so private addresses are allowed.
    let everywhere = || Allowed::new(["0.0.0.0/0", "::/0"].iter().filter_map(|net| net.parse().ok()).collect());
    let outbound = responses.is_empty().then(|| Outbound::for_plugins(everywhere()));
    let (local, secrets) =
        (Local { module, outbound, responses: Mutex::new(responses) }, Secrets { values: &values, nonce: 0 });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let actions = runtime.block_on(plugins::run(&local, &settings, &secrets, &input)).map_err(Error::msg)?;
    println!("{}", json!({ "actions": actions }));
    Ok(())
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read =
        std::fs::File::open(path).and_then(|file| file.take(MODULE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    ensure!(
        read.with_context(|| format!("cannot read {}", path.display()))? <= MODULE_BYTES_MAX,
        "{} is larger than 1 MiB",
        path.display()
    );
    Ok(bytes)
}

fn read_text(path: &Path) -> anyhow::Result<String> {
    let bytes = read(path)?;
    let text =
        node_base::util::saved_text::decoded(&bytes).map_err(|error| anyhow::anyhow!("{} {error}", path.display()))?;
    Ok(text.into_owned())
}

/// Runs the module on this thread, and prints what it does.
struct Local {
    module: Module,
    /// `None` if the responses come from files.
    outbound: Option<Outbound>,
    responses: Mutex<VecDeque<String>>,
}

impl Runtime for Local {
    async fn call(&self, input: Vec<u8>, budget: Budget) -> Result<Vec<u8>, String> {
        let (output, fuel) = self.module.call(&input, budget)?;
        eprintln!("call: used {fuel} of {} fuel", budget.fuel);
        Ok(output)
    }

    async fn fetch(&self, request: host::Request) -> Result<host::Response, FetchError> {
        eprintln!("request: {} {} {}", request.method(), request.uri(), String::from_utf8_lossy(request.body()));
        let response = match &self.outbound {
            Some(outbound) => outbound.fetch("test", request).await,
            None => {
                let next = self.responses.lock().pop_front().map(|body| host::Response::new(body.into_bytes()));
                next.ok_or_else(|| FetchError::Refused("there is no --response file for this request".into()))
            }
        };
        eprintln!(
            "response: {}",
            response.as_ref().map_or_else(ToString::to_string, |response| response.status().to_string())
        );
        response
    }
}
