//! Tests malformed command lines: the exit status and the message on standard error.
//! Invariant: status 2 is a usage error with clap's text, and status 1 is any other error, printed as one line.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, ensure};
use harness::cluster::{Cluster, free_port};
use tokio::io::AsyncWriteExt;

use super::{Report, check_still_serves};

const EXIT_TIMEOUT: Duration = Duration::from_secs(20);

/// A case has a name, arguments, standard input, an exit status, and part of the message. Uppercase words are
/// [`Placeholders`].
type Case = (&'static str, &'static [&'static str], &'static str, i32, &'static str);

const USAGE: &[Case] = &[
    ("no arguments", &[], "", 2, "Usage: "),
    ("an unknown command", &["strat"], "", 2, "unrecognized subcommand 'strat'"),
    ("an unknown flag", &["start", "--lisen", "127.0.0.1:1"], "", 2, "unexpected argument '--lisen'"),
    (
        "a port above 65535",
        &["start", "--listen", "127.0.0.1:99999"],
        "",
        2,
        "invalid value '127.0.0.1:99999' for '--listen <IP:PORT>'",
    ),
    (
        "a join without a token",
        &["start", "--join", "127.0.0.1:7080"],
        "",
        2,
        "the following required arguments were not provided",
    ),
    ("a shard count that is not a number", &["start", "--shards", "many"], "", 2, "invalid value 'many' for '--shards"),
    (
        "a password in an argument",
        &["agent", "add", "--site", "demo", "--name", "ann", "--password", "x"],
        "",
        2,
        "unexpected argument '--password'",
    ),
    ("an unknown role", &["chat", "--as", "boss"], "", 2, "invalid value 'boss' for '--as"),
];

const SETTINGS: &[Case] = &[
    ("no shards", &["start", "--shards", "0"], "", 1, "--shards must be 1 to 64"),
    ("a zero dead-node timeout", &["start", "--dead-after-s", "0"], "", 1, "--dead-after-s must be at least 1"),
    ("an empty token", &["start", "--join", "h:1", "--token", ""], "", 1, "--token is empty"),
    ("a join without a port", &["start", "--join", "h", "--token", "t"], "", 1, "--join must be HOST:"),
    ("one port twice", &["start", "--listen", "127.0.0.1:7080"], "", 1, "two listeners use 127.0.0.1:7080"),
    (
        "an election timeout below two heartbeats",
        &["start", "--heartbeat-ms", "500"],
        "",
        1,
        "the shortest election timeout must be at least two heartbeats",
    ),
    ("an invalid log filter", &["start", "--log", "info,=x=y"], "", 1, "--log info,=x=y: "),
    ("a data directory that is a file", &["start", "--data-dir", "FILE"], "", 1, "is not a directory"),
    ("a data directory below a file", &["start", "--data-dir", "FILE/data"], "", 1, "FILE/data: Not a directory"),
    (
        "a data directory in use",
        &["start", "--log", "off", "--data-dir", "DATA", "--listen", "CLIENT", "--peer-listen", "PEER"],
        "",
        1,
        "data directory DATA is in use by another everdesk process (pid PID)",
    ),
    (
        "a data directory in use, with other ports",
        &[
            "start",
            "--log",
            "off",
            "--data-dir",
            "DATA",
            "--listen",
            "FREE",
            "--peer-listen",
            "FREE",
            "--admin-listen",
            "FREE",
        ],
        "",
        1,
        "data directory DATA is in use by another everdesk process (pid PID)",
    ),
    (
        "a port in use",
        &["start", "--log", "off", "--data-dir", "EMPTY/own", "--listen", "CLIENT"],
        "",
        1,
        "cannot listen on CLIENT: Address already in use",
    ),
    (
        "a proxy that is not a URL",
        &[
            "start",
            "--log",
            "off",
            "--data-dir",
            "EMPTY/proxy",
            "--channel-proxy",
            "squid",
            "--listen",
            "FREE",
            "--peer-listen",
            "FREE",
            "--admin-listen",
            "FREE",
        ],
        "",
        1,
        "--channel-proxy must be a URL",
    ),
    (
        "an invalid join token",
        &[
            "start",
            "--log",
            "off",
            "--data-dir",
            "EMPTY/own",
            "--join",
            "PEER",
            "--token",
            "join.x",
            "--listen",
            "FREE",
            "--peer-listen",
            "FREE",
            "--admin-listen",
            "FREE",
        ],
        "",
        1,
        "this is not a join token",
    ),
    (
        "a join to the clients' port",
        &[
            "start",
            "--log",
            "off",
            "--data-dir",
            "EMPTY/own",
            "--join",
            "CLIENT",
            "--token",
            "join.x.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
            "--listen",
            "FREE",
            "--peer-listen",
            "FREE",
            "--admin-listen",
            "FREE",
        ],
        "",
        1,
        "CLIENT is not a peer address: --join takes the --peer-listen address of an existing node",
    ),
];

const REQUESTS: &[Case] = &[
    (
        "an empty password",
        &["agent", "add", "--site", "demo", "--name", "ann", "--password-stdin", "--data-dir", "DATA"],
        "",
        1,
        "a password must have at least 8 characters and at most 1024 bytes",
    ),
    (
        "a password that is not UTF-8",
        &["agent", "add", "--site", "demo", "--name", "ann", "--password-stdin", "--data-dir", "DATA"],
        "LATIN",
        1,
        "the password is not UTF-8",
    ),
    (
        "an agent of an unknown site",
        &["agent", "add", "--site", "nowhere", "--name", "ann", "--password-stdin", "--data-dir", "DATA"],
        "long enough",
        1,
        "no such site",
    ),
    ("an unknown node", &["admin", "drain", "n9", "--data-dir", "DATA"], "", 1, "no such node"),
    ("an invalid node name", &["admin", "remove", "../n1", "--data-dir", "DATA"], "", 1, "no such node"),
    ("draining the only node", &["admin", "drain", "n1", "--data-dir", "DATA"], "", 1, "no other node is available"),
    ("an unknown replica", &["admin", "move", "r99", "n1", "--data-dir", "DATA"], "", 1, "no such replica"),
    (
        "moving a meta replica",
        &["admin", "move", "r1", "n1", "--data-dir", "DATA"],
        "",
        1,
        "meta group cannot be moved",
    ),
    ("a move to an unknown node", &["admin", "move", "r2", "n4", "--data-dir", "DATA"], "", 1, "there is no node n4"),
    ("a move to the same node", &["admin", "move", "r2", "n1", "--data-dir", "DATA"], "", 1, "has a replica of this"),
    (
        "removing the only node",
        &["admin", "remove", "n1", "--data-dir", "DATA"],
        "",
        1,
        "fewer than three active nodes",
    ),
    (
        "a site name with spaces",
        &["site", "add", "a b", "--data-dir", "DATA"],
        "",
        1,
        "the site name must be 1 to 64 letters",
    ),
    (
        "a directory without a credential",
        &["status", "--data-dir", "EMPTY"],
        "",
        1,
        "cannot read EMPTY/admin.json; specify the node's data directory with --data-dir",
    ),
    (
        "a credential that is not JSON",
        &["status", "--data-dir", "BROKEN"],
        "",
        1,
        "BROKEN/admin.json is not a credential",
    ),
    (
        "a wrong token",
        &["status", "--data-dir", "WRONG", "--admin", "ADMIN"],
        "",
        1,
        "a valid bearer token is required",
    ),
    (
        "an unreachable address",
        &["status", "--data-dir", "DATA", "--admin", "http://FREE"],
        "",
        1,
        "http://FREE is not responding",
    ),
    ("the clients' address", &["status", "--data-dir", "DATA", "--admin", "http://CLIENT"], "", 1, "no such path"),
    (
        "a chat with an unreachable node",
        &["chat", "--as", "visitor", "--node", "FREE"],
        "",
        1,
        "cannot connect to FREE: specify a node's client address with --node HOST:PORT",
    ),
    ("an agent without a name", &["chat", "--as", "agent"], "", 1, "--as agent requires --name"),
    (
        "an agent with a wrong password",
        &["chat", "--as", "agent", "--name", "ann", "--password-stdin", "--node", "CLIENT"],
        "wrong\n",
        1,
        "unauthorized: incorrect username or password",
    ),
    (
        "a visitor of an unknown site",
        &["chat", "--as", "visitor", "--site", "nowhere", "--node", "CLIENT"],
        "",
        1,
        "not_found: no such site",
    ),
];

/// The values of the uppercase placeholders in the cases.
struct Placeholders {
    words: Vec<(&'static str, String)>,
    _dir: tempfile::TempDir,
}

impl Placeholders {
    fn for_cluster(cluster: &mut Cluster) -> anyhow::Result<Placeholders> {
        let pid = cluster.process(1).context("node 1 is not running")?.pid();
        let dir = harness::cluster::directory()?;
        let path_of = |name: &str| dir.path().join(name).display().to_string();
        for (name, text) in [("broken", "{"), ("wrong", r#"{"url":"http://127.0.0.1:1","token":"admin.x"}"#)] {
            std::fs::create_dir(path_of(name))?;
            std::fs::write(format!("{}/admin.json", path_of(name)), text)?;
        }
        std::fs::create_dir(path_of("empty"))?;
        std::fs::write(path_of("file"), "")?;
        let node = cluster.node(1);
        let words = vec![
            ("DATA", node.data_dir.display().to_string()),
            ("EMPTY", path_of("empty")),
            ("BROKEN", path_of("broken")),
            ("WRONG", path_of("wrong")),
            ("FILE", path_of("file")),
            ("CLIENT", node.client.clone()),
            ("PEER", node.peer.clone()),
            ("ADMIN", format!("http://{}", node.admin)),
            ("PID", pid.to_string()),
        ];
        Ok(Placeholders { words, _dir: dir })
    }

    fn fill(&self, text: &str, free: &str) -> String {
        let filled = self.words.iter().fold(text.to_owned(), |text, (word, value)| text.replace(word, value));
        filled.replace("FREE", free)
    }
}

#[tokio::test]
async fn malformed_command_lines_exit_with_a_status_and_a_message() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(1).await?;
    let placeholders = Placeholders::for_cluster(&mut cluster)?;
    let mut report = Report::new("command line");
    for &(name, args, input, status, part) in USAGE.iter().chain(SETTINGS).chain(REQUESTS) {
        let free = format!("127.0.0.1:{}", free_port()?);
        // Each FREE in a `start` command must be a different address, so they use port 0.
        let free = if args.first() == Some(&"start") { "127.0.0.1:0" } else { &free };
        let args: Vec<String> = args.iter().map(|arg| placeholders.fill(arg, free)).collect();
        let expected = format!("{status} {}", placeholders.fill(part, free));
        let got = run(&cluster, &args, input).await;
        let part = placeholders.fill(part, free);
        report.record(name, &expected, got, |got| got.starts_with(&status.to_string()) && got.contains(&part));
    }
    let dir = placeholders.fill("DATA", "");
    for args in [vec!["completions", "bash"], vec!["status"], vec!["admin", "nodes", "list"], vec!["audit", "export"]] {
        let name = format!("`{} | head`", args.join(" "));
        report.expect_eq(&name, "0 ", run_with_closed_stdout(&cluster, &args, &dir).await);
    }
    check_still_serves(&cluster).await?;
    report.finish(8)
}

/// Returns the exit status and standard error of a command whose output nobody reads.
async fn run_with_closed_stdout(cluster: &Cluster, args: &[&str], dir: &str) -> anyhow::Result<String> {
    let mut command = tokio::process::Command::new(cluster.binary());
    command.args(args).env_clear().env("EVERDESK_DATA_DIR", dir).kill_on_drop(true);
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    drop(child.stdout.take());
    let out = tokio::time::timeout(EXIT_TIMEOUT, child.wait_with_output()).await.context("the command hangs")??;
    let status = out.status.code().with_context(|| format!("exited with {}", out.status))?;
    Ok(format!("{status} {}", String::from_utf8_lossy(&out.stderr)))
}

/// Returns the exit status and standard error, which must be one line unless it is a usage error.
async fn run(cluster: &Cluster, args: &[String], input: &str) -> anyhow::Result<String> {
    let mut child = tokio::process::Command::new(cluster.binary())
        .args(args)
        .env_clear()
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    if let Some(mut stdin) = child.stdin.take() {
        let bytes = if input == "LATIN" { b"p\xe4ssword".as_slice() } else { input.as_bytes() };
        // A command that fails at once does not read its input.
        let _ = stdin.write_all(bytes).await;
    }
    let out = tokio::time::timeout(EXIT_TIMEOUT, child.wait_with_output()).await.context("the command hangs")??;
    let status = out.status.code().with_context(|| format!("exited with {}", out.status))?;
    let stderr = String::from_utf8_lossy(&out.stderr).trim_end().to_owned();
    ensure!(status != 1 || stderr.lines().count() == 1, "more than one line:\n{stderr}");
    Ok(format!("{status} {}", stderr.replace('\n', " ")))
}
