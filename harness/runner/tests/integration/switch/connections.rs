//! Rules for connections and ports, as the kernel's own sockets experience them.

use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV6, TcpListener, TcpStream, UdpSocket};
use std::sync::Arc;

use ordeal_core::{ConnectionFailure, ConnectionRule, End, Fabric, LinkRule, SwitchControl};
use ordeal_runner::sandbox::node_ip;
use ordeal_testing::BOUND;

use super::net::{A, B, C, CLIENTS, Net, until};
use super::sandboxed;

fn followed() -> (Net, Arc<dyn SwitchControl>) {
    let net = Net::new();
    let switch = net.0.switch().unwrap();
    switch.follow_connections();
    (net, switch)
}

/// A rule for the connections that A or the clients open to B.
fn rule(failure: ConnectionFailure) -> ConnectionRule {
    ConnectionRule::new(failure, [(A, B), (CLIENTS, B)].into())
}

fn deliver(mut from: &TcpStream, mut to: &TcpStream, text: &str) {
    from.write_all(text.as_bytes()).unwrap();
    let mut arrived = vec![0; text.len()];
    to.read_exact(&mut arrived).unwrap();
    assert_eq!(arrived, text.as_bytes());
}

/// The number of bytes that arrive before a reset.
fn before_reset(mut stream: &TcpStream) -> usize {
    let mut arrived = Vec::new();
    assert_eq!(stream.read_to_end(&mut arrived).unwrap_err().kind(), ErrorKind::ConnectionReset);
    arrived.len()
}

