//! An isolated network for one cluster: a bridge, and a namespace for each node and for the clients. `cuts` drops its
//! packets.
//! Invariant: outside its namespaces, it adds only one device and one address to the machine, in an unused subnet.

use std::net::Ipv4Addr;
use std::sync::Mutex;
use std::sync::atomic::AtomicU16;

use anyhow::{Context, bail};

use super::cuts::Rules;
use super::owner::{self, NAMESPACES};
use super::tool::{self, RequiredTool};

/// The maximum number of nodes in a network. The higher addresses belong to the clients and the tests.
pub const NODES_MAX: u64 = 200;
/// All nodes use the same ports, because each has its own address.
pub const CLIENT_PORT: u16 = 8080;
pub const PEER_PORT: u16 = 7080;
pub const ADMIN_PORT: u16 = 9080;

const REQUIRED_TOOLS: [RequiredTool; 4] =
    [("ip", "iproute2"), ("nft", "nftables"), ("nsenter", "util-linux"), ("setpriv", "util-linux")];
const CLIENTS_HOST: u8 = 251;
const HARNESS_HOST: u8 = 254;
/// Second and third byte of 10.x.y.0/24.
const SUBNETS: std::ops::Range<u32> = 200 << 8..250 << 8;

/// A sender or receiver on the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Endpoint {
    /// A node, counted from 1.
    Node(u64),
    /// The processes in the clients' namespace.
    Clients,
    /// The processes outside of all namespaces, such as the test itself.
    Harness,
}

/// The network. Dropping it removes it and kills every process in its namespaces.
pub struct Network {
    tag: String,
    /// The first three bytes of its addresses.
    subnet: [u8; 3],
    /// The device that it adds to the machine.
    device: String,
    nodes: u64,
    pub(super) rules: Mutex<Rules>,
    pub(super) queues: AtomicU16,
}

impl Network {
    /// Whether this machine supports such networks. If not, use the loopback address, without cuts.
    /// # Errors
    /// Something is missing. The error explains how to get it.
    pub fn available() -> Result<(), String> {
        tool::require(&REQUIRED_TOOLS)?;
        let name = owner::tag();
        let created = tool::run("ip", &["netns", "add", &name]);
        owner::remove_namespace(&name);
        created.map(drop).map_err(|error| format!("no network namespaces here: {error:#}"))
    }

    /// Creates namespaces for nodes 1 to `nodes` and for clients, all on one bridge.
    /// # Errors
    /// Same as `available`, or no subnet is free.
    pub fn new(nodes: u64) -> anyhow::Result<Network> {
        anyhow::ensure!((1..=NODES_MAX).contains(&nodes), "a network needs 1 to {NODES_MAX} nodes, got {nodes}");
        tool::require(&REQUIRED_TOOLS).map_err(anyhow::Error::msg)?;
        let mut network = Network {
            tag: owner::tag(),
            subnet: [10, 0, 0],
            device: String::new(),
            nodes,
            rules: Mutex::new(Rules::default()),
            queues: AtomicU16::new(0),
        };
        network.set_up().context("set a network up")?;
        Ok(network)
    }

    fn set_up(&mut self) -> anyhow::Result<()> {
        let bridge = self.bridge();
        tool::run("ip", &["netns", "add", &bridge])?;
        (self.device, self.subnet) = claim_subnet(&bridge, &self.tag)?;
        let mut ports = String::from("link add br0 type bridge\nlink set br0 up\nlink set lo up\n");
        ports.push_str("link set out master br0 up\n");
        for endpoint in self.inner_endpoints() {
            let (name, port) = (self.namespace(endpoint), port_of(endpoint));
            tool::run("ip", &["netns", "add", &name])?;
            ports.push_str(&format!("link add {port} type veth peer name eth0 netns {name}\n"));
            ports.push_str(&format!("link set {port} master br0 up\n"));
        }
        tool::run_with("ip", &["-n", &bridge, "-batch", "-"], &ports)?;
        for endpoint in self.inner_endpoints() {
            let addr = self.address(endpoint);
            let inside = format!("link set lo up\naddress add {addr}/24 dev eth0\nlink set eth0 up\n");
            tool::run_with("ip", &["-n", &self.namespace(endpoint), "-batch", "-"], &inside)?;
        }
        Ok(())
    }

    /// Returns the address of an endpoint.
    pub fn address(&self, endpoint: Endpoint) -> Ipv4Addr {
        let host = match endpoint {
            Endpoint::Node(number) => number as u8,
            Endpoint::Clients => CLIENTS_HOST,
            Endpoint::Harness => HARNESS_HOST,
        };
        let [a, b, c] = self.subnet;
        Ipv4Addr::new(a, b, c, host)
    }

    /// The address of a node as `host:port`. The ports are `CLIENT_PORT`, `PEER_PORT` and `ADMIN_PORT`.
    pub fn host_port(&self, node: u64, port: u16) -> String {
        format!("{}:{port}", self.address(Endpoint::Node(node)))
    }

