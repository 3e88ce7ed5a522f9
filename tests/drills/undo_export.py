"""Drills of `export`: its jobs go through `/v1/restore` of a new Dkron."""

import json
import random
from collections.abc import Iterator
from pathlib import Path

from scene import Shape
from tools import Broken
from undo_clients import Dkron
from undo_history import History

# Each setting is drawn by itself. No schedule comes due during a drill.
SETTINGS = {
    "displayname": 'Übersicht "<1>"\r\n',
    "timezone": "Europe/Berlin",
    "owner": "ops",
    "owner_email": "ops@example.com",
    "disabled": True,
    "ephemeral": True,
    "retries": 3,
    "concurrency": "forbid",
    "tags": {"role": "web:2", "dc": "a"},
    "metadata": {"config": "x", "seconds": "1"},
    "processors": {"files": {"log_dir": "logs", "forward": "true"}, "log": {}},
    "executor_config": {"command": "true", "shell": "true"},
    "starts_at": "2090-01-02T03:04:05Z",
    "expires_at": "2099-01-02T03:04:05.25+02:00",
}


def definitions(client: Dkron) -> dict[str, dict]:
    """Dkron computes `next` anew, and lists dependent jobs in the order in which they came."""
    return {it["name"]: it | {"next": None, "dependent_jobs": sorted(it["dependent_jobs"] or [])} for it in client.jobs()}


def change(client: Dkron, draw: random.Random, count: int) -> None:
    """Creates, overwrites, moves and deletes jobs. Dkron refuses some of that, such as to delete a parent."""
    for _ in range(count):
        name, jobs = f"job{draw.randrange(30):02}", definitions(client)
        job = {"name": name, "schedule": "@at 2098-01-01T00:00:00Z", "executor": "shell"}
        job |= {key: value for key, value in SETTINGS.items() if draw.random() < 0.4}
        if (parents := [it for it in jobs if it < name]) and draw.random() < 0.4:
            job["parent_job"] = draw.choice(parents)
        request = ("DELETE", f"/v1/jobs/{name}") if name in jobs and draw.random() < 0.4 else ("POST", "/v1/jobs", job)
        client.cluster.ask(client.node, *request)


def moments(history: History) -> Iterator[tuple[str, dict[str, dict]]]:
    """Flags of `export`, each with the jobs that it must give."""
    history.found()
    change(history.client, history.random, 50)
    if history.shape.is_trimmed:
        history.cluster.snapshot()
        history.find_leader()
    for _ in range(2):
        change(history.client, history.random, 20)
        yield f"--before {history.client.index() + 1}", definitions(history.client)
    change(history.client, history.random, 10)
    yield "", definitions(history.client)


def exports(shape: Shape, root: Path, port: int, seed: int) -> list[Export]:
    history = History(shape, root, port, str(seed))
    try:
        return [Export(history, *it) for it in moments(history)]
    finally:
        history.kill()


class Export:
    def __init__(self, history: History, flags: str, expected: dict[str, dict]) -> None:
        self.history, self.flags, self.expected = history, flags, expected

    def __str__(self) -> str:
        return f"export {self.flags}".strip()

    def judge(self) -> str:
        history = self.history
        history.client.shell(f"raftlog {self} {history.cluster.data(history.client.node)} > jobs.json", history.root)
        new = history.copy(f"new{len(history.copies)}")
        new.nodes = [1]
        try:
            new.start_all([1])
            client = Dkron(new, 1)
            client.change("first", "write")
            client.change("first", None)
            client.restore(history.root / "jobs.json")
            found = definitions(client)
        finally:
            new.kill()
        for name in sorted(found | self.expected):
            one, other = found.get(name, {}), self.expected.get(name, {})
            if wrong := {key: (one.get(key), other.get(key)) for key in one | other if one.get(key) != other.get(key)}:
                raise Broken(f"{name} differs (found, right): {json.dumps(wrong)[:400]}")
        return "exact"
