//! Lets a fuzz target pass arbitrary frames and addresses to a client, without a connection.
//! Invariant: the item channel never fills up, so nothing blocks.

use super::*;
use futures_util::FutureExt;
use proto::client::{Content, ServerFrame};
use proto::ids::SessionId;

/// The maximum number of frames for one client. It also sizes the item channel.
const FRAMES_MAX: usize = 64;

/// Passes frames, one per line, to a client that waits for an ack and an answer.
pub fn feed_frames(frames: &str) {
    let (_sender, commands) = mpsc::channel(1);
    let (items, _receiver) = mpsc::channel(16 * FRAMES_MAX);
    let session = SessionId(1);
    let me = Party::Visitor(proto::ids::VisitorId(1));
    let config = Config { raw: true, ..Config::new(Vec::new(), String::new(), me) };
    let mut driver = Driver::new(config, commands, items, Arc::default());
    for reply in [tokio::sync::oneshot::channel().0, tokio::sync::oneshot::channel().0] {
        driver.on_command(Command::Send { session, content: Content::text("hello"), reply });
    }
    let verb = Verb::History(proto::client::History { session, from: proto::client::HistoryFrom::Latest, limit: None });
    driver.on_command(Command::Request { verb, reply: tokio::sync::oneshot::channel().0 });
    for frame in frames.lines().take(FRAMES_MAX) {
        driver.collect_frames();
        driver.out.clear();
        if let Ok(ServerFrame { body: Reply::Welcome(welcome), .. }) = serde_json::from_str(frame) {
            let resume = driver.cursors.resume_list();
            driver.on_welcome(welcome, &resume, "n").now_or_never().expect("the item channel is not full");
            // The main loop does the same arithmetic, which must not overflow.
            let _ = (Instant::now() + driver.ping_every, driver.ping_every * MISSED_PINGS_MAX);
            continue;
        }
        match driver.on_frame(frame.as_bytes()).now_or_never().expect("the item channel is not full") {
            Some(Disconnect::Drained(pause)) => drop(Instant::now() + jittered(pause)),
            Some(Disconnect::Broken(_) | Disconnect::Untrusted(_)) => {
                driver.outbox.on_disconnect();
                driver.requests.on_disconnect(Instant::now());
            }
            Some(Disconnect::Finished) | None => {}
        }
        let _ = (driver.outbox.next_due(), driver.requests.next_due());
    }
}

/// Parses the addresses of nodes, one per line.
/// # Panics
/// A request or a socket would reach another host than the address names, or lose its encryption.
pub fn parse_addresses(text: &str) {
    let nodes: Vec<String> = text.lines().map(str::to_owned).collect();
    for address in crate::address::Address::parse_all(&nodes).unwrap_or_default() {
        assert_eq!(address.websocket_url().starts_with("wss://"), address.is_https());
        if address.original.contains("://") {
            let again = crate::address::Address::parse(&address.base_url).expect("the base URL is an address");
            assert_eq!((again.host_and_port, again.tls_name), (address.host_and_port, address.tls_name));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Found by the fuzz target `rust_client`: each of these overflowed the clock.
    #[test]
    fn huge_retry_delay_is_clamped() {
        let max = u64::MAX;
        feed_frames(&format!(r#"{{"drain":{{"retry_ms":{max}}}}}"#));
        feed_frames(&format!(r#"{{"id":1,"welcome":{{"node":"n1","ping_s":{max},"sessions":[]}}}}"#));
        for id in 1..4 {
            feed_frames(&format!(
                r#"{{"id":{id},"error":{{"code":"overloaded","message":"full","retry_after_ms":{max}}}}}"#
            ));
        }
        assert_eq!(clamp_retry_after(max), crate::WAIT_MAX);
        assert_eq!(clamp_retry_after(50), Duration::from_millis(50));
    }
}
