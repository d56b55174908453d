//! `everdesk health` checks whether a node can serve clients, for container health checks.
//! Invariant: it needs no credential and no data directory, and finishes within the given timeout.

use anyhow::{Context, bail};
use node_base::util::addresses::listen_address;
use serde_json::Value;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

/// Which node, and what to ask.
#[derive(Debug, clap::Args)]
pub struct HealthArgs {
    /// The node's client address, as passed to `everdesk start`. 0.0.0.0 means this machine.
    #[arg(long, env = "EVERDESK_LISTEN", value_name = "IP:PORT", value_parser = listen_address, default_value = "127.0.0.1:8080")]
    listen: SocketAddr,
    /// Check only that the process responds, not that it can serve clients.
    #[arg(long)]
    live: bool,
    /// Require a leader for every shard, instead of for at least one.
    #[arg(long, conflicts_with = "live")]
    all: bool,
    /// Timeout, in milliseconds.
    #[arg(long, default_value_t = 2_000)]
    within_ms: u64,
}

/// Prints `ready` or `live` if the node reports that state.
/// # Errors
/// The node does not respond, or reports why it cannot serve.
pub fn check(args: &HealthArgs) -> anyhow::Result<()> {
    let state = if args.live { "live" } else { "ready" };
    let address = reachable(args.listen);
    let agent = super::call::local_agent(Some(Duration::from_millis(args.within_ms)));
    let query = if args.all { "?all=1" } else { "" };
    let answer = agent.get(format!("http://{address}/health/{state}{query}")).call();
    let mut response = answer.with_context(|| {
        format!("{address} is not responding; check that the node is running and that --listen is its client address")
    })?;
    let status = response.status();
    if status.is_success() {
        println!("{state}");
        return Ok(());
    }
    let body: Value = serde_json::from_str(&response.body_mut().read_to_string()?).unwrap_or(Value::Null);
    let reasons: Vec<&str> = body["reasons"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    bail!("not {state}: {}", if reasons.is_empty() { status.to_string() } else { reasons.join("; ") })
}

/// Replaces an unspecified address, which cannot be connected to, with the loopback address.
fn reachable(listen: SocketAddr) -> SocketAddr {
    let ip = match listen.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        other => other,
    };
    SocketAddr::new(ip, listen.port())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};

    fn args(listen: SocketAddr) -> HealthArgs {
        HealthArgs { listen, live: false, all: false, within_ms: 5_000 }
    }

    /// Answers one request with these bytes.
    fn server(answer: &'static str) -> (SocketAddr, std::thread::JoinHandle<String>) {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("bound");
        let thread = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a connection");
            let mut request = [0; 1024];
            let len = stream.read(&mut request).expect("a request");
            stream.write_all(answer.as_bytes()).expect("an answer");
            String::from_utf8_lossy(&request[..len]).into_owned()
        });
        (address, thread)
    }

    #[test]
    fn unspecified_address_becomes_loopback() {
        let target = |text: &str| reachable(text.parse().expect("an address")).to_string();
        assert_eq!(target("0.0.0.0:8080"), "127.0.0.1:8080");
        assert_eq!(target("[::]:8080"), "[::1]:8080");
        assert_eq!(target("10.0.0.1:80"), "10.0.0.1:80");
    }

    #[test]
    fn unready_node_reports_the_reason() {
        let body = r#"{"ready":false,"reasons":["this node is going away"]}"#;
        let answer = format!("HTTP/1.1 503 No\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        let (address, thread) = server(Box::leak(answer.into_boxed_str()));
        let message = check(&args(address)).expect_err("503").to_string();
        assert_eq!(message, "not ready: this node is going away");
        assert!(thread.join().expect("answered").starts_with("GET /health/ready "));
    }

    #[test]
    fn ready_node_passes_and_closed_port_fails() {
        let (address, thread) = server("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
        check(&args(address)).expect("200");
        thread.join().expect("answered");
        // The server's listener is closed now.
        assert!(check(&args(address)).expect_err("the port is closed").to_string().contains("is not responding"));
    }
}
