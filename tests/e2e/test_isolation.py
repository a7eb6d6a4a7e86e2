# SPDX-License-Identifier: Apache-2.0
"""Users are kept apart: no client receives a byte that the origin would not have sent to it, unless the origin or the
operator has declared the response shared. MERIDIAN_SEED=N runs one seed of your choice.

In the first test, users request the same URLs at the same time. The origin marks each body, header, trailer and cookie
with the user, and draws its caching headers, delay and failures from the seed. The second draws routes and reloads."""
import collections
import concurrent.futures
import itertools
import os
import random
import re
import threading
import zlib

import pytest

from cache_origin import chunk, date, head
from cache_site import CacheEdge
from cluster import WWW
from origin import Origin, plain
from shield_site import ShieldedEdge
from wait import until

SEEDS = [int(os.environ["MERIDIAN_SEED"])] if "MERIDIAN_SEED" in os.environ else [1, 2, 3]
N_URLS, N_REQUESTS = 40, 4  # per seed; per user and URL
SLICE = 64 << 10

CREDENTIALS = {"alice": "Cookie", "bobby": "X-Api-Key", "carol": "Authorization", "david": "X-Tenant-Token"}
ROUTES = {
    "plain": {"cache": {"store": "main"}},
    "written": {"cache": {"store": "main", "stale_if_error": "1h", "heuristic_pct": 10, "heuristic_max": "1d"}},
    "stale": {"cache": {"store": "main", "stale_while_revalidate": "1m"}},
    "eager": {"cache": {"store": "main", "hit_for_pass": "0s"}},
    "strip": {"cache": {"store": "main", "set_cookie": "strip"}},
    "sliced": {"cache": {"store": "main", "slice": "64KiB", "hit_for_pass": "0s"}},
    "compressed": {"cache": {"store": "main"}, "compress": ["gzip"]},
    "hedged": {"cache": {"store": "main", "hit_for_pass": "0s"}, "proxy": {"pool": "hedged"}},
    "mirrored": {"cache": {"store": "main"}, "mirror": {"pool": "shadow"}},
    "uncached": {"proxy": {"pool": "hedged"}, "mirror": {"pool": "shadow"}},
}
PERSONAL = [
    {}, {"Expires": date(-100)}, {"Cache_Control": "max-age=0"}, {"Cache_Control": "no-cache"},
    {"Cache_Control": "must-revalidate"}, {"Cache_Control": "max-age=0, must-revalidate"},
    {"Cache_Control": "private, max-age=60"}, {"Cache_Control": "no-store"},
    {"Cache_Control": "no-cache, stale-if-error=60"}, {"Cache_Control": "max-age=60", "X_Accel_Expires": "0"},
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
        self.etag = rng.choice(['"{}"', 'W/"{}"', '"1"', '"1"', None])  # "1" is the version of each user's record
        if route == "sliced" and self.etag == '"1"':  # shared slices of two users would join to a false marker
            self.policies = [policy for policy in self.policies if policy in PERSONAL]
        self.dated = rng.random() < 0.3
        self.cookie_rate = rng.choice([0, 0, 0.5])
        self.size = 2 * SLICE + 4096 if route == "sliced" else 4096
        self.shared: set[str] = set()

    def headers(self, rng: random.Random, user: str, tag: str) -> dict[str, str]:
        policy = rng.choice(self.policies)
        fields = policy | {"X_User": marker(user, "header", tag), "Content_Type": "text/plain"}
        if rng.random() < 0.3:  # like a token that is renewed only when it is due
            del fields["X_User"]
        if self.etag:
            fields["ETag"] = self.etag.format(user)
        if self.dated:
            fields["Last_Modified"] = date(-100_000)
        if rng.random() < self.cookie_rate:
            fields["Set_Cookie"] = "id=" + marker(user, "cookie", tag)
        if (policy in SHAREABLE and ("Set_Cookie" not in fields or self.route == "strip")
                and (CREDENTIALS[user] != "Authorization" or "public" in policy["Cache_Control"])):
            self.shared |= {marker(user, "header", tag), marker(user, "body", "0")}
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
            peer.sock.sendall(head("304 Not Modified", **self.headers(rng, user, tag)))
            return
        data = self.response(rng, seen, user, self.headers(rng, user, tag))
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


# -- routes and reloads --------------------------------------------------------------------------------

GUARDS = {"staff": {"alice", "bobby"}, "admin": {"alice"}}
PAGES = {"fresh": {"Cache_Control": "max-age=600"}, "stale": {"Cache_Control": "max-age=600", "Age": "700"},
         "unmarked": {}, "private": {"Cache_Control": "private, max-age=600"}}
CHOICES = {
    "proxy": ["app", "other"], "guards": [[], [], ["staff"], ["admin"], ["staff", "admin"]],
    "rewrite": [{}, {}, {"query": {"set": {"view": "internal"}}}], "request_headers": [{}, {}, {"set": {"Host": "intranet"}}],
    "cache": [{}, {}, {"valid": {"200": "1h"}}, {"valid": {"200": "1h"}, "ignore": ["Cache-Control"]}]}
N_RELOADS = 14


class Routes:
    """A service with a route for /area/ that comes and goes, and a record of which route has fetched what."""

    def __init__(self, edge: CacheEdge, seed: int):
        self.edge, self.rng, self.fetches = edge, random.Random(seed), []
        self.service, self.has_area = "web", True
        self.root, self.area = ({key: self.rng.choice(values) for key, values in CHOICES.items()} for _ in range(2))
        self.root["guards"], self.area["guards"] = [], ["staff"]

    @property
    def current(self) -> dict:
        return (self.area if self.has_area else self.root) | {"service": self.service}

    def change(self) -> None:
        what = self.rng.choice([*CHOICES, "guards", "cache", "area", "area", "service"])
        if what == "area":
            self.has_area = not self.has_area
        elif what == "service":
            self.service = "web" if self.service != "web" else "public"
        else:
            route = self.area if self.has_area else self.root
            route[what] = self.rng.choice([value for value in CHOICES[what] if value != route[what]])

    def configure(self) -> None:
        routes = [{"path": path} | {key: value for key, value in route.items() if value} | {"cache": {"store": "main"} | route["cache"]}
                  for path, route in [("/pages/", self.root), ("/pages/area/", self.area)][:1 + self.has_area]]
        self.edge.program.config["services"] = [{"name": self.service, "hosts": [WWW], "routes": [{"proxy": "app"}, *routes]}]

    def answer(self, seen, peer) -> None:
        """Every page has the same validators, whoever requests it and whichever origin sends it."""
        fields = PAGES[seen.line.split()[1].partition("?")[0].rpartition("/")[2]] | {"ETag": '"1"'}
        self.fetches.append((seen.header("X-Name"), self.current))
        peer.sock.sendall(head("304 Not Modified", **fields) if seen.header("If-None-Match") else
                          plain(str(len(self.fetches) - 1), **fields))

    def objection(self, user: str, page: str, got) -> str | None:
        route = self.current
        if got.status != (200 if all(user in GUARDS[name] for name in route["guards"]) else 403):
            return f"status {got.status}"
        if got.status == 403:
            return None
        fetcher, then = self.fetches[int(got.body)]
        if any(then[key] != route[key] for key in ("service", "proxy", "rewrite", "request_headers")):
            return f"the response to another request: {then}"
        if not set(then["guards"]) <= set(route["guards"]):
            return f"a response from behind {then['guards']}"
        needs = {"unmarked": "valid", "private": "ignore"}.get(page)
        return f"the page of {fetcher}" if fetcher != user and needs and needs not in route["cache"] else None


@pytest.mark.parametrize("seed", SEEDS)
def test_no_reload_gives_a_response_to_clients_of_another_route(tmp_path, seed):
    edge = CacheEdge(tmp_path, stores=[{"name": "main", "disk": {"path": str(tmp_path / "disk"), "size": "64MiB"}}])
    other, routes, config = Origin("other"), Routes(edge, seed), edge.program.config
    other.answers = edge.origin.answers
    edge.origin.answers.update({f"/pages/area/{page}{query}": routes.answer for page in PAGES for query in ("", "?view=internal")})
    config["timeouts"]["drain_notice"] = "0s"
    config["pools"].append({"name": "other", "origins": [other.address]})
    config["guards"] = [{"name": name, "access": [
        *({"name": user, "action": "allow", "headers": [{"name": "X-Name", "value": user}]} for user in sorted(users)),
        {"name": "others", "action": "deny"}]} for name, users in GUARDS.items()]
    routes.configure()
    edge.program.write_config()
    leaks, results = [], collections.Counter()
    try:
        edge.start()
        for step in range(N_RELOADS):
            until(lambda: edge.metric("meridian_cache_disk_on") == 1, "the disk is in use")
            for user, page in itertools.product(routes.rng.sample(sorted(CREDENTIALS), len(CREDENTIALS)), PAGES):
                got = edge.ask_h1(f"/pages/area/{page}", fields={"X-Name": user, CREDENTIALS[user]: f"user={user}"})
                results[got.cache] += 1
                if objection := routes.objection(user, page, got):
                    leaks.append(f"step {step}, {routes.current}: for /{page}, {user} received {objection}")
            routes.change()
            routes.configure()
            if step % 5 == 4:
                assert edge.program.stop() == 0
                edge.program.write_config()
                edge.start()
            else:
                edge.reload()
    finally:
        edge.stop()
        other.stop()
    assert not leaks, f"seed {seed}: {len(leaks)} leaks\n" + "\n".join(leaks[:10])
    assert results["hit"] and results["revalidated"], results