    /// Returns the command prefix that runs a command at this endpoint. The prefix execs the command, so the PID stays
    /// the same.
    pub fn exec_in(&self, endpoint: Endpoint) -> Vec<String> {
        match endpoint {
            Endpoint::Harness => Vec::new(),
            // `ip netns exec` would give the process its own mounts, which would keep a disk alive after it is
            // unmounted here.
            inner => enter(&self.namespace(inner)),
        }
    }

    pub fn nodes(&self) -> u64 {
        self.nodes
    }

    /// The numbers of all nodes.
    pub fn numbers(&self) -> Vec<u64> {
        (1..=self.nodes).collect()
    }

    /// Like `exec_in`, for the namespace of the bridge, through which all packets go.
    pub(super) fn exec_in_bridge(&self) -> Vec<String> {
        enter(&self.bridge())
    }

    /// Returns the name of the bridge port for an endpoint.
    pub(super) fn port(&self, endpoint: Endpoint) -> String {
        port_of(endpoint)
    }

    fn inner_endpoints(&self) -> Vec<Endpoint> {
        (1..=self.nodes).map(Endpoint::Node).chain([Endpoint::Clients]).collect()
    }

    fn bridge(&self) -> String {
        format!("{}-br", self.tag)
    }

    fn namespace(&self, endpoint: Endpoint) -> String {
        format!("{}-{}", self.tag, port_of(endpoint))
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for endpoint in self.inner_endpoints() {
            owner::remove_namespace(&self.namespace(endpoint));
        }
        // The kernel would remove the device along with its veth peer, but only after a delay.
        owner::remove_device(&self.device);
        owner::remove_namespace(&self.bridge());
    }
}

fn enter(namespace: &str) -> Vec<String> {
    let nsenter = tool::find("nsenter").map_or_else(|| "nsenter".to_owned(), |path| path.display().to_string());
    vec![nsenter, format!("--net={NAMESPACES}/{namespace}"), "--".to_owned()]
}

fn port_of(endpoint: Endpoint) -> String {
    match endpoint {
        Endpoint::Node(number) => format!("n{number}"),
        Endpoint::Clients => "clients".to_owned(),
        Endpoint::Harness => "out".to_owned(),
    }
}

/// Claims a subnet by creating its device, whose name can exist only once. Then gives the device the tests' address.
fn claim_subnet(bridge: &str, tag: &str) -> anyhow::Result<(String, [u8; 3])> {
    let used = used_subnets()?;
    let count = SUBNETS.end - SUBNETS.start;
    let first = std::process::id().wrapping_mul(37) % count;
    for step in 0..count {
        let slot = SUBNETS.start + (first + step) % count;
        let [_, _, x, y] = slot.to_be_bytes();
        let subnet = [10, x, y];
        if used.iter().any(|other| other.overlaps(subnet)) {
            continue;
        }
        let device = format!("edlab{slot}");
        let created =
            tool::run("ip", &["link", "add", &device, "type", "veth", "peer", "name", "out", "netns", bridge]);
        match created {
            Ok(_) => {}
            // Another lab has just taken this subnet.
            Err(error) if error.to_string().contains("File exists") => continue,
            Err(error) => return Err(error),
        }
        let own = format!("10.{x}.{y}.{HARNESS_HOST}/24");
        // The alias identifies the lab that owns the device, because device names are too short for that.
        let up = format!("link set {device} alias {tag}\naddress add {own} dev {device}\nlink set {device} up\n");
        tool::run_with("ip", &["-batch", "-"], &up)?;
        return Ok((device, subnet));
    }
    bail!("no free subnet among 10.200.0.0/24 to 10.249.255.0/24: free one, or run without a network of its own")
}

/// A range of addresses that this machine uses already.
struct Range {
    first: u32,
    bits: u32,
}

impl Range {
    fn read(text: &str) -> Option<Range> {
        let (addr, bits) = text.split_once('/').unwrap_or((text, "32"));
        Some(Range { first: u32::from(addr.parse::<Ipv4Addr>().ok()?), bits: bits.parse().ok()? })
    }

    fn overlaps(&self, [a, b, c]: [u8; 3]) -> bool {
        // Two ranges overlap when they agree in all bits that are fixed in both.
        let fixed = self.bits.min(24);
        let mask = u32::MAX.checked_shl(32 - fixed).unwrap_or(0);
        self.first & mask == u32::from_be_bytes([a, b, c, 0]) & mask
    }
}

fn used_subnets() -> anyhow::Result<Vec<Range>> {
    let routes = tool::run("ip", &["-4", "route", "show", "table", "all"])?;
    let addresses = tool::run("ip", &["-4", "-o", "address", "show"])?;
    let words = routes.split_whitespace().chain(addresses.split_whitespace());
    // The default route is called `default`, so it is not read as a range.
    Ok(words.filter_map(Range::read).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlap_is_detected_for_wider_and_narrower_ranges() {
        let overlaps = |text: &str| Range::read(text).is_some_and(|range| range.overlaps([10, 200, 7]));
        assert!(overlaps("10.0.0.0/8"));
        assert!(overlaps("10.200.7.0/24"));
        assert!(overlaps("10.200.7.9"));
        assert!(!overlaps("10.200.8.0/24"));
        assert!(!overlaps("172.17.0.0/16"));
        assert!(Range::read("edlab7").is_none());
    }
}
