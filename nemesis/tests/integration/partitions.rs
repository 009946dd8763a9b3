//! Tests of partitions, of every shape and variant, in real networks.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV6, TcpListener, TcpStream, UdpSocket};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use ordeal_core::{Cluster, Machine, Nemesis, Probe};
use ordeal_nemesis::{Fault, machine};
use ordeal_testing::BOUND;
use serde_json::{Value, json};

use crate::cluster::{
    CLIENT, IDLE, TestCluster, arrives, heal, inject_for, inside, prove, sandboxed, until, untouched,
};

/// The number of attempts where a busy machine may delay some, but not all.
const ATTEMPTS: usize = 5;
/// Shorter than until TCP's first retransmission.
const AT_ONCE: Duration = Duration::from_millis(200);
/// How long a test waits for an answer that must not come.
const SILENCE: Duration = Duration::from_millis(500);

fn build(machine: &Machine) -> Fault {
    crate::cluster::build("partition", machine)
}

async fn inject(fault: &Fault, cluster: &TestCluster, args: &Value) -> Result<(Value, Probe), String> {
    inject_for(fault, cluster, args.clone(), 1_200).await
}

/// A socket for each node, then one for the clients.
fn sockets(cluster: &TestCluster) -> Vec<UdpSocket> {
    let mut sockets: Vec<UdpSocket> =
        (0..cluster.spec().nodes.len()).map(|node| cluster.socket(node)).collect();
    sockets.push(UdpSocket::bind((CLIENT, 0)).expect("a socket"));
    sockets
}

/// The links over which the test's own datagrams do not arrive, named like in the fault's results. Links that should
/// work (all but `cut`) are tried until they do.
fn dead_links(sockets: &[UdpSocket], cut: &[Value]) -> Vec<Value> {
    let name = |end: usize| if end + 1 == sockets.len() { json!("clients") } else { json!(end) };
    let pairs = (0..sockets.len()).flat_map(|from| (0..sockets.len()).map(move |to| (from, to)));
    let links =
        pairs.filter(|(from, to)| from != to).map(|(from, to)| (from, to, json!([name(from), name(to)])));
    let start = Instant::now();
    let is_dead = |(from, to, link): &(usize, usize, Value)| {
        while !arrives(&sockets[*from], &sockets[*to]) {
            if cut.contains(link) || start.elapsed() > BOUND {
                return true;
            }
        }
        false
    };
    links.filter(is_dead).map(|(_, _, link)| link).collect()
}

fn shapes() -> Vec<Value> {
    vec![
        json!({"shape": "halves", "left": [0, 1]}),
        json!({"shape": "minority", "left": [3, 4]}),
        json!({"shape": "majority", "left": [0, 2, 4]}),
        json!({"shape": "minority-third", "left": [1]}),
        json!({"shape": "sides", "sides": [[0, 1], [2], [3, 4]]}),
        json!({"shape": "one", "node": 2}),
        json!({"shape": "majority-ring", "order": [3, 1, 0, 4, 2]}),
        json!({"shape": "bridge", "node": 0, "left": [1, 2]}),
        json!({"shape": "one-way", "from": [0], "to": [1, 2, 3, 4]}),
        json!({"shape": "primary"}),
        json!({"shape": "cut", "pairs": [[0, 1], [4, 2]]}),
    ]
}

/// Each shape; those that cut links in both directions also with each value of `one_way`.
fn directed(shapes: Vec<Value>) -> Vec<Value> {
    let ways = |shape: Value| {
        let symmetric = !["one-way", "cut"].contains(&shape["shape"].as_str().unwrap_or_default());
        let mut ways = vec![shape];
        for way in ["in", "out"].iter().filter(|_| symmetric) {
            let mut one_way = ways[0].clone();
            one_way["one_way"] = json!(way);
            ways.push(one_way);
        }
        ways
    };
    shapes.into_iter().flat_map(ways).collect()
}

fn with(mut args: Value, field: &str, value: Value) -> Value {
    args[field] = value;
    args
}

