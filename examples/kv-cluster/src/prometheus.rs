//! Serves the metrics of this process over HTTP.
//!
//! The exporter has a server of its own, in its feature `http-listener`. These few lines spare the example the
//! dependencies of that server.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use crate::server;

/// In seconds, from a fast disk to one that hangs.
const SYNC_BUCKETS: [f64; 10] = [0.000_1, 0.000_3, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 10.0];
/// The exporter keeps every sample of a histogram until its upkeep.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);
const REQUEST_BYTES_MAX: u64 = 16 << 10;

pub fn start(address: SocketAddr) -> Result<()> {
    let exporter = PrometheusBuilder::new().set_buckets(&SYNC_BUCKETS)?.install_recorder()?;
    tokio::spawn(serve(server::listen(address)?, exporter));
    Ok(())
}

async fn serve(listener: TcpListener, exporter: PrometheusHandle) {
    loop {
        if let Ok(Ok((socket, _))) = timeout(UPKEEP_INTERVAL, listener.accept()).await {
            tokio::spawn(answer(socket, exporter.render()));
        }
        exporter.run_upkeep();
    }
}

/// Every request gets the same answer.
async fn answer(mut socket: TcpStream, metrics: String) -> io::Result<()> {
    let mut request = BufReader::new((&mut socket).take(REQUEST_BYTES_MAX)).lines();
    while request.next_line().await?.is_some_and(|line| !line.is_empty()) {}
    let head = "HTTP/1.0 200 OK\r\nContent-Type: text/plain; version=0.0.4\r\n\r\n";
    socket.write_all(format!("{head}{metrics}").as_bytes()).await
}

/// What Prometheus would get from `address`.
pub async fn scrape(address: SocketAddr) -> io::Result<String> {
    let mut socket = TcpStream::connect(address).await?;
    socket.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await?;
    Ok(answer)
}
