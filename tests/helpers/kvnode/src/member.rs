//! A node as a member of a cluster on loopback, for `tests/drills/follow.py` and `lifecycle_restores.py`.
//!
//! Each connection carries one request: a line `VERB ARGUMENT`, and a body until the end of the stream.
//! The answer is the line `ok` and a body, or else the text of an error.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::{panic, process, thread};

use anyhow::{Context, Result, bail};

const OK: &[u8] = b"ok\n";

#[derive(Clone, clap::Args)]
pub struct ClusterSettings {
    /// Run as the member with this id, whose last digit selects one of --ports, counted from 1
    #[arg(long, requires = "ports")]
    pub member: Option<u64>,
    #[arg(long, value_delimiter = ',')]
    pub ports: Vec<u16>,
    /// The voters of a new cluster, for the first start of each of them
    #[arg(long, value_delimiter = ',')]
    pub founders: Vec<u64>,
}

impl ClusterSettings {
    pub fn port_of(&self, id: u64) -> u16 {
        self.ports[(id % 10) as usize - 1]
    }
}

/// Only the leader accepts `put`, `add` and `remove`, which return when the entry is applied.
pub trait Member: Send + Sync + 'static {
    fn put(&self, key: &str) -> Result<()>;
    fn add(&self, id: u64) -> Result<()>;
    fn remove(&self, id: u64) -> Result<()>;
    fn purge(&self) -> Result<()>;
    fn keys(&self) -> Vec<String>;
    fn leader(&self) -> Option<u64>;
    /// Closes the files, and ends the process, possibly before the answer is sent.
    fn stop(&self) -> Result<()>;
    /// Handles a message of the Raft library, and returns its answer.
    fn receive(&self, message: &[u8]) -> Result<Vec<u8>>;
}

/// Answers requests in other threads. The process ends when any thread panics, or its input closes.
pub fn listen(id: u64, cluster: &ClusterSettings, member: Arc<impl Member>) -> Result<()> {
    let print_panic = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        print_panic(panic);
        process::exit(101);
    }));
    thread::spawn(|| {
        _ = io::copy(&mut io::stdin(), &mut io::sink());
        process::exit(0);
    });
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, cluster.port_of(id)))?;
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let member = Arc::clone(&member);
            thread::spawn(move || match answer(id, &*member, &stream) {
                Ok(body) => stream.write_all(&[OK, &body].concat()),
                Err(error) => write!(stream, "{error:#}"),
            });
        }
    });
    Ok(())
}

fn answer(id: u64, member: &impl Member, stream: &TcpStream) -> Result<Vec<u8>> {
    let mut reader = BufReader::new(stream);
    let mut line = String::new();
    reader.read_line(&mut line)?;
    let mut body = Vec::new();
    reader.read_to_end(&mut body)?;
    match line.trim_end_matches('\n').split_once(' ') {
        Some(("put", key)) => member.put(key)?,
        Some(("add", other)) => member.add(other.parse()?)?,
        Some(("remove", other)) => member.remove(other.parse()?)?,
        Some(("purge", _)) => member.purge()?,
        Some(("stop", _)) => member.stop()?,
        Some(("leader", _)) => {
            return Ok(member.leader().context("no leader is known")?.to_string().into_bytes());
        }
        Some(("keys", _)) => return Ok(member.keys().join(" ").into_bytes()),
        // An earlier member may have had the same port.
        Some(("raft", target)) if target.parse() == Ok(id) => return member.receive(&body),
        _ => bail!("member {id} does not answer this request: {line}"),
    }
    Ok(Vec::new())
}

/// Sends a message of the Raft library, without waiting for the answer.
pub fn send(port: u16, target: u64, message: &[u8]) -> Result<TcpStream> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.write_all(&[format!("raft {target}\n").as_bytes(), message].concat())?;
    stream.shutdown(Shutdown::Write)?;
    Ok(stream)
}

pub fn read_answer(mut stream: TcpStream) -> Result<Vec<u8>> {
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    Ok(answer.strip_prefix(OK).context("the member has refused the message")?.to_vec())
}