/// Injects one shape after another, and compares the probe's results with those of the test's own datagrams.
async fn bite_and_heal(cluster: &mut TestCluster, machine: &Machine, mechanism: &str, all: Vec<Value>) {
    cluster.primaries = Some(vec![3]);
    let fault = build(machine);
    untouched(&fault, cluster).await;
    let sockets = sockets(cluster);
    for args in all {
        let (installed, probe) = inject(&fault, cluster, &args).await.expect("injected");
        assert!(probe.proved, "{args}: {}", probe.seen);
        assert_eq!(installed["mechanism"], mechanism);
        assert_eq!(probe.seen["blocked"], installed["cut"]);
        if args["shape"] == "primary" {
            assert_eq!(installed["primaries"], json!([3]));
        }
        assert_eq!(args["style"].is_string(), installed["steps"].is_array(), "{installed}");
        let mut cut = installed["cut"].as_array().expect("links").clone();
        let mut dead = dead_links(&sockets, &cut);
        dead.sort_by_key(Value::to_string);
        cut.sort_by_key(Value::to_string);
        assert_eq!(dead, cut, "{args}");
        if args["style"].is_string() || args["clients"].is_boolean() {
            assert!(heal(&fault, cluster).await.proved, "{args}");
            assert_eq!(dead_links(&sockets, &[]), Vec::<Value>::new(), "{args}");
        }
    }
    for _ in 0..2 {
        assert!(heal(&fault, cluster).await.proved);
        assert!(dead_links(&sockets, &[]).is_empty());
    }
    assert!(!fault.probe(cluster).await.proved, "nothing is cut any more");

    // During an election, no node is primary. No other one takes its place.
    cluster.primaries = Some(Vec::new());
    let error = inject(&fault, cluster, &json!({"shape": "primary"})).await.expect_err("there is no primary");
    assert!(error.contains("no primary was found"), "{error}");
    assert!(heal(&fault, cluster).await.proved);
}

/// This machine, if it has iptables.
fn with_iptables() -> Machine {
    let machine = machine();
    if machine.iptables_restore.is_none() {
        ordeal_testing::skip("iptables-restore is not installed here");
    }
    machine
}

/// Partitions that begin in steps.
fn in_steps() -> Vec<Value> {
    let swizzle = with(json!({"shape": "halves", "left": [0, 1]}), "style", json!("swizzle"));
    vec![
        with(with(swizzle.clone(), "turns", json!([4, 1, 0, 2, 3])), "back", json!([2, 0, 1, 4, 3])),
        with(swizzle, "one_way", json!("in")),
        with(json!({"shape": "majority-ring", "order": [3, 1, 0, 4, 2]}), "style", json!("swizzle")),
        with(json!({"shape": "primary"}), "style", json!("flap")),
        with(json!({"shape": "cut", "pairs": [[0, 1]]}), "style", json!("flap")),
    ]
}

#[test]
#[ignore = "long"]
fn iptables_cuts_and_restores_all_partitions() {
    sandboxed(async {
        let machine = with_iptables();
        let mut cluster = TestCluster::started(5, IDLE);
        let mut all = directed(shapes());
        all.extend(in_steps());
        let sided = directed(shapes()).into_iter().filter(|args| args["shape"] != "cut").step_by(2);
        all.extend(sided.map(|args| with(args, "clients", json!(true))));
        bite_and_heal(&mut cluster, &machine, "iptables", all).await;
    });
}

#[test]
#[ignore = "long"]
fn the_built_in_network_cuts_and_restores_all_partitions() {
    sandboxed(async {
        let mut cluster = TestCluster::started(5, IDLE);
        let all = directed(shapes()).into_iter().chain(in_steps()).collect();
        bite_and_heal(&mut cluster, &Machine::default(), "built-in", all).await;

        let fault = build(&Machine::default());
        for (field, why) in [("clients", "only be cut off by a switch"), ("reject", "not installed")] {
            let args = with(json!({"shape": "one", "node": 0}), field, json!(true));
            let error = inject(&fault, &cluster, &args).await.unwrap_err();
            assert!(error.contains(why), "{error}");
            assert!(heal(&fault, &cluster).await.proved, "healing works after an error");
        }
    });
}

#[test]
#[ignore = "long"]
fn a_switch_cuts_clients_off_without_iptables() {
    sandboxed(async {
        let mut cluster = TestCluster::switched(5, IDLE);
        let all = ["in", "out"].map(|way| with(json!({"shape": "one", "node": 1}), "one_way", json!(way)));
        let all = all.into_iter().chain(in_steps().into_iter().take(1)).chain([shapes().swap_remove(4)]);
        let all = all.map(|args| with(args, "clients", json!(true))).collect();
        bite_and_heal(&mut cluster, &Machine::default(), "built-in", all).await;
    });
}

