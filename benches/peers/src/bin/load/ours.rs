//! Clients of splitbrain's servers by hand. They are the clients of the library, which `client bench` uses too.
//!
//! Every client has a session of its own and a connection to each server, and asks the leader. Operations wait until
//! there is one.

use std::rc::Rc;

use splitbrain_core::base::{NodeName, Span};
use splitbrain_core::store::{Operation, Value};
use splitbrain_core::wire::control::InvokeOk;
use splitbrain_core::wire::{Completion, ErrorCode};
use splitbrain_protocols::Protocol;
use splitbrain_protocols::node::DEFAULT_CLUSTER;
use splitbrain_standalone::node::client::{ClientHandle, run_here};
use splitbrain_standalone::node::cluster::ClusterAddresses;
use splitbrain_standalone::node::options::{HandshakeSlots, RemarkPrinter, ShownMessages, StandaloneOptions};
use tokio::task::spawn_local;

use crate::system::{Connecting, Failure};

/// A client, which runs until this value is dropped.
pub struct Client {
    handle: ClientHandle,
}

impl Client {
    /// Writes a value.
    pub async fn put(&mut self, key: &str, value: &str) -> Result<(), Failure> {
        self.carry_out(Operation::Put { key: Value::text(key), value: Value::text(value) }).await?;
        Ok(())
    }

    /// Reads a value, with the kind of reads that the servers were started with.
    pub async fn get(&mut self, key: &str) -> Result<Option<String>, Failure> {
        match self.carry_out(Operation::Get { key: Value::text(key) }).await? {
            Some(Value::Text(text)) => Ok(Some(text.to_string())),
            Some(other) => Err(format!("{key} is no text, but {}", other.repr()).into()),
            None => Ok(None),
        }
    }

    /// Executes an operation, and returns the value that was read, if there is one.
    async fn carry_out(&mut self, operation: Operation) -> Result<Option<Value>, Failure> {
        match self.handle.invoke(operation).await {
            Some(Completion::Ok(InvokeOk { value, .. })) => Ok(value),
            Some(Completion::Error(error)) if error.code == ErrorCode::KEY_DOES_NOT_EXIST => Ok(None),
            Some(Completion::Error(error)) => Err(format!("{}: {}", error.code.name(), error.text).into()),
            None => Err("this client has left".into()),
        }
    }
}

/// Starts all clients. They connect in the background.
pub fn connect(connecting: &Connecting<'_>, protocol: &str) -> Result<Vec<Client>, Failure> {
    let protocol = Protocol::named(protocol).ok_or_else(|| format!("there is no protocol {protocol}"))?;
    let servers = (1..).map(NodeName::server).zip(connecting.servers.iter().map(|address| (*address).into()));
    let cluster = ClusterAddresses { name: DEFAULT_CLUSTER.to_owned(), addresses: servers.collect() };
    let numbers = 1..=u32::try_from(connecting.clients)?;
    Ok(numbers.map(|number| begin(NodeName::client(number), cluster.clone(), protocol)).collect())
}

/// Starts one client. Its errors are printed. Remarks are printed only for the first client, because all clients have
/// the same ones.
fn begin(node: NodeName, cluster: ClusterAddresses, protocol: &'static Protocol) -> Client {
    let (handle, commands) = ClientHandle::new();
    let remarks: RemarkPrinter = match node.number {
        1 => Rc::new(|text| eprintln!("load: client 1: {text}")),
        _ => Rc::new(|_| {}),
    };
    let options = StandaloneOptions {
        node,
        cluster,
        secret: None,
        handshakes: HandshakeSlots::default(),
        protocol,
        delay: Span(0),
        shown_messages: ShownMessages::None,
        recording: None,
        timeout: None,
    };
    spawn_local(async move {
        if let Err(error) = run_here(options, remarks, Box::new(|_| {}), commands).await {
            eprintln!("load: {}: {error}", node.in_words());
        }
    });
    Client { handle }
}
