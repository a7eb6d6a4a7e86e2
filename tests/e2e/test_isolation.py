# SPDX-License-Identifier: Apache-2.0
"""Property test: no client receives another user's marker unless the origin made that response shareable.

Users request the same URLs at the same time. The origin marks each body, header, trailer and cookie with the user, and
draws its caching headers, delay and failures from the seed. MERIDIAN_SEED=N runs one seed of your choice."""
import collections
import concurrent.futures
import os
import random
import re
import threading
import zlib

import pytest

from cache_origin import chunk, date, head
from cache_site import CacheEdge
from origin import Origin, plain
from shield_site import ShieldedEdge

SEEDS = [int(os.environ["MERIDIAN_SEED"])] if "MERIDIAN_SEED" in os.environ else [1, 2, 3]
N_URLS, N_REQUESTS = 32, 4  # per seed; per user and URL
SLICE = 64 << 10

CREDENTIALS = {"alice": "Cookie", "bobby": "X-Api-Key", "carol": "Authorization", "david": "X-Tenant-Token"}
ROUTES = {
    "plain": {"cache": {"store": "main"}},
    "eager": {"cache": {"store": "main", "pass": "0s"}},
    "strip": {"cache": {"store": "main", "set_cookie": "strip"}},
    "sliced": {"cache": {"store": "main", "slice": "64KiB", "pass": "0s"}},
    "compressed": {"cache": {"store": "main"}, "compress": ["gzip"]},
    "hedged": {"cache": {"store": "main", "pass": "0s"}, "proxy": {"pool": "hedged"}},
    "mirrored": {"cache": {"store": "main"}, "mirror": {"pool": "shadow"}},
    "uncached": {"proxy": {"pool": "hedged"}, "mirror": {"pool": "shadow"}},
}
PERSONAL = [
    {}, {"Expires": date(-100)}, {"Cache_Control": "max-age=0"}, {"Cache_Control": "no-cache"},
    {"Cache_Control": "must-revalidate"}, {"Cache_Control": "max-age=0, must-revalidate"},
    {"Cache_Control": "private, max-age=60"}, {"Cache_Control": "no-store"},
    {"Cache_Control": "max-age=60", "Vary": "*"},
    {"Cache_Control": "max-age=60", "Vary": ", ".join(CREDENTIALS.values())}]
SHAREABLE = [
    {"Cache_Control": "max-age=60"}, {"Cache_Control": "public, max-age=60"},
    {"Cache_Control": "max-age=60", "Age": "100"}, {"Cache_Control": "max-age=0, stale-if-error=60"},
    {"Cache_Control": "max-age=0, stale-while-revalidate=60"}]
REQUEST_HEADERS = [{}] * 6 + [
    {"Cache-Control": "max-stale"}, {"Cache-Control": "stale-if-error=600"}, {"Cache-Control": "no-cache"},
    {"Cache-Control": "max-age=0"}, {"Range": "bytes=40-199"}, {"Range": "bytes=-100"}, {"TE": "trailers"},
    {"Accept-Encoding": "gzip"}, {"Accept-Encoding": "gzip"}]
MARKER = re.compile(rb"<(\w+):(\w+):([\w.]+)>")  # user, kind, tag


def marker(user: str, kind: str, tag: str) -> str:
    return f"<{user}:{kind}:{tag}>"


class App:
    """The origin's behaviour for one URL. `shared` holds the markers that it has allowed others to receive."""

    def __init__(self, seed: str, route: str):
        rng = random.Random(seed)
        self.seed, self.route = seed, route
        self.policies = rng.sample(PERSONAL, rng.randint(1, 2)) + rng.sample(SHAREABLE, rng.choice([0, 0, 1, 2]))
        self.etag = rng.choice(['"{}"', '"{}"', 'W/"{}"', None])
        self.dated = rng.random() < 0.3
        self.cookie_rate = rng.choice([0, 0, 0.5])
        self.size = 2 * SLICE + 4096 if route == "sliced" else 4096
        self.shared: set[str] = set()

    def headers(self, rng: random.Random, user: str, tag: str, not_modified: bool) -> dict[str, str]:
        policy = rng.choice(self.policies)
        fields = policy | {"X_User": marker(user, "header", tag), "Content_Type": "text/plain"}
        if not_modified:  # without Cache-Control, the stored one would apply
            fields.setdefault("Cache_Control", "max-age=0")
        if self.etag:
            fields["ETag"] = self.etag.format(user)
        if self.dated:
            fields["Last_Modified"] = date(-100_000)
        if rng.random() < self.cookie_rate:
            fields["Set_Cookie"] = "id=" + marker(user, "cookie", tag)
        if (policy in SHAREABLE and ("Set_Cookie" not in fields or self.route == "strip")
                and (CREDENTIALS[user] != "Authorization" or "public" in policy["Cache_Control"])):
            self.shared |= {fields["X_User"], marker(user, "body", "0")}
        return fields

    def is_unchanged(self, seen, user: str) -> bool:
        if tags := seen.header("If-None-Match"):
            return bool(self.etag) and tags == self.etag.format(user)
        return seen.header("If-Modified-Since") is not None

    def __call__(self, seen, peer) -> None:
        user = next(user for user, name in CREDENTIALS.items() if seen.header(name))
        tag = seen.header("X-Tag")
        rng = random.Random(f"{self.seed} {tag} {seen.header('Range')} {peer.sock.getsockname()[0]}")
        threading.Event().wait(rng.choice([0, 0.005, 0.03]))  # the origin's latency
        fault = rng.choice([None] * 12 + ["error", "error", "close", "cut"])
        if fault == "close":
            raise EOFError
        if fault == "error":
            peer.sock.sendall(plain(marker(user, "error", tag), rng.choice(["500 Error", "503 Busy", "404 Missing"])))
            return
        if rng.random() < 0.1:
            peer.sock.sendall(head("103 Early Hints", Set_Cookie="id=" + marker(user, "cookie", tag)))
        if self.is_unchanged(seen, user):
            peer.sock.sendall(head("304 Not Modified", **self.headers(rng, user, tag, True)))
            return
        data = self.response(rng, seen, user, self.headers(rng, user, tag, False))
        peer.sock.sendall(data[:-50])
        if fault == "cut":
            raise EOFError
        threading.Event().wait(rng.choice([0, 0.01]))
        peer.sock.sendall(data[-50:])

    def response(self, rng: random.Random, seen, user: str, fields: dict[str, str]) -> bytes:
        body = (marker(user, "body", "0").encode() * self.size)[:self.size]
        if found := re.fullmatch(r"bytes=(\d+)-(\d+)", seen.header("Range") or ""):
            first, last = int(found[1]), min(int(found[2]), self.size - 1)
            return plain(body[first:last + 1], "206 Partial Content",
                         Content_Range=f"bytes {first}-{last}/{self.size}", **fields)
        if rng.random() < 0.7:
            return plain(body, **fields)
        trailer = f"X-Trailer: {marker(user, 'body', '0')}\r\n".encode()
        return head(Transfer_Encoding="chunked", **fields) + chunk(body) + b"0\r\n" + trailer + b"\r\n"


