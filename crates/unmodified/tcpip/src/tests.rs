//! Two stacks and a faulty link. `tests/supervisor/socket_sequences.rs` compares the calls with Linux;
//! these tests cover what takes time there: losses, timers and full buffers.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

use nix::libc::*;
use proptest::prelude::*;
use rustix::event::PollFlags;
use rustix::io::Errno;
use splitbrain_core::base::Draw;
use test_series::{case_count, one_of};

use crate::time::{MILLISECOND, Nanoseconds, SECOND};
use crate::{Family, OptionValue, ReadRequest, SocketId, SocketProtocol, Stack, WriteRequest, sockaddr_of};

const CLIENT: usize = 0;
const SERVER: usize = 1;
const ADDRESSES: [Ipv4Addr; 2] = [Ipv4Addr::new(10, 64, 0, 1), Ipv4Addr::new(10, 0, 0, 1)];

struct World {
    stacks: [Stack; 2],
    now: Nanoseconds,
    /// The packets in flight and their recipients, by arrival time and number.
    link: BTreeMap<(Nanoseconds, u64), (usize, Vec<u8>)>,
    sent: u64,
    seed: Draw,
    loss_percent: u64,
    duplicate_percent: u64,
    jitter: Nanoseconds,
    /// How long the link takes for a byte, when each direction is free again, and how many bytes it has taken.
    byte_time: Nanoseconds,
    free_at: [Nanoseconds; 2],
    bytes: usize,
}

fn name_of(node: usize, port: u16) -> Vec<u8> {
    sockaddr_of(SocketAddr::from((ADDRESSES[node], port)))
}

impl World {
    fn new(seed: u64) -> Self {
        let seed = Draw::of(seed);
        let stacks = [CLIENT, SERVER].map(|node| Stack::new(ADDRESSES[node], seed.numbered(node as u64)));
        Self {
            stacks,
            now: 0,
            link: BTreeMap::new(),
            sent: 0,
            seed,
            loss_percent: 0,
            duplicate_percent: 0,
            jitter: 1,
            byte_time: 0,
            free_at: [0; 2],
            bytes: 0,
        }
    }

    /// Runs the next event, unless it comes after `limit`. Returns whether there was one.
    fn step(&mut self, limit: Nanoseconds) -> bool {
        for node in [CLIENT, SERVER] {
            for packet in self.stacks[node].take_packets().into_iter().map(|packet| packet.bytes) {
                self.bytes += packet.len();
                self.free_at[node] = self.free_at[node].max(self.now) + packet.len() as u64 * self.byte_time;
                let draw = self.seed.numbered(self.sent);
                let happens = |fault, percent| u64::from(draw.named(fault).below(100) < percent);
                for copy in happens("loss", self.loss_percent)..=happens("duplicate", self.duplicate_percent) {
                    let arrival = self.free_at[node] + MILLISECOND + draw.numbered(copy).below(self.jitter);
                    self.link.insert((arrival, 2 * self.sent + copy), (1 - node, packet.clone()));
                }
                self.sent += 1;
            }
        }
        let arrival = self.link.keys().next().map(|(arrival, _)| *arrival);
        let next =
            self.stacks.iter().filter_map(Stack::next_deadline).chain(arrival).min().filter(|next| *next <= limit);
        self.now = self.now.max(next.unwrap_or(limit));
        for stack in &mut self.stacks {
            stack.advance(self.now, 0);
        }
        if let Some((node, packet)) = self.link.first_entry().filter(|it| it.key().0 <= self.now).map(|it| it.remove())
        {
            self.stacks[node].receive_packet(&packet);
        }
        next.is_some()
    }

    fn wait(&mut self, time: Nanoseconds) {
        let limit = self.now + time;
        while self.step(limit) {}
    }

    /// Returns the error of a socket, and after how many tenths of a second it has appeared.
    fn await_error(&mut self, node: usize, socket: SocketId) -> Option<(Errno, u64)> {
        let start = self.now;
        while !self.stacks[node].poll(socket).contains(PollFlags::ERR) && self.step(start + 100_000 * SECOND) {}
        self.stacks[node].check_error(socket).err().map(|errno| (errno, (self.now - start) * 10 / SECOND))
    }