/// Connects two ends, and returns both sockets. `None` stands for the clients.
fn connect(cluster: &TestCluster, from: Option<usize>, to: Option<usize>) -> (TcpStream, TcpStream) {
    let listener = listen(cluster, to);
    let address = listener.local_addr().expect("bound");
    let near = dial(cluster, from, address).expect("connected");
    (near, listener.accept().expect("a connection").0)
}

fn at<T: Send>(cluster: &TestCluster, end: Option<usize>, act: impl FnOnce() -> T + Send) -> T {
    match end {
        Some(node) => inside(cluster.network(node).as_fd(), act),
        None => act(),
    }
}

fn listen(cluster: &TestCluster, end: Option<usize>) -> TcpListener {
    let ip = end.map_or(CLIENT, |node| cluster.spec().nodes[node].ip);
    at(cluster, end, || TcpListener::bind((ip, 0)).expect("a listener"))
}

fn dial(cluster: &TestCluster, end: Option<usize>, to: SocketAddr) -> std::io::Result<TcpStream> {
    at(cluster, end, || TcpStream::connect_timeout(&to, BOUND))
}

/// Sends something over a connection, and waits for an answer. Returns the error, and after how long it occurred.
fn send_over(mut stream: &TcpStream, timeout: Duration) -> (Option<std::io::ErrorKind>, Duration) {
    let start = Instant::now();
    stream.set_read_timeout(Some(timeout)).expect("settable");
    let error = stream.write_all(b"anything").and_then(|()| stream.read(&mut [0; 8])).err();
    (error.map(|e| e.kind()), start.elapsed())
}

#[test]
fn a_rejecting_partition_resets_connections_and_refuses_new_ones() {
    sandboxed(async {
        use std::io::ErrorKind::{ConnectionRefused, ConnectionReset, WouldBlock};
        let machine = with_iptables();
        let cluster = TestCluster::started(4, IDLE);
        let fault = build(&machine);
        let one = json!({"shape": "one", "node": 0, "clients": true, "reject": true});
        // For each direction, the links on which packets are rejected.
        let (zero, other, client) = (Some(0), Some(1), None);
        for (way, rejected) in [
            (None, vec![(zero, other), (other, zero), (client, zero), (zero, client)]),
            (Some("in"), vec![(other, zero), (client, zero)]),
            (Some("out"), vec![(zero, other), (zero, client)]),
        ] {
            let args = way.map_or(one.clone(), |way| with(one.clone(), "one_way", json!(way)));
            let connections = |&(from, to)| (0..ATTEMPTS).map(|_| connect(&cluster, from, to)).collect();
            let before: Vec<Vec<_>> = rejected.iter().map(connections).collect();
            let bystanders = connect(&cluster, Some(2), other);
            let listeners: Vec<_> = rejected.iter().map(|&(_, to)| listen(&cluster, to)).collect();
            let (_, probe) = inject(&fault, &cluster, &args).await.expect("injected");
            assert!(probe.proved, "{args}: {}", probe.seen);
            assert!(!probe.seen["connections"]["refused"].as_array().expect("links").is_empty());
            for (((from, to), connections), listener) in rejected.iter().zip(&before).zip(&listeners) {
                let reset = |(near, _): &(TcpStream, TcpStream)| {
                    let (error, after) = send_over(near, BOUND);
                    assert_eq!(error, Some(ConnectionReset), "{args}: {from:?} to {to:?}");
                    after
                };
                let after: Vec<Duration> = connections.iter().map(reset).collect();
                assert!(after.iter().any(|after| *after < AT_ONCE), "at once, not after {after:?}");
                let address = listener.local_addr().expect("bound");
                let refused = |_| {
                    let start = Instant::now();
                    let error = dial(&cluster, *from, address).expect_err("refused");
                    assert_eq!(error.kind(), ConnectionRefused, "{args}: {from:?} to {to:?}");
                    start.elapsed()
                };
                assert!((0..ATTEMPTS).map(refused).any(|after| after < AT_ONCE), "at once");
            }
            assert_eq!(send_over(&bystanders.0, SILENCE).0, Some(WouldBlock), "an unaffected link works");
            assert!(heal(&fault, &cluster).await.proved);
            rejected.iter().for_each(|&(from, to)| _ = connect(&cluster, from, to));
        }

        // Without `reject`, the same connection gets no error, and no answer.
        let (near, _far) = connect(&cluster, other, zero);
        inject(&fault, &cluster, &json!({"shape": "one", "node": 0})).await.expect("injected");
        assert_eq!(send_over(&near, SILENCE).0, Some(WouldBlock));
        assert!(heal(&fault, &cluster).await.proved);
    });
}

