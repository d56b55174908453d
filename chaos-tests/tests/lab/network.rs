//! Tests clusters under network partitions, packet loss, latency and bandwidth limits.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use harness::lab::delay::Delay;
use harness::lab::net::{CLIENT_PORT, Endpoint, Network};
use harness::lab::shapes;

use crate::rig::{Rig, binary, connect_time, pause, until};
use crate::{exclusive, is_skipped};

const ACK_TIMEOUT: Duration = Duration::from_secs(30);

fn needs() -> [Result<(), String>; 2] {
    [Network::available(), binary().map(drop)]
}

#[test]
fn two_networks_have_separate_subnets_and_are_cleaned_up() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::available()]) {
        return Ok(());
    }
    let start = Instant::now();
    let (one, two) = (Network::new(5)?, Network::new(3)?);
    let setup_time = start.elapsed();
    ensure!(
        one.address(Endpoint::Node(1)) != two.address(Endpoint::Node(1)),
        "both have {}",
        one.address(Endpoint::Node(1))
    );
    // Nothing listens there. The refusal shows that the packet arrived and that the reply came back.
    let start = Instant::now();
    let refused = std::net::TcpStream::connect(one.host_port(5, CLIENT_PORT));
    let is_refused = refused.is_err_and(|error| error.kind() == std::io::ErrorKind::ConnectionRefused);
    ensure!(is_refused, "node 5 of the first network is unreachable");
    println!("networks of 5 and 3 nodes created in {setup_time:?}; first round trip in {:?}", start.elapsed());
    let start = Instant::now();
    drop((one, two));
    println!("both removed in {:?}", start.elapsed());
    Ok(())
}

#[test]
fn partitioned_leader_is_replaced_and_rejoins() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&needs()) {
        return Ok(());
    }
    let start = Instant::now();
    let rig = Rig::started(3)?;
    println!("3 nodes in namespaces replicated in {:?}", start.elapsed());
    let nodes = rig.network.numbers();
    let before = rig.leaders(1)?;
    let victim = before[1].unwrap_or(1);
    let other = if victim == 1 { 2 } else { 1 };
    let (pairs, start) = (shapes::leader_minority(victim, &nodes), Instant::now());
    rig.network.set_cuts(&pairs)?;
    println!("cut in {:?}: n{victim} leads g1; leaders {before:?}", start.elapsed());
    until("the others lead every group", Duration::from_secs(30), || {
        let now = rig.leaders(other).ok()?;
        now.iter().all(|leader| leader.is_some_and(|leader| leader != victim)).then_some(())
    })?;
    println!("all groups have new leaders after {:?}", start.elapsed());
    let others: Vec<u64> = nodes.iter().copied().filter(|&node| node != victim).collect();
    println!("without n{victim}: {:?}", rig.send_message(&others, ACK_TIMEOUT)?);
    // This client tries the isolated node first, and then fails over to another one.
    let sent_at = Instant::now();
    let failover_time = rig.send_message(&[victim, other], Duration::from_secs(60))?.took;
    println!("a client of n{victim}, then n{other}, after {:?}: {failover_time:?}", sent_at.elapsed());
    until("the isolated node reports that it is not ready", Duration::from_secs(10), || {
        (rig.ready_status(victim) == Some(503)).then_some(())
    })?;
    let served = rig.send_message(&[victim], Duration::from_secs(8));
    ensure!(served.is_err(), "n{victim} acknowledged a message while it was isolated");
    let start = Instant::now();
    rig.network.heal_all()?;
    let healed = start.elapsed();
    until("all are ready", Duration::from_secs(60), || nodes.iter().all(|&node| rig.is_ready(node)).then_some(()))?;
    println!("healed in {healed:?}; all ready after {:?}", start.elapsed());
    rig.wait_replicated()?;
    println!("replicated after {:?}; {:?}", start.elapsed(), rig.network.dropped()?);
    ensure!(rig.network.dropped()?.by_cuts > 0, "no packet was dropped, so the partition had no effect");
    rig.send_message(&[victim], ACK_TIMEOUT)?;
    Ok(())
}