    fn set(&mut self, node: usize, socket: SocketId, options: &[(i32, i32, i32)]) {
        for (level, name, value) in options {
            let value = OptionValue { length: 4, bytes: &value.to_ne_bytes(), is_from_root: false };
            self.stacks[node].set_option(socket, (*level, *name), value).unwrap();
        }
    }

    fn listen(&mut self, backlog: i32) -> Result<SocketId, Errno> {
        let listener = self.stacks[SERVER].open(SocketProtocol::Tcp, Family::V4);
        self.stacks[SERVER].bind(listener, &name_of(SERVER, 80))?;
        self.stacks[SERVER].listen(listener, backlog).map(|()| listener)
    }

    fn dial(&mut self) -> SocketId {
        let client = self.stacks[CLIENT].open(SocketProtocol::Tcp, Family::V4);
        assert_eq!(self.stacks[CLIENT].connect(client, &name_of(SERVER, 80)), Err(Errno::INPROGRESS));
        client
    }

    fn connect(&mut self) -> [SocketId; 2] {
        let (listener, client) = (self.listen(5).unwrap(), self.dial());
        self.wait(10 * MILLISECOND);
        let (server, _) = self.stacks[SERVER].accept(listener).unwrap();
        self.stacks[SERVER].close(listener);
        [client, server]
    }

    fn write(&mut self, node: usize, socket: SocketId, data: &[u8]) -> Result<usize, Errno> {
        let request = WriteRequest { length: data.len(), ..WriteRequest::default() };
        self.stacks[node].write(socket, &request, |length| Ok(data[..length].to_vec()))
    }

    fn read(&mut self, node: usize, socket: SocketId, room: usize) -> Result<Vec<u8>, Errno> {
        let mut data = Vec::new();
        let store = |bytes: &[u8]| {
            bytes.clone_into(&mut data);
            Ok(())
        };
        self.stacks[node].read(socket, &ReadRequest { room, ..ReadRequest::default() }, store).map(|_| data)
    }

    /// Sends a stream in each direction, in pieces of random sizes, and returns what has arrived.
    fn exchange(&mut self, sockets: [SocketId; 2], streams: [&[u8]; 2]) -> [Vec<u8>; 2] {
        let (mut unsent, mut received, mut has_ended) = (streams.map(Some), [Vec::new(), Vec::new()], [false; 2]);
        for round in 0.. {
            for node in [CLIENT, SERVER] {
                let size = 1 + self.seed.numbered(round).numbered(node as u64).below(1 << (round % 18)) as usize;
                unsent[node] = match unsent[node] {
                    Some([]) => self.stacks[node].shut_down(sockets[node], SHUT_WR).map(|()| None).unwrap(),
                    Some(rest) => {
                        Some(&rest[self.write(node, sockets[node], &rest[..size.min(rest.len())]).unwrap_or(0)..])
                    }
                    None => None,
                };
                match self.read(node, sockets[node], size) {
                    Ok(data) if data.is_empty() => has_ended[node] = true,
                    Ok(data) => received[1 - node].extend(data),
                    Err(errno) => assert_eq!(errno, Errno::AGAIN),
                }
            }
            let can_go_on = |node: usize| {
                let events = self.stacks[node].poll(sockets[node]);
                events.contains(PollFlags::IN) && !has_ended[node]
                    || events.contains(PollFlags::OUT) && unsent[node].is_some()
            };
            if has_ended == [true; 2] {
                break;
            }
            let is_stuck = !can_go_on(CLIENT) && !can_go_on(SERVER);
            let has_stepped = self.step(self.now + if is_stuck { 1_000 * SECOND } else { MILLISECOND });
            assert!(has_stepped || !is_stuck, "nothing moves");
        }
        received
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(case_count(48, 8)))]

    #[test]
    fn streams_arrive_whole_despite_loss_duplicates_reordering_and_small_buffers(
        seed: u64,
        lengths in [0..300_000_usize, 0..300_000_usize],
        (loss_percent, duplicate_percent, jitter_ms) in (0..20_u64, 0..20_u64, 0..20_u64),
        options in proptest::sample::subsequence(
            vec![(SOL_SOCKET, SO_RCVBUF, 3_000), (SOL_SOCKET, SO_SNDBUF, 3_000), (SOL_TCP, TCP_NODELAY, 1), (SOL_TCP, TCP_CORK, 1)],
            0..=4,
        ),
    ) {
        let mut world = World::new(seed);
        let sockets = world.connect();
        for node in [CLIENT, SERVER] {
            world.set(node, sockets[node], &options);
        }
        world = World { loss_percent, duplicate_percent, jitter: 1 + jitter_ms * MILLISECOND, ..world };
        let streams = lengths.map(|length| (0..length).map(|at| (at % 251 + at / 251) as u8).collect::<Vec<_>>());
        prop_assert!(world.exchange(sockets, [&streams[0], &streams[1]]) == streams);
        for node in [CLIENT, SERVER] {
            world.stacks[node].close(sockets[node]);
        }
        world.wait(1_000 * SECOND);
        for stack in &world.stacks {
            prop_assert!(stack.sockets.by_id.iter().next().is_none() && stack.ports.is_empty() && stack.connections.is_empty());
            prop_assert!(stack.deadlines.is_empty() && stack.expiries.is_empty());
        }
    }
}