/// Checks that nothing has arrived, although a new connection has carried data meanwhile.
fn assert_silent(net: &Net, stream: &TcpStream) {
    net.round_trip(A, B, 1);
    stream.set_nonblocking(true).unwrap();
    assert_eq!(stream.peek(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
    stream.set_nonblocking(false).unwrap();
}

#[test]
fn idle_connections_end_if_their_opener_and_port_are_selected() {
    sandboxed(|| {
        let (net, switch) = followed();
        let [first, second, reverse, elsewhere] =
            [(A, B), (A, B), (B, A), (A, C)].map(|(a, b)| net.connect(a, b));
        let port = Some(first.1.local_addr().unwrap().port());
        switch.add(ConnectionRule { port, ..rule(ConnectionFailure::End) });
        assert_eq!([&first.0, &first.1].map(before_reset), [0, 0]);
        deliver(&second.0, &second.1, "still there");
        assert_eq!(switch.hits(switch.add(rule(ConnectionFailure::End))).count, 1);
        assert_eq!([&second.0, &second.1].map(before_reset), [0, 0]);
        for (opener, acceptor) in [reverse, elsewhere, net.connect(A, B)] {
            deliver(&opener, &acceptor, "untouched");
        }
    });
}

#[test]
fn a_connection_ends_although_its_last_segments_were_lost() {
    sandboxed(|| {
        let (net, switch) = followed();
        let (mut opener, acceptor) = net.connect(A, B);
        net.set(A, B, LinkRule { cut: true, ..LinkRule::default() });
        opener.write_all(b"lost").unwrap();
        until("it is dropped", || net.counters(A, B).dropped > 0);
        switch.add(rule(ConnectionFailure::End));
        assert_eq!([&opener, &acceptor].map(before_reset), [0, 0]);
    });
}

/// The link-local address of a node, once it can be used.
fn link_local(net: &Net, end: End) -> SocketAddrV6 {
    let usable = || {
        let all = nix::ifaddrs::getifaddrs()
            .unwrap()
            .filter_map(|it| Some(SocketAddrV6::from(*it.address?.as_sockaddr_in6()?)));
        all.filter(|address| !address.ip().is_loopback()).find(|address| UdpSocket::bind(address).is_ok())
    };
    net.at(end, || {
        until("the address is usable", || usable().is_some());
        usable().unwrap()
    })
}

#[test]
fn a_connection_ends_after_exactly_so_many_bytes_in_both_families() {
    if !std::fs::exists("/proc/net/if_inet6").unwrap() {
        ordeal_testing::skip("the kernel has no IPv6");
    }
    sandboxed(|| {
        let (net, switch) = followed();
        net.both_ways(A, B, &LinkRule { delay_us: 2_000, ..LinkRule::default() });
        let [own, peer] = [A, B].map(|end| link_local(&net, end));
        let listener = net.at(B, || TcpListener::bind(peer).unwrap());
        let address = SocketAddrV6::new(*peer.ip(), listener.local_addr().unwrap().port(), 0, own.scope_id());
        let ipv6 = (net.at(A, || TcpStream::connect(address).unwrap()), listener.accept().unwrap().0);
        switch.add(rule(ConnectionFailure::EndAfter(3_004)));
        for (opener, mut acceptor) in [ipv6, net.connect(A, B)] {
            [&opener, &acceptor].iter().for_each(|end| end.set_read_timeout(Some(BOUND)).unwrap());
            deliver(&opener, &acceptor, "get");
            acceptor.write_all(&[7; 5_000]).unwrap();
            assert_eq!([&opener, &acceptor].map(before_reset), [3_001, 0]);
        }
    });
}

#[test]
fn a_silenced_connection_stays_half_open_for_a_node_that_only_listens() {
    sandboxed(|| {
        let (net, switch) = followed();
        let (mut opener, mut acceptor) = net.connect(A, B);
        let (client, _server) = net.connect(CLIENTS, B);
        let id = switch.add(rule(ConnectionFailure::Silence));
        acceptor.write_all(b"news").unwrap();
        assert_silent(&net, &opener);
        assert_silent(&net, &client);
        switch.remove(id);
        assert_eq!([&acceptor, &client].map(before_reset), [0, 0]);
        assert_silent(&net, &opener);
        opener.write_all(b"ping").unwrap();
        assert_eq!(before_reset(&opener), 0);
    });
}

#[test]
fn only_the_response_to_the_selected_request_is_lost() {
    sandboxed(|| {
        let (net, switch) = followed();
        for is_silent in [false, true] {
            let request = is_silent.then(|| "COMMIT".to_owned());
            switch.add(ConnectionRule {
                request,
                times: Some(1),
                ..rule(ConnectionFailure::LoseResponse { is_silent })
            });
            let (opener, mut acceptor) = net.connect(A, B);
            deliver(&acceptor, &opener, "a greeting is no response");
            if is_silent {
                deliver(&opener, &acceptor, "BEGIN;");
                deliver(&acceptor, &opener, "ok, now COMMIT");
            }
            deliver(&opener, &acceptor, "and COMMIT;");
            acceptor.write_all(b"ok").unwrap();
            match is_silent {
                true => assert_silent(&net, &opener),
                false => assert_eq!(before_reset(&opener), 0),
            }
            net.round_trip(A, B, 1);
        }
    });
}

#[test]
fn held_data_arrives_after_its_sender_has_given_up() {
    sandboxed(|| {
        let (net, switch) = followed();
        let (mut opener, mut acceptor) = net.connect(A, B);
        let id = switch.add(ConnectionRule { times: Some(1), ..rule(ConnectionFailure::Hold) });
        opener.write_all(&[7; 30_000]).unwrap();
        drop(opener);
        until("it is held", || switch.hits(id).count == 1);
        assert_silent(&net, &acceptor);
        switch.remove(id);
        assert_eq!(acceptor.read_to_end(&mut Vec::new()).unwrap(), 30_000);
    });
}

#[test]
fn multicast_passes_unless_its_link_and_port_are_cut() {
    sandboxed(|| {
        let (net, switch) = followed();
        let group = Ipv4Addr::new(239, 255, 0, 7);
        let [cut, other_port, other_node] = [(1, 7000), (1, 7001), (2, 7000)].map(|(node, port)| {
            let member = net.at(End::Node(node), || UdpSocket::bind((group, port)).unwrap());
            member.join_multicast_v4(&group, &node_ip(node)).unwrap();
            member.set_read_timeout(Some(BOUND)).unwrap();
            member
        });
        let sender = net.udp(A);
        let next_length = |member: &UdpSocket| member.recv(&mut [0; 4_000]).unwrap();
        switch.set_on_ports("test", (A, B), &[7000], LinkRule { cut: true, ..LinkRule::default() }).unwrap();
        for port in [7000, 7001] {
            // In fragments, of which only the first has the port.
            sender.send_to(&[0; 3_000], (group, port)).unwrap();
        }
        assert_eq!([&other_port, &other_node].map(next_length), [3_000; 2]);
        net.clear();
        sender.send_to(&[0], (group, 7000)).unwrap();
        assert_eq!(next_length(&cut), 1);
    });
}