/// The hub node reaches all others, but they reach only the hub, so only the hub can have a quorum. The old leader
/// still sends it heartbeats.
#[test]
fn leader_without_a_quorum_yields_to_the_only_node_with_one() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&needs()) {
        return Ok(());
    }
    let rig = Rig::started(5)?;
    let nodes = rig.network.numbers();
    let leader = rig.leaders(1)?[0].unwrap_or(1);
    let hub = if leader == 1 { 2 } else { 1 };
    let spokes: Vec<u64> = nodes.iter().copied().filter(|&node| node != hub).collect();
    rig.network.set_cuts(&shapes::all_links(&spokes))?;
    let start = Instant::now();
    until("the hub leads the meta group", Duration::from_secs(20), || {
        (rig.leaders(hub).ok()?.first() == Some(&Some(hub))).then_some(())
    })?;
    println!("n{hub} leads meta in place of n{leader} after {:?}", start.elapsed());
    rig.network.heal_all()?;
    rig.wait_replicated()?;
    ensure!(rig.network.dropped()?.by_cuts > 0, "no packet was dropped, so the partition had no effect");
    rig.send_message(&nodes, ACK_TIMEOUT).map(drop)
}

#[test]
fn cluster_recovers_from_every_partition_shape() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&needs()) {
        return Ok(());
    }
    let rig = Rig::started(3)?;
    let nodes = rig.network.numbers();
    let shapes = [
        ("halves", shapes::halves(&nodes)),
        ("one way", shapes::one_way(&[1], &[2, 3])),
        ("majorities ring", shapes::majorities_ring(&nodes)),
        ("bridge", shapes::bridge(&nodes)),
        ("isolate", shapes::isolate(3, &nodes)),
        ("all links", shapes::all_links(&nodes)),
        ("clients of n2", shapes::clients_of(2)),
    ];
    for (name, pairs) in shapes {
        let before = rig.network.dropped()?.by_cuts;
        rig.network.set_cuts(&pairs)?;
        pause(Duration::from_secs(2));
        let ready: Vec<Option<u16>> = nodes.iter().map(|&node| rig.ready_status(node)).collect();
        let responding_nodes = nodes.iter().filter(|&&node| rig.leaders(node).is_ok()).count();
        let served = rig.send_message(&nodes, Duration::from_secs(8)).map(|acked| acked.took);
        rig.network.heal_all()?;
        let start = Instant::now();
        rig.wait_replicated()?;
        until("all ready", ACK_TIMEOUT, || nodes.iter().all(|&node| rig.is_ready(node)).then_some(()))?;
        let healed = start.elapsed();
        let dropped = rig.network.dropped()?.by_cuts - before;
        println!("{name}: ready {ready:?}, message {served:?}, {dropped} packets dropped, recovered in {healed:?}");
        ensure!(dropped > 0, "{name}: no packet was dropped");
        ensure!(responding_nodes == 3, "{name}: only {responding_nodes} nodes responded on the admin API");
        rig.send_message(&nodes, ACK_TIMEOUT)?;
    }
    let flapping = rig.network.flap(&shapes::isolate(2, &nodes), Duration::from_millis(700))?;
    pause(Duration::from_secs(8));
    let turns = flapping.stop()?;
    let start = Instant::now();
    rig.wait_replicated()?;
    println!("flapping: {turns} turns, recovered in {:?}", start.elapsed());
    rig.send_message(&nodes, ACK_TIMEOUT).map(drop)
}