/// What is left of a [`Forecast`](crate::Forecast) after the calls that it covers.
struct Expectation {
    unread: Vec<u8>,
    is_complete: bool,
    send_room: usize,
    local_peer: Option<SocketId>,
}

impl World {
    /// Returns both ends of a remote connection, and of a local one on the server.
    fn connect_twice(&mut self) -> [(usize, SocketId); 4] {
        let ([client, server], listener) = (self.connect(), self.stacks[SERVER].open(SocketProtocol::Tcp, Family::V4));
        let stack = &mut self.stacks[SERVER];
        stack.bind(listener, &name_of(SERVER, 81)).and_then(|()| stack.listen(listener, 1)).unwrap();
        let local = stack.open(SocketProtocol::Tcp, Family::V4);
        assert_eq!(stack.connect(local, &name_of(SERVER, 81)), Err(Errno::INPROGRESS));
        [(CLIENT, client), (SERVER, server), (SERVER, local), (SERVER, stack.accept(listener).unwrap().0)]
    }

    /// Does something to a socket that forecasts do not cover.
    fn disturb(&mut self, node: usize, socket: SocketId, draw: Draw) {
        let (size, is_on) = (1 + draw.named("size").below(6_000) as usize, draw.named("on").below(2) as i32);
        match draw.below(200) {
            0 => _ = self.stacks[node].shut_down(socket, [SHUT_RD, SHUT_WR][is_on as usize]),
            1..10 => self.set(node, socket, &[(SOL_SOCKET, [SO_RCVBUF, SO_SNDBUF][is_on as usize], size as i32)]),
            10..20 => self.set(node, socket, &[(SOL_TCP, [TCP_NODELAY, TCP_CORK][size % 2], is_on)]),
            20..24 => self.set(node, socket, &[(SOL_SOCKET, SO_RCVLOWAT, 1 + 9 * is_on)]),
            24..40 => {
                let request =
                    WriteRequest { length: 2, flags: [MSG_OOB, MSG_MORE][is_on as usize], ..Default::default() };
                _ = self.stacks[node].write(socket, &request, |length| Ok(vec![7; length]));
            }
            40..70 => _ = self.write(node, socket, &vec![9; 3 * size]),
            70..120 => _ = self.read(node, socket, 100 * size),
            _ => self.wait(size as u64 * MILLISECOND / 100),
        }
    }
}

