"""Measures `raftlog verify` and `etcdutl snapshot status` on an etcd member whose store has 1 GB."""

import argparse
import json
import os
import random
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from servers.cluster import wait
from servers.etcd import Etcd36, encoded
from tools import Broken, alarms_of, raftlog, start_of

STORE_BYTES = 10**9
MEMORY_MIB_MAX, TIME_SHARE_MAX = 64, 1 / 3
KEYS, VALUE_BYTES = 100_000, (1_000, 6_000)
# The default of `--max-wals`.
SEGMENTS = 5
# Of HTTP/2: the types of frames, their flags, and the sizes that need no agreement.
DATA, HEADERS, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 4, 6, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
FRAME_BYTES, WINDOW_BYTES = 16_384, 65_535


class LargeEtcd(Etcd36):
    def command(self, node: int) -> list[str]:
        # The last of two equal flags counts. This count is the default.
        return [*super().command(node), "--snapshot-count=10000", f"--quota-backend-bytes={4 * STORE_BYTES}", "--unsafe-no-fsync"]


def field(number: int, content: bytes | int) -> bytes:
    """A field of a protobuf message."""
    value, tail = (content, b"") if isinstance(content, int) else (len(content), content)
    head = bytearray([number << 3 | (0 if isinstance(content, int) else 2)])
    while value > 127:
        head.append(value & 127 | 128)
        value >>= 7
    return bytes([*head, value]) + tail


class Grpc:
    """Sends transactions and ignores the answers. etcd's gateway for JSON would take several times as long."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=120)
        self.answers = self.socket.makefile("rb")
        self.stream, self.unanswered, self.window = -1, 0, WINDOW_BYTES
        headers = {":method": "POST", ":scheme": "http", ":path": "/etcdserverpb.KV/Txn", ":authority": "etcd", "content-type": "application/grpc"}
        self.headers = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in headers.items()).encode()
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.send(SETTINGS, 0, 0, b"")
        self.send(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))

    def send(self, kind: int, flags: int, stream: int, body: bytes) -> None:
        self.socket.sendall(struct.pack(">IBI", len(body) << 8 | kind, flags, stream) + body)

    def receive(self) -> None:
        head, flags, stream = struct.unpack(">IBI", self.answers.read(9))
        kind, body = head & 255, self.answers.read(head >> 8)
        if kind == WINDOW_UPDATE and stream == 0:
            self.window += int.from_bytes(body, "big")
        elif kind in (SETTINGS, PING) and not flags & ACK:
            self.send(kind, ACK, 0, body if kind == PING else b"")
        elif kind == HEADERS and flags & END_STREAM:
            self.unanswered -= 1

    def transact(self, request: bytes) -> None:
        body = struct.pack(">BI", 0, len(request)) + request
        self.stream, self.unanswered = self.stream + 2, self.unanswered + 1
        self.send(HEADERS, END_HEADERS, self.stream, self.headers)
        for at in range(0, len(body), FRAME_BYTES):
            part = body[at : at + FRAME_BYTES]
            while self.window < len(part):
                self.receive()
            self.window -= len(part)
            self.send(DATA, END_STREAM if at + FRAME_BYTES >= len(body) else 0, self.stream, part)

    def finish(self) -> None:
        while self.unanswered:
            self.receive()


def transaction(chance: random.Random, count: int) -> bytes:
    """As in Kubernetes, the writes depend on the revision of a key. Here that condition always holds."""
    keys = [f"/registry/pods/space-{it % 200}/pod-{it}".encode() for it in chance.sample(range(KEYS), count)]
    is_older = field(1, 2) + field(2, 2) + field(3, keys[0]) + field(6, 1 << 40)
    puts = (field(1, key) + field(2, chance.randbytes(chance.randint(*VALUE_BYTES))) for key in keys)
    return field(1, is_older) + b"".join(field(2, field(2, put)) for put in puts)


def fill(etcd: LargeEtcd) -> None:
    chance, client, requests = random.Random(1), Grpc(etcd.port(1)), 0
    while (size := (etcd.data(1) / etcd.store).stat().st_size) < STORE_BYTES:
        for _ in range(100):
            # Batches save time. The entries that stay in the log have one write each.
            client.transact(transaction(chance, 10 if size < 0.65 * STORE_BYTES else 1))
            requests += 1
        client.finish()
    revision = int(json.loads(etcd.insist(1, "POST", "/v3/kv/range", {"key": encoded("none")}))["header"]["revision"])
    assert revision > requests, "etcd has refused writes"
    assert wait(lambda: len(list(etcd.data(1).glob("member/wal/*.wal"))) <= SEGMENTS, 60), "etcd does not purge its log"


def cost(command: Sequence[str | Path], environment: dict[str, str], code: int = 0) -> tuple[float, float]:
    """The processor time in seconds, and the peak memory in MiB, which is at least that of this script."""
    with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL if code else None) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if os.waitstatus_to_exitcode(status) != code:
        raise Broken(f"{command[0]} has failed")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def measure(etcd: LargeEtcd, tool: str, rounds: int) -> None:
    member, store = etcd.data(1), etcd.data(1) / etcd.store
    log_bytes = sum(it.stat().st_size for it in member.glob("member/wal/*.wal"))
    print(f"store: {store.stat().st_size / 1e6:.0f} MB, log: {log_bytes / 1e6:.0f} MB")
    report = raftlog(etcd.root, "verify", str(member))
    if start_of(report)["answer"] != "yes" or alarms_of(report):
        raise Broken(f"the healthy member gets {start_of(report)['answer']} and {alarms_of(report)}")
    commands = {"raftlog verify": member, f"{tool} snapshot status": store}
    costs = [[cost([*words.split(), path], etcd.environment()) for words, path in commands.items()] for _ in range(rounds)]
    for words, own in zip(commands, zip(*costs, strict=True), strict=True):
        print(f"{words}: {statistics.median(it[0] for it in own):.2f} s of processor time, {max(it[1] for it in own):.0f} MiB")
    share = statistics.median(ours[0] / theirs[0] for ours, theirs in costs)
    print(f"raftlog takes {share:.2f} of the time")
    if share > TIME_SHARE_MAX or max(ours[1] for ours, _ in costs) >= MEMORY_MIB_MAX:
        raise Broken(f"the limits are {TIME_SHARE_MAX:.2f} of the time and {MEMORY_MIB_MAX} MiB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keep", type=Path, help="where the member stays. One that is already there is measured again")
    parser.add_argument("--tool", default="etcdutl", help="the program whose `snapshot status` is measured")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--port", type=int, default=15500)
    options = parser.parse_args()
    if not LargeEtcd.is_installed():
        print("skipped: etcd 3.6 is not installed; tests/drills/README.md says how to get it")
        return
    with tempfile.TemporaryDirectory() as temporary:
        etcd = LargeEtcd((options.keep or Path(temporary)).resolve(), options.port, 1, False)
        if not etcd.data(1).exists():
            try:
                etcd.found()
                fill(etcd)
                etcd.stop()
            finally:
                etcd.kill()
        measure(etcd, options.tool, options.rounds)


if __name__ == "__main__":
    sys.exit(main())