#[test]
fn cluster_survives_20_percent_packet_loss() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&needs()) {
        return Ok(());
    }
    let rig = Rig::started(3)?;
    let nodes = rig.network.numbers();
    let before = rig.send_message(&nodes, ACK_TIMEOUT)?.took;
    let start = Instant::now();
    rig.network.lose(&shapes::all_links(&nodes), 20)?;
    println!("loss of 20 % set in {:?}; a message took {before:?} before", start.elapsed());
    let mut took = Vec::new();
    for _ in 0..5 {
        took.push(rig.send_message(&nodes, ACK_TIMEOUT)?.took);
    }
    let dropped = rig.network.dropped()?;
    rig.network.heal_all()?;
    let start = Instant::now();
    rig.wait_replicated()?;
    println!("messages took {took:?}; {dropped:?}; recovered {:?} after the loss ended", start.elapsed());
    ensure!(dropped.by_loss > 20, "only {} packets were lost, too few to test recovery", dropped.by_loss);
    Ok(())
}

#[test]
fn cluster_survives_a_50_ms_packet_delay() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::can_delay(), binary().map(drop)]) {
        return Ok(());
    }
    let rig = Rig::started(3)?;
    let nodes = rig.network.numbers();
    let target = rig.network.host_port(2, CLIENT_PORT);
    let (without_delay, start) = (connect_time(&target)?, Instant::now());
    let clients = rig.network.delay(&shapes::clients_of(2), Delay::fixed(Duration::from_millis(50)))?;
    let setup_time = start.elapsed();
    let with_delay = connect_time(&target)?;
    println!("delay applied in {setup_time:?}: a connection took {without_delay:?}, now {with_delay:?}");
    ensure!(with_delay >= Duration::from_millis(100), "the round trip took {with_delay:?} with 50 ms each way");
    ensure!(with_delay < Duration::from_millis(150), "the round trip took {with_delay:?} with 50 ms each way");
    let start = Instant::now();
    drop(clients);
    println!("undone in {:?}: a connection takes {:?}", start.elapsed(), connect_time(&target)?);
    let before = rig.send_message(&nodes, ACK_TIMEOUT)?.took;
    let peer_delay = Delay { fixed: Duration::from_millis(50), jitter: Duration::from_millis(20), reorder: true };
    let peers = rig.network.delay(&shapes::all_links(&nodes), peer_delay)?;
    let mut took = Vec::new();
    for _ in 0..5 {
        took.push(rig.send_message(&nodes, ACK_TIMEOUT)?.took);
    }
    println!("50 to 70 ms out of order between nodes: messages took {took:?}, {before:?} before");
    ensure!(took.iter().all(|took| *took > Duration::from_millis(90)), "no message waited for a follower");
    let ready: Vec<Option<u16>> = nodes.iter().map(|&node| rig.ready_status(node)).collect();
    println!("ready {ready:?}; the delayer used {:?} s of a core", cpu_s(peers.pid()));
    drop(peers);
    rig.wait_replicated()?;
    println!("then {:?}", rig.send_message(&nodes, ACK_TIMEOUT)?.took);
    Ok(())
}

/// Tests round trips that take longer than a heartbeat. By default, openraft would drop such replies, and no read would
/// reach its quorum.
#[test]
fn high_latency_cluster_serves_with_default_timeouts() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::can_delay(), binary().map(drop)]) {
        return Ok(());
    }
    let rig = Rig::started(3)?;
    let nodes = rig.network.numbers();
    for one_way_ms in [50, 100, 150] {
        let peers = rig.network.delay(&shapes::all_links(&nodes), Delay::fixed(Duration::from_millis(one_way_ms)))?;
        let mut took = Vec::new();
        for _ in 0..5 {
            took.push(rig.send_message(&nodes, ACK_TIMEOUT)?.took);
        }
        let ready: Vec<Option<u16>> = nodes.iter().map(|&node| rig.ready_status(node)).collect();
        println!("{one_way_ms} ms each way with the default timings: messages took {took:?}; ready {ready:?}");
        drop(peers);
        rig.wait_replicated()?;
    }
    println!("without the delay: {:?}", rig.send_message(&nodes, ACK_TIMEOUT)?.took);
    Ok(())
}