#[test]
fn forecasts_hold_until_they_are_outdated() {
    let mut checks = 0;
    let seeds = 200 / one_of(10) as u64;
    for seed in 0..seeds {
        let mut world = World::new(seed);
        let sockets = world.connect_twice();
        let mut expectations = BTreeMap::new();
        for round in 0..100 {
            let draw = world.seed.named("calls").numbered(round);
            let (node, socket) = sockets[draw.named("socket").below(4) as usize];
            world.disturb(node, socket, draw);
            let stack = &mut world.stacks[SERVER];
            while let Some(socket) = stack.pop_outdated() {
                expectations.remove(&socket);
            }
            for (_, socket) in &sockets[1..] {
                expectations.entry(*socket).or_insert_with(|| {
                    let forecast = stack.forecast(*socket)?;
                    let (unread, send_room) = (forecast.unread.to_vec(), forecast.send_room as usize);
                    Some(Expectation { unread, is_complete: true, send_room, local_peer: forecast.local_peer })
                });
            }
            for draw in (0..draw.named("count").below(8)).map(|call| draw.numbered(call)) {
                let (_, socket) = sockets[1 + draw.named("socket").below(3) as usize];
                let Some(Some(expected)) = expectations.get_mut(&socket) else { continue };
                let size = 1 + draw.named("size").below(3_000) as usize;
                if draw.below(3) == 0 && size <= expected.send_room {
                    assert_eq!(world.write(SERVER, socket, &vec![round as u8; size]), Ok(size), "seed {seed}");
                    expected.send_room -= size;
                    if let Some(Some(peer)) = expected.local_peer.and_then(|peer| expectations.get_mut(&peer)) {
                        peer.is_complete = false;
                    }
                } else if expected.is_complete || size <= expected.unread.len() {
                    let bytes: Vec<_> = expected.unread.drain(..size.min(expected.unread.len())).collect();
                    let result = if bytes.is_empty() { Err(Errno::AGAIN) } else { Ok(bytes) };
                    assert!(world.read(SERVER, socket, size) == result, "seed {seed}, round {round}");
                    checks += 1;
                }
            }
        }
    }
    assert!(checks > 50 * seeds, "{checks}");
}

/// The limits are about three times what Linux with BBR takes in real time.
#[test]
fn random_loss_slows_a_large_transfer_down_only_a_little() {
    for (loss_percent, max_ms) in [(5, 200), (0, 40), (20, 700)].into_iter().step_by(one_of(3)) {
        let mut times_ms: Vec<_> = (0..9)
            .step_by(one_of(3))
            .map(|seed| {
                let mut world = World::new(seed);
                let [client, server] = world.connect();
                let (data, start, mut unsent, mut unread) = (vec![0; 4_000_000], world.now, 4_000_000, 4_000_000);
                world.loss_percent = loss_percent;
                while unread > 0 {
                    unsent -= world.write(CLIENT, client, &data[..unsent]).unwrap_or(0);
                    assert!(world.step(start + 900 * SECOND));
                    unread -= world.read(SERVER, server, unread).map_or(0, |data| data.len());
                }
                (world.now - start) / MILLISECOND
            })
            .collect();
        times_ms.sort_unstable();
        assert!(times_ms[times_ms.len() / 2] <= max_ms, "{loss_percent} %: {times_ms:?}");
    }
}

#[test]
fn reordering_on_a_slow_link_causes_few_retransmissions() {
    for (jitter_ms, loss_percent) in [(0, 5), (5, 0), (50, 0), (150, 0), (50, 5)].into_iter().step_by(one_of(4)) {
        let mut world = World::new(1);
        let sockets = world.connect();
        world = World { byte_time: 800, jitter: 1 + jitter_ms * MILLISECOND, loss_percent, ..world };
        let stream = vec![7; 1_000_000];
        assert!(world.exchange(sockets, [&stream, &stream]).iter().all(|received| *received == stream));
        assert!(world.bytes < 2_700_000, "{jitter_ms} ms, {loss_percent} %: {} bytes in {} ns", world.bytes, world.now);
    }
}

#[test]
fn unanswered_connect_times_out_as_on_linux() {
    for (options, tenths) in
        [(&[][..], 1_310), (&[(SOL_TCP, TCP_SYNCNT, 1)], 70), (&[(SOL_TCP, TCP_USER_TIMEOUT, 2_500)], 25)]
    {
        let mut world = World { loss_percent: 100, ..World::new(1) };
        let client = world.dial();
        world.set(CLIENT, client, options);
        assert_eq!(world.await_error(CLIENT, client), Some((Errno::TIMEDOUT, tenths)), "{options:?}");
    }
}