@pytest.fixture(scope="module", params=[CacheEdge, ShieldedEdge])
def cache_edge(tmp_path_factory, request):
    edge = request.param(tmp_path_factory.mktemp("isolation"), workers=2)
    edge.second, edge.shadow = Origin("second", "127.0.0.2"), Origin("shadow")
    edge.second.answers = edge.origin.answers
    config = edge.program.config
    config["pools"][0]["max_fails"] = 0
    config["pools"] += [
        {"name": "shadow", "origins": [{"address": edge.shadow.address}]},
        {"name": "hedged", "origins": [{"address": edge.origin.address}, {"address": edge.second.address}],
         "max_fails": 0, "hedge": {"percentile": 50},
         "retry": {"on": ["reset", "502-504"], "budget": 100, "budget_floor": 1000}}]
    config["services"][0]["routes"] = [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}}] + [
        {"path": {"prefix": f"/{name}/"}, "proxy": {"pool": "app"}} | route for name, route in ROUTES.items()]
    edge.program.write_config()
    try:
        yield edge.start()
        assert edge.program.stop() == 0, edge.program.log()[-4000:]
    finally:
        edge.stop()
        edge.second.stop()
        edge.shadow.stop()


def browse(edge: CacheEdge, seed: int, path: str, user: str) -> list:
    """One user's responses for one URL."""
    rng, answers = random.Random(f"{seed} {path} {user}"), []
    for number in range(N_REQUESTS):
        fields = {CREDENTIALS[user]: f"user={user}", "X-Tag": f"{user}.{number}"} | rng.choice(REQUEST_HEADERS)
        ask, method = rng.choice([edge.ask_h1, edge.ask_h2]), rng.choice(["GET"] * 9 + ["HEAD"])
        try:
            answers.append(ask(path, method, fields))
        except (EOFError, ConnectionResetError):  # the origin broke off before the edge had sent the headers
            pass
    return answers


def markers_in(got) -> set[tuple[str, ...]]:
    body = zlib.decompressobj(wbits=31).decompress(got.body) if got.field("Content-Encoding") else got.body
    text = b" ".join([body, repr(got.fields).encode(), repr(got.trailers).encode()])
    return {tuple(part.decode() for part in found) for found in set(MARKER.findall(text))}


@pytest.mark.parametrize("seed", SEEDS)
def test_no_client_receives_another_users_marker(cache_edge, seed):
    routes = list(ROUTES) * (N_URLS // len(ROUTES))
    apps = {f"/{route}/{seed}-{n}": App(f"{seed} {n}", route) for n, route in enumerate(routes)}
    cache_edge.origin.answers.update(apps)
    cache_edge.shadow.answers.update(dict.fromkeys(apps, plain(marker("mirror", "body", "0"), Cache_Control="max-age=60")))
    with concurrent.futures.ThreadPoolExecutor(2 * len(CREDENTIALS)) as pool:
        visits = {(path, user): pool.submit(browse, cache_edge, seed, path, user)
                  for path in apps for user in CREDENTIALS}

    leaks, counts = [], collections.Counter()
    for (path, user), visit in visits.items():
        for got in visit.result():
            for found in markers_in(got):
                if found[0] == user:
                    counts["own"] += 1
                elif marker(*found) in apps[path].shared:
                    counts["shared"] += 1
                else:
                    leaks.append(f"{user} received {marker(*found)} from {path} ({got.cache}): {apps[path].policies}")
    assert not leaks, f"seed {seed}: {len(leaks)} leaks\n" + "\n".join(leaks[:10])
    # An edge that served nothing, or cached nothing, would also have no leaks.
    assert counts["own"] >= len(visits) and counts["shared"] and cache_edge.shadow.seen, counts
