//! Tests the decisions of the network, without a tracee.

use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use nix::libc;
use rustix::io::{Errno, ioctl_fionread};
use splitbrain_container::AdapterCommands;
use splitbrain_core::base::NamedServices;
use splitbrain_core::wire::supervisor::SupervisorOrder;
use splitbrain_tcpip::{Family, SocketProtocol, sockaddr_of};

use super::commands::EndedCommand;
use super::control::Reaction;
use super::*;

const MAX_ATTEMPTS: usize = 1_000;

fn with_network(access: Option<Access<AdapterCommands>>, test: impl FnOnce(&mut Network)) {
    // A process can have only one network, because the listener of its tokens is named after the pid.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _guard = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let directory = tempfile::tempdir().unwrap();
    let config = NetworkConfig {
        driver: None,
        lookups: splitbrain_core::fault::LookupFault::Heal,
        hostname: "s1".to_owned(),
        services: NamedServices::default(),
        address: Ipv4Addr::new(10, 0, 0, 1),
        hosts: directory.path().join("hosts").into(),
        output_directory: directory.path().into(),
        project_directory: None,
        working_directory: None,
        access,
    };
    // A child that another test is starting holds the previous listener until its `execve`.
    for _ in 0..MAX_ATTEMPTS {
        match Network::new(config.clone(), NodeName::server(1), Draw::of(1)) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => std::thread::sleep(Duration::from_millis(10)),
            network => return test(&mut network.unwrap()),
        }
    }
    panic!("the previous network is still open");
}

#[test]
fn control_message_from_a_client_is_not_executed() {
    with_network(None, |network| {
        let body = serde_json::to_string(&SupervisorOrder::Signal { number: 9 }).unwrap();
        assert!(matches!(network.on_message("s1", &body), Ok(Some(Reaction::Execute(_)))));
        assert!(matches!(network.on_message("c1", &body), Ok(None)));
    });
}

#[test]
fn duplicated_request_reaches_its_adapter_once() {
    let commands = [("s1".to_owned(), vec!["adapter".to_owned()])].into();
    with_network(Some(Access::Adapter(commands)), |network| {
        let body = r#"{"type":"read","msg_id":1,"key":"a"}"#;
        assert!(matches!(network.on_message("c1", body), Ok(Some(Reaction::AskAdapter(_)))));
        assert!(matches!(network.on_message("c1", body), Ok(None)));
        assert!(matches!(network.on_message("c2", body), Ok(Some(Reaction::AskAdapter(_)))));
    });
}

#[test]
fn command_ends_with_its_first_process() {
    with_network(None, |network| {
        network.commands.insert(Pid::from_raw(100), 7);
        assert_eq!(network.on_process_exit(Pid::from_raw(101), 0), None);
        assert_eq!(network.on_process_exit(Pid::from_raw(100), 3), Some(EndedCommand::Script));
        assert_eq!(network.leader_of_command(7), None);
        let event = network.take_events().next();
        assert!(matches!(event, Some(SupervisorEvent::CommandExited { number: 7, exit }) if exit.code == 3));
    });
}

#[test]
fn new_listener_is_reported_once() {
    with_network(None, |network| {
        let stack = &mut network.stack;
        let socket = stack.open(SocketProtocol::Tcp, Family::V4);
        stack.bind(socket, &sockaddr_of((Ipv4Addr::UNSPECIFIED, 8080).into())).unwrap();
        stack.listen(socket, 1).unwrap();
        assert!(matches!(network.take_events().next(), Some(SupervisorEvent::Listening { .. })));
        assert_eq!(network.take_events().count(), 0);
    });
}

#[test]
fn netlink_socket_is_readable_until_its_last_reply_is_taken() {
    let dup = OwnedFd::from(UnixDatagram::unbound().unwrap());
    let is_readable = || ioctl_fionread(&dup).unwrap() > 0;
    let mut sockets = netlink::NetlinkSockets::default();
    sockets.add(&dup, 1, libc::SOCK_RAW, libc::NETLINK_ROUTE).unwrap();
    let socket = sockets.get_mut(1);
    socket.queue_replies(&dup, vec![vec![1], vec![2]]).unwrap();
    assert_eq!(socket.next_reply(&dup, false), Ok(vec![1]));
    assert_eq!(socket.next_reply(&dup, true), Ok(vec![2]));
    assert!(is_readable());
    assert_eq!(socket.next_reply(&dup, false), Ok(vec![2]));
    assert!(!is_readable());
    assert_eq!(socket.next_reply(&dup, false), Err(Errno::AGAIN));
}