#[test]
fn dead_peer_times_out_as_on_linux() {
    const KEEPALIVE: (i32, i32, i32) = (SOL_SOCKET, SO_KEEPALIVE, 1);
    const QUICK: [(i32, i32, i32); 4] =
        [KEEPALIVE, (SOL_TCP, TCP_KEEPIDLE, 5), (SOL_TCP, TCP_KEEPINTVL, 2), (SOL_TCP, TCP_KEEPCNT, 3)];
    let limited = [&QUICK[..], &[(SOL_TCP, TCP_USER_TIMEOUT, 20_000)]].concat();
    for (options, data, tenths) in [
        (&[][..], &b""[..], None),
        (&[KEEPALIVE], b"", Some(78_749)),
        (&QUICK, b"", Some(109)),
        (&limited, b"", Some(209)),
        (&[], b"x", Some(9_268)),
        (&QUICK, b"x", Some(9_268)),
        (&[(SOL_TCP, TCP_USER_TIMEOUT, 3_000)], b"x", Some(32)),
    ] {
        let mut world = World::new(1);
        let [client, _] = world.connect();
        world.set(CLIENT, client, options);
        world.loss_percent = 100;
        world.write(CLIENT, client, data).unwrap();
        assert_eq!(world.await_error(CLIENT, client), tenths.map(|it| (Errno::TIMEDOUT, it)), "{options:?} {data:?}");
    }
}

#[test]
fn a_live_peer_keeps_the_connection_even_if_it_never_reads() {
    for data in [&[][..], &[0; 2_000_000]] {
        let mut world = World::new(1);
        let [client, _] = world.connect();
        world.set(CLIENT, client, &[(SOL_SOCKET, SO_KEEPALIVE, 1)]);
        for _ in 0..3 {
            world.write(CLIENT, client, data).ok();
            world.wait(SECOND);
        }
        assert_eq!(world.await_error(CLIENT, client), None);
        world.set(CLIENT, client, &[(SOL_TCP, TCP_USER_TIMEOUT, 1_000)]);
        assert_eq!(world.await_error(CLIENT, client).is_some(), !data.is_empty());
    }
}

#[test]
fn a_peer_that_has_restarted_resets_the_connection() {
    let mut world = World::new(1);
    let [client, _] = world.connect();
    world.stacks[SERVER] = Stack::new(ADDRESSES[SERVER], Draw::of(2));
    world.set(CLIENT, client, &[(SOL_SOCKET, SO_KEEPALIVE, 1), (SOL_TCP, TCP_KEEPIDLE, 5)]);
    assert_eq!(world.await_error(CLIENT, client), Some((Errno::CONNRESET, 49)));
}

#[test]
fn time_wait_blocks_port_of_active_closer_for_a_minute() {
    let mut world = World::new(1);
    let [client, server] = world.connect();
    world.stacks[SERVER].close(server);
    world.wait(SECOND);
    world.stacks[CLIENT].close(client);
    world.wait(2 * MILLISECOND);
    assert!(world.stacks[CLIENT].connections.is_empty(), "the last acknowledgement is not delayed");
    world.wait(59 * SECOND);
    assert_eq!(world.listen(1), Err(Errno::ADDRINUSE));
    assert_eq!(world.stacks[SERVER].next_deadline(), None, "the expiry needs no step");
    world.wait(2 * SECOND);
    assert!(world.listen(1).is_ok());
}

#[test]
fn connections_beyond_the_backlog_get_in_as_the_queue_empties() {
    let mut world = World::new(1);
    let listener = world.listen(1).unwrap();
    let clients = [(); 5].map(|()| world.dial());
    let accepted = [5, 5, 10].map(|seconds| {
        world.wait(seconds * SECOND);
        std::iter::from_fn(|| world.stacks[SERVER].accept(listener).ok()).count()
    });
    assert_eq!(accepted, [2, 2, 1]);
    assert!(clients.iter().all(|client| world.stacks[CLIENT].poll(*client) == PollFlags::OUT | PollFlags::WRNORM));
}

