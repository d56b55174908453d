//! Tests `--config` and `everdesk config check` with real processes, which have their own environment.

use anyhow::ensure;
use harness::cluster::{NodeProcess, binary, directory, free_port};
use harness::{http, wait};
use std::process::Command;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(30);

struct Run {
    status: Option<i32>,
    /// Standard output and standard error, with single spaces between words.
    lines: Vec<String>,
}

impl Run {
    fn expect(&self, status: i32, lines: &[&str]) -> anyhow::Result<()> {
        ensure!(self.status == Some(status), "status {:?}: {:#?}", self.status, self.lines);
        for line in lines {
            ensure!(self.lines.iter().any(|found| found.starts_with(line)), "no `{line}` in {:#?}", self.lines);
        }
        Ok(())
    }
}

/// Runs a command in a directory that contains `desk.toml`, and checks that it creates nothing there.
fn run(text: &str, args: &str, variables: &[(&str, &str)]) -> anyhow::Result<Run> {
    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("desk.toml"), text)?;
    let mut command = Command::new(binary()?);
    let output =
        command.args(args.split(' ')).current_dir(&dir).env_clear().envs(variables.iter().copied()).output()?;
    ensure!(std::fs::read_dir(&dir)?.count() == 1, "`{args}` created a file");
    let printed = String::from_utf8([output.stdout, output.stderr].concat())?;
    let lines = printed.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    Ok(Run { status: output.status.code(), lines })
}

#[test]
fn the_exit_status_is_kept_when_the_error_cannot_be_printed() -> anyhow::Result<()> {
    let (dir, full_disk) = (tempfile::tempdir()?, std::fs::File::options().write(true).open("/dev/full")?);
    let mut command = Command::new(binary()?);
    let status = command.args(["start", "--config", "missing.toml"]).current_dir(&dir).stderr(full_disk).status()?;
    ensure!(status.code() == Some(2), "exited with {status}");
    Ok(())
}

#[tokio::test]
async fn a_node_starts_from_a_windows_config_file() -> anyhow::Result<()> {
    let dir = directory()?;
    let (file, data) = (dir.path().join("desk.toml"), dir.path().join("data"));
    let listen = format!("127.0.0.1:{}", free_port()?);
    let text = format!(
        "\u{feff}data-dir = '{}'\r\nlisten = '{listen}'\r\npeer-listen = '127.0.0.1:0'\r\nadmin-listen = '127.0.0.1:0'\r\n",
        data.display()
    );
    std::fs::write(&file, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>())?;
    let args = ["start".to_owned(), "--config".to_owned(), file.display().to_string()];
    let mut node = NodeProcess::start(&binary()?, &args, &dir.path().join("log"))?;
    wait::until("the node is ready at the file's address", TIMEOUT, async || {
        http::get(&listen, "/health/ready", &[]).await.ok().filter(|response| response.status == 200)
    })
    .await?;
    ensure!(data.join("identity").exists(), "the node uses another data directory");
    ensure!(node.terminate(TIMEOUT).await?.success());
    Ok(())
}

#[test]
fn flags_override_variables_and_variables_override_the_file() -> anyhow::Result<()> {
    let text =
        "shards = 1\nzone = 'file'\ndead-after-s = 7\nallow-drills = true\ntrusted-proxy = ['::1', '10.0.0.0/8']";
    let variables = [
        ("EVERDESK_CONFIG", "desk.toml"),
        ("EVERDESK_SHARDS", "2"),
        ("EVERDESK_ZONE", "variable"),
        ("EVERDESK_ALLOW_DRILLS", "false"),
    ];
    let lines = [
        "shards = 3 # flag --shards, overrides desk.toml:1",
        r#"zone = "variable" # variable EVERDESK_ZONE, overrides desk.toml:2"#,
        "dead-after-s = 7 # desk.toml:3",
        "allow-drills = false # variable EVERDESK_ALLOW_DRILLS, overrides desk.toml:4",
        r#"trusted-proxy = ["::1", "10.0.0.0/8"] # desk.toml:5"#,
        "heartbeat-ms = 100 # default",
        "# join is not set",
        "The configuration is valid.",
    ];
    run(text, "config check --shards 3", &variables)?.expect(0, &lines)
}

#[test]
fn config_check_hides_secrets_from_every_source() -> anyhow::Result<()> {
    let text = "token = 'hunter2'\nsmtp-url = 'smtp://ann:hunter2@localhost'\nmail-from = 'chat@shop.example'";
    let variables = [("EVERDESK_CHANNEL_PROXY", "http://ann:hunter2@127.0.0.1:3128")];
    for args in ["config check --config desk.toml", "config check --config desk.toml --token hunter2"] {
        let checked = run(text, args, &variables)?;
        let lines = [r#"token = "***""#, r#"channel-proxy = "***""#, "error: --smtp-url must not contain the password"];
        checked.expect(1, &lines)?;
        ensure!(!checked.lines.concat().contains("hunter2"), "{:#?}", checked.lines);
    }
    Ok(())
}

#[test]
fn commands_reach_a_loopback_address_without_the_proxy() -> anyhow::Result<()> {
    use std::io::{BufRead, BufReader, Write};
    let (proxy, server) = (std::net::TcpListener::bind("127.0.0.1:0")?, std::net::TcpListener::bind("127.0.0.1:0")?);
    let (proxy_url, address) = (format!("http://{}", proxy.local_addr()?), server.local_addr()?);
    let commands = [format!("health --listen {address}"), format!("status --admin http://{address} --api-token t")];
    // Each listener names itself in its response, and ends with the test's process.
    for (listener, name) in [(proxy, "the-proxy"), (server, "the-server")] {
        std::thread::spawn(move || {
            let body = format!(r#"{{"detail":"{name}","reasons":["{name}"]}}"#);
            for mut socket in listener.incoming().flatten() {
                BufReader::new(&socket)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|line| !line.is_empty())
                    .for_each(drop);
                let _ = write!(socket, "HTTP/1.1 403 Forbidden\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            }
        });
    }
    for name in ["HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY"] {
        for args in &commands {
            let printed = run("", args, &[(name, proxy_url.as_str())])?.lines.concat();
            ensure!(printed.contains("the-server"), "`{args}` with {name}: {printed}");
        }
    }
    Ok(())
}

#[test]
fn config_check_reads_the_certificate_files() -> anyhow::Result<()> {
    let checked = run("tls-cert = 'desk.toml'\ntls-key = 'desk.toml'", "config check --config desk.toml", &[])?;
    checked.expect(1, &["error: --tls-cert desk.toml"])
}

#[test]
fn config_errors_stop_both_check_and_start() -> anyhow::Result<()> {
    for command in ["config check", "start"] {
        let args = format!("{command} --config desk.toml");
        let misspelled = "error: desk.toml:2: unknown key `lisen`; did you mean `listen`?";
        run("\nlisen = 'x'", &args, &[])?.expect(2, &[misspelled])?;
        run("shards = 0", &args, &[])?.expect(1, &["error: --shards must be 1 to"])?;
        run("log = 'loud'", &args, &[])?.expect(1, &["error: --log loud"])?;
        run("", &format!("{args}.missing"), &[])?.expect(2, &["error: desk.toml.missing: cannot read"])?;
        run("lisen = 'x'", &format!("{args} --help"), &[])?.expect(0, &["Usage: everdesk"])?;
    }
    Ok(())
}
