//! Messages between nodes and from clients, over Unix sockets.
//!
//! A frame has the length of its body in four bytes, and then one byte: the position of a group, or
//! [`CLIENT`].

use std::collections::HashMap;
use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::mpsc::{channel, sync_channel, Sender, SyncSender};
use std::time::Duration;

use protobuf::Message as _;
use raft::prelude::*;

use crate::settings::setting;
use crate::store::Store;
use crate::Result;

const CLIENT: u8 = b'c';

/// What the main loop waits for. A number of type `usize` is the position of a group.
pub enum Event {
    Raft(usize, Message),
    /// A command, and where to send its answer.
    Client(String, Sender<String>),
    /// The number of an asynchronous `Ready` that is durable, and the messages that waited for it.
    Persisted(usize, u64, Vec<Message>),
}

#[derive(Default)]
pub struct Network {
    peers: HashMap<u64, SyncSender<Vec<u8>>>,
    /// The nodes from which this node is cut off.
    pub blocked: Vec<u64>,
}

impl Network {
    pub fn send(&mut self, group: usize, node: &mut RawNode<Store>, messages: Vec<Message>) {
        for message in messages {
            if !self.blocked.contains(&message.to) {
                let peer = self.peers.entry(message.to).or_insert_with(|| connect(message.to));
                // Raft repeats a message that is lost.
                let _ = peer.try_send(frame(group as u8, &message.write_to_bytes().unwrap()));
            }
            if message.get_msg_type() == MessageType::MsgSnapshot {
                node.report_snapshot(message.to, SnapshotStatus::Finish);
            }
        }
    }
}

fn socket_of(id: u64) -> String {
    format!("{}/{id}", setting("socks", "."))
}

fn frame(kind: u8, body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32).to_be_bytes()[..], &[kind], body].concat()
}

/// Starts a thread that sends frames to the node `id`, and drops them while that node is down.
fn connect(id: u64) -> SyncSender<Vec<u8>> {
    let (sender, frames) = sync_channel::<Vec<u8>>(512);
    let path = socket_of(id);
    std::thread::spawn(move || {
        let mut link: Option<UnixStream> = None;
        for bytes in frames {
            link = link.or_else(|| UnixStream::connect(&path).ok());
            let has_failed = link.as_mut().is_some_and(|link| link.write_all(&bytes).is_err());
            if has_failed {
                link = None;
            }
        }
    });
    sender
}

/// Starts a thread that accepts connections for the node `id`.
pub fn listen(id: u64, events: Sender<Event>) -> Result<()> {
    let socket = socket_of(id);
    let _ = std::fs::remove_file(&socket);
    let listener = UnixListener::bind(socket)?;
    std::thread::spawn(move || {
        for link in listener.incoming().flatten() {
            let events = events.clone();
            std::thread::spawn(move || serve(link, events));
        }
    });
    Ok(())
}

fn serve(mut link: UnixStream, events: Sender<Event>) -> Result<()> {
    loop {
        let mut head = [0; 5];
        link.read_exact(&mut head)?;
        let [length @ .., kind] = head;
        let mut body = vec![0; u32::from_be_bytes(length) as usize];
        link.read_exact(&mut body)?;
        if kind == CLIENT {
            let (reply, answers) = channel();
            events.send(Event::Client(String::from_utf8(body)?, reply)).map_err(|_| "stopped")?;
            let answer = answers.recv_timeout(Duration::from_secs(5))?;
            link.write_all(&frame(CLIENT, answer.as_bytes()))?;
        } else {
            let message = Message::parse_from_bytes(&body)?;
            events.send(Event::Raft(kind as usize, message)).map_err(|_| "stopped")?;
        }
    }
}