#[test]
fn packets_pass_when_the_delay_process_dies() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::can_delay()]) {
        return Ok(());
    }
    let network = Network::new(1)?;
    let target = network.host_port(1, CLIENT_PORT);
    let delaying = network.delay(&shapes::clients_of(1), Delay::fixed(Duration::from_millis(200)))?;
    let refused = || {
        let start = Instant::now();
        std::net::TcpStream::connect(&target).map_or_else(|_| start.elapsed(), |_| Duration::MAX)
    };
    let with_delay = refused();
    std::process::Command::new("sh").args(["-c", r#"kill -KILL "$0""#, &delaying.pid().to_string()]).status()?;
    let without_delay = until("packets pass again", Duration::from_secs(5), || {
        let took = refused();
        (took < Duration::from_millis(50)).then_some(took)
    })?;
    println!("a reply took {with_delay:?}, and {without_delay:?} once the delayer was killed");
    ensure!(with_delay >= Duration::from_millis(400), "the round trip took {with_delay:?} with 200 ms each way");
    Ok(())
}

#[test]
fn node_with_low_bandwidth_still_serves() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&needs()) {
        return Ok(());
    }
    let rig = Rig::started(3)?;
    let start = Instant::now();
    let limited = match rig.network.limit(3, 1_000) {
        Ok(limited) => limited,
        Err(error) => {
            harness::lab::skipped(&format!("{error:#}"));
            return Ok(());
        }
    };
    println!("limited in {:?}; {:?}", start.elapsed(), rig.send_message(&[3], ACK_TIMEOUT)?);
    // Sending 250 kB, about the size of the demo page, must take as long as the limit implies.
    let start = Instant::now();
    let bytes = transfer(&rig.network)?;
    let took = start.elapsed();
    let rate = bytes as f64 * 8.0 / took.as_secs_f64() / 1000.0;
    println!("{bytes} bytes in {took:?}: {rate:.0} kbit/s of 1000");
    ensure!(rate < 1_300.0, "the limit is exceeded: {rate:.0} kbit/s");
    let start = Instant::now();
    drop(limited);
    println!("undone in {:?}", start.elapsed());
    Ok(())
}

/// Sends 250 kB from outside to node 3's namespace, and waits until all of it has arrived.
fn transfer(network: &Arc<Network>) -> anyhow::Result<usize> {
    use std::io::{Read, Write};
    let script = r#"import socket,sys
s=socket.create_server((sys.argv[1],5000)); print("up",flush=True); c,_=s.accept(); n=0
while True:
    b=c.recv(65536); n+=len(b)
    if not b: break
c.sendall(b"%d"%n)"#;
    let prefix = network.exec_in(Endpoint::Node(3));
    let mut command = std::process::Command::new(&prefix[0]);
    command.args(&prefix[1..]).args(["python3", "-c", script, &network.address(Endpoint::Node(3)).to_string()]);
    let mut child = command.stdout(std::process::Stdio::piped()).spawn()?;
    let mut up = [0; 3];
    child.stdout.as_mut().map_or(Ok(()), |out| out.read_exact(&mut up))?;
    let mut stream = std::net::TcpStream::connect((network.address(Endpoint::Node(3)), 5000))?;
    stream.write_all(&vec![7; 250_000])?;
    stream.shutdown(std::net::Shutdown::Write)?;
    let mut count = String::new();
    stream.read_to_string(&mut count)?;
    child.wait()?;
    Ok(count.parse()?)
}

/// Returns the CPU time that a process has used, in seconds.
fn cpu_s(pid: u32) -> Option<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (_, rest) = stat.rsplit_once(')')?;
    let ticks: f64 = rest.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<f64>().ok()).sum();
    Some(ticks / 100.0)
}