#[test]
fn small_write_obeys_nagle_nodelay_and_cork() {
    for (options, expected_ms) in [(&[][..], 43), (&[(SOL_TCP, TCP_NODELAY, 1)], 1), (&[(SOL_TCP, TCP_CORK, 1)], 201)] {
        let mut world = World::new(1);
        let [client, server] = world.connect();
        // After an answer, the server delays its acknowledgements.
        for (node, socket) in [(CLIENT, client), (SERVER, server)] {
            world.write(node, socket, b"?").unwrap();
            world.wait(2 * MILLISECOND);
        }
        world.write(CLIENT, client, b"a").unwrap();
        world.wait(0);
        world.set(CLIENT, client, options);
        world.write(CLIENT, client, b"b").unwrap();
        let start = world.now;
        while !world.read(SERVER, server, 9).is_ok_and(|data| data.ends_with(b"b")) {
            assert!(world.step(start + SECOND));
        }
        assert_eq!((world.now - start) / MILLISECOND, expected_ms, "{options:?}");
    }
}

#[test]
fn retransmitted_data_with_fin_does_not_reset_closed_socket() {
    let mut world = World::new(1);
    let [client, server] = world.connect();
    world.write(CLIENT, client, b"a").unwrap();
    world.step(SECOND);
    world.loss_percent = 100;
    assert_eq!(world.read(SERVER, server, 9).unwrap(), b"a");
    world.stacks[SERVER].close(server);
    world.stacks[CLIENT].shut_down(client, SHUT_WR).unwrap();
    world.wait(300 * MILLISECOND);
    world.loss_percent = 0;
    world.wait(5 * SECOND);
    assert_eq!((world.read(CLIENT, client, 9), world.stacks[CLIENT].check_error(client)), (Ok(Vec::new()), Ok(())));
}

#[test]
fn shutdown_aborts_pending_connect() {
    let mut world = World { loss_percent: 100, ..World::new(1) };
    let client = world.dial();
    assert_eq!(world.stacks[CLIENT].finish_connect(client), Err(Errno::ALREADY));
    world.stacks[CLIENT].shut_down(client, SHUT_RDWR).unwrap();
    assert_eq!(world.stacks[CLIENT].finish_connect(client), Err(Errno::CONNRESET));
}

#[test]
fn defer_accept_waits_for_data_or_timeout() {
    for (data, seconds) in [(&b"x"[..], 0), (b"", 127)] {
        let mut world = World::new(1);
        let listener = world.listen(5).unwrap();
        world.set(SERVER, listener, &[(SOL_TCP, TCP_DEFER_ACCEPT, 100)]);
        let client = world.dial();
        world.wait(10 * MILLISECOND);
        world.write(CLIENT, client, data).unwrap();
        while world.stacks[SERVER].accept(listener).is_err() {
            assert!(world.step(999 * SECOND));
        }
        assert_eq!(world.now / SECOND, seconds);
    }
}

#[test]
fn a_full_receive_buffer_drops_datagrams() {
    let mut world = World::new(1);
    let [sender, receiver] = [CLIENT, SERVER].map(|node| world.stacks[node].open(SocketProtocol::Udp, Family::V4));
    world.stacks[SERVER].bind(receiver, &name_of(SERVER, 53)).unwrap();
    world.stacks[CLIENT].connect(sender, &name_of(SERVER, 53)).unwrap();
    for _ in 0..1_000 {
        assert_eq!(world.write(CLIENT, sender, b"x"), Ok(1));
    }
    world.wait(SECOND);
    assert_eq!(std::iter::from_fn(|| world.read(SERVER, receiver, 9).ok()).count(), 277);
}

#[test]
fn forecasts_cover_an_acknowledgement_but_no_retransmission() {
    let mut world = World::new(1);
    let [client, server] = world.connect();
    world.write(CLIENT, client, b"ping").unwrap();
    world.step(SECOND);
    let stack = &mut world.stacks[SERVER];
    assert_eq!(stack.next_deadline(), Some(world.now));
    assert!(!stack.has_timer_due(world.now));

    let forecast = |stack: &mut Stack| stack.forecast(server).map(|it| (it.unread.to_vec(), it.send_room)).unwrap();
    let before = forecast(stack);
    stack.advance(world.now, 0);
    assert_eq!(forecast(stack), before);
    assert!(world.stacks[CLIENT].has_timer_due(world.now + SECOND));
}