/// The sockets of a node on one port: for IPv4, multicast and IPv6. `None` while its IPv6 address cannot be used.
fn of_every_kind(cluster: &TestCluster, node: usize, port: u16) -> Option<[UdpSocket; 3]> {
    let ipv4 = cluster.spec().nodes[node].ip;
    let group = Ipv4Addr::new(239, 255, 0, 7);
    inside(cluster.network(node), || {
        let mut own = nix::ifaddrs::getifaddrs().unwrap().filter(|it| it.interface_name == "eth0");
        let ipv6 = own.find_map(|it| it.address?.as_sockaddr_in6().copied())?;
        let ipv6 = UdpSocket::bind(SocketAddrV6::new(ipv6.ip(), port, 0, ipv6.scope_id())).ok()?;
        let member = UdpSocket::bind((group, port)).unwrap();
        member.join_multicast_v4(&group, &ipv4).unwrap();
        Some([UdpSocket::bind((ipv4, port)).unwrap(), member, ipv6])
    })
}

#[test]
#[ignore = "long"]
fn multicast_and_ipv6_are_cut_too_and_count_as_traffic() {
    ordeal_testing::need_program("ip6tables-restore", "iptables");
    if !std::fs::exists("/proc/net/if_inet6").unwrap() {
        ordeal_testing::skip("the kernel has no IPv6");
    }
    sandboxed(async {
        let cluster = TestCluster::new(2, IDLE);
        until("IPv6 addresses", || (0..2).all(|node| of_every_kind(&cluster, node, 0).is_some())).await;
        let [senders, on_port, elsewhere] = [(0, 6000), (1, 7000), (1, 7001)]
            .map(|(node, port)| of_every_kind(&cluster, node, port).unwrap());
        let passes =
            |kind: usize, to: &[UdpSocket; 3]| arrives(&senders[if kind == 2 { 2 } else { 0 }], &to[kind]);
        let fault = build(&machine());
        let whole = json!({"shape": "one", "node": 0});
        let one_port = with(whole.clone(), "port", json!(7000));
        let rejected = with(one_port.clone(), "reject", json!(true));
        for (args, without_traffic) in [(whole, "unused"), (one_port, "missed"), (rejected, "missed")] {
            for kind in [None, Some(0), Some(1), Some(2)] {
                prove(&fault, &cluster, args.clone()).await;
                assert!(!kind.is_some_and(|kind| passes(kind, &on_port)), "{args} {kind:?}");
                if args["port"].is_number() {
                    until("other ports work", || passes(kind.unwrap_or(0), &elsewhere)).await;
                }
                let Probe { proved, seen } = heal(&fault, &cluster).await;
                assert!(proved && seen["ipv6"]["passed"] == 2 && seen["multicast"]["passed"] == 2, "{seen}");
                assert_eq!(
                    seen["reach"][without_traffic].is_string(),
                    kind.is_none(),
                    "{args} {kind:?}: {seen}"
                );
                until("the port works again", || passes(kind.unwrap_or(0), &on_port)).await;
            }
        }

        // A missing ip6tables is admitted; one that does nothing is found out.
        let program = cluster.home.path().join("iptables-restore");
        std::os::unix::fs::symlink(machine().iptables_restore.unwrap(), &program).unwrap();
        let machine = Machine { iptables_restore: Some(program.clone()), ..machine() };
        let args = json!({"shape": "one", "node": 0});
        let fault = build(&machine);
        prove(&fault, &cluster, args.clone()).await;
        let left_out = &heal(&fault, &cluster).await.seen["reach"]["left_out"];
        assert_eq!(left_out, "it did not cut IPv6, because ip6tables does not work here");
        let idle = program.with_file_name("ip6tables-restore");
        std::fs::write(&idle, "#!/bin/sh\n").unwrap();
        std::fs::set_permissions(idle, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
        let (_, probe) = inject(&build(&machine), &cluster, &args).await.unwrap();
        assert_eq!((probe.proved, &probe.seen["ipv6"]["leaked"]), (false, &json!([[0, 1], [1, 0]])));
    });
}
