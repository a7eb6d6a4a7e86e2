# SPDX-License-Identifier: Apache-2.0
"""What is stored outlives the process: by a stop, by kill -9 in the middle of writing, by purges in between; and a disk
that cannot be used is done without."""
import concurrent.futures
import contextlib
import gzip
import hashlib
import random
import resource
import signal
import subprocess
import threading

import pytest

from cache_origin import Pieces, chunk, chunked, head, in_turn, ok, validated
from cache_site import CacheEdge, Site, read_chunks, read_head, request_bytes
from h2_wire import H2
from http3_bridge import tcp_only
from one_edge import HOST, OneEdge
from origin import plain
from program import run_tool
from test_cache_slices import File
from wait import until

KILLS = 50
SIZES = [0, 10, 1000, 5000, 70_000, 300_000, 1_500_000]


def body_of(path: str) -> bytes:
    """Each path has a body of its own, for ever: whoever gets another sees it."""
    n = int(path.rsplit("/", 1)[1])
    seed = hashlib.sha256(path.encode()).digest()
    return (seed * (SIZES[n % len(SIZES)] // len(seed) + 1))[:SIZES[n % len(SIZES)]]


class Answers(dict):
    def get(self, path, default=None):
        if not path.startswith("/c/"):
            return default
        fields = {"Cache-Control": "max-age=3600"}
        if path.startswith("/c/tag"):
            fields["Surrogate-Key"] = "tag"
        if path.startswith("/c/vary"):
            fields["Vary"] = "X-Kind"
        return plain(body_of(path), **fields)


class Stored(OneEdge):
    def __init__(self, folder, disk=None):
        routes = [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}},
                  {"path": {"prefix": "/c/"}, "proxy": {"pool": "app"}, "cache": {"store": "main"}},
                  {"path": {"prefix": "/c/key"}, "proxy": {"pool": "app"},
                   "cache": {"store": "main", "key": {"headers": ["X-Kind"]}}}]
        super().__init__(folder, routes)
        self.program.config["workers"] = 2
        self.program.config["stores"] = [
            {"name": "main", "memory": "16MiB", "disk": {"path": str(disk or folder / "disk"), "size": "256MiB"}}]
        self.socket = folder / "admin.sock"
        self.program.config["admin"]["socket"] = str(self.socket)
        self.program.write_config()
        self.origin.answers = Answers()

    def purge(self, *what: str) -> None:
        run_tool("meridianctl", "purge", *what, "--admin", f"unix:{self.socket}")

    def get(self, path: str, *fields: str, method: bytes = b"GET") -> tuple[int, dict[str, str], bytes]:
        with self.client() as peer:
            lines = "".join(f + "\r\n" for f in fields).encode()
            peer.sock.sendall(method + b" %s HTTP/1.1\r\n" % path.encode() + HOST + lines + b"\r\n")
            head = peer.until(b"\r\n\r\n").decode("latin-1").split("\r\n")
            got = {k.lower(): v for k, v in (line.split(": ", 1) for line in head[1:] if line)}
            return int(head[0].split()[1]), got, peer.exactly(int(got["content-length"]))

    def is_hit(self, path: str, *fields: str) -> bool:
        status, got, body = self.get(path, *fields)
        assert status == 200 and body == body_of(path), path
        return "; hit" in got["cache-status"]

    def disk_is_on(self):
        until(lambda: self.metric("meridian_cache_disk_on") == 1, "the disk is on")

    def written(self, n: int):
        until(lambda: self.metric("meridian_cache_disk_records") >= n, f"{n} records are on disk")

    def again(self):
        self.program.start()
        self.disk_is_on()


@pytest.fixture
def edge(transport, tmp_path):
    edge = Stored(tmp_path).over(transport)
    edge.start()
    edge.disk_is_on()
    yield edge
    edge.stop()


def test_a_store_that_is_removed_and_added_again_gets_its_disk_back(edge):
    def reload_with(name: str) -> None:
        edge.program.config["stores"][0]["name"] = name
        for route in edge.program.config["services"][0]["routes"][1:]:
            route["cache"]["store"] = name
        edge.program.write_config()
        n_opened = edge.program.log().count("disk.on")
        run_tool("meridianctl", "config", "apply", "--admin", f"unix:{edge.socket}")
        until(lambda: edge.program.log().count("disk.on") > n_opened, f"{name} has opened the disk")
        edge.disk_is_on()

    assert not edge.is_hit("/c/a/1")
    edge.written(1)
    reload_with("renamed")
    reload_with("main")
    assert edge.is_hit("/c/a/1")


def test_what_was_stored_is_found_after_a_stop_and_after_a_kill(edge):
    paths = [f"/c/a/{i}" for i in range(len(SIZES))]
    assert not any(edge.is_hit(path) for path in paths)
    edge.written(len(paths))
    edge.program.kill()
    edge.again()
    assert all(edge.is_hit(path) for path in paths)
    edge.program.stop()
    edge.again()
    n = len(edge.origin.requests("/c/a/1"))
    assert all(edge.is_hit(path) for path in paths)
    assert len(edge.origin.requests("/c/a/1")) == n == 1


def test_variants_are_found_after_a_kill(edge):
    for kind in ("a", "b"):
        assert not edge.is_hit("/c/vary/1", f"X-Kind: {kind}")
    edge.written(3)  # both, and the names that they vary by
    edge.program.kill()
    edge.again()
    assert edge.is_hit("/c/vary/1", "X-Kind: a") and edge.is_hit("/c/vary/1", "X-Kind: b")
    assert not edge.is_hit("/c/vary/1", "X-Kind: c")


@pytest.mark.parametrize("purge", [["--tag", "tag"], ["--all"], ["--prefix", "//www.meridian.example/c/tag"]])
def test_a_purge_holds_after_a_kill(edge, purge):
    assert not edge.is_hit("/c/tag/1")
    edge.written(1)
    edge.purge(*purge)
    edge.program.kill()
    edge.again()
    assert not edge.is_hit("/c/tag/1")


def test_a_purge_with_a_number_is_done_once_in_all_lives(edge):
    def purge(number: int, status: int = 0) -> str:
        return run_tool("meridianctl", "purge", "--tag", "tag", "--source", "cms", "--number", number,
                        "--admin", f"unix:{edge.socket}", status=status)

    assert "purged" in purge(1)
    edge.get("/c/tag/1")
    edge.written(1)
    edge.program.kill()
    edge.again()
    assert "already applied" in purge(1)
    assert "number 2 of cms is missing" in purge(3, status=1)
    assert edge.is_hit("/c/tag/1")
    assert "purged" in purge(2)
    assert not edge.is_hit("/c/tag/1")


@pytest.mark.parametrize("path", ["/c/a/1", "/c/vary/1", "/c/key/1"])
def test_what_a_change_made_untrue_stays_so_after_a_restart(edge, path):
    kinds = [f"X-Kind: {kind}" for kind in ("a", "b")]
    for kind in kinds:
        edge.get(path, kind)
    n = {"/c/a/1": 1, "/c/vary/1": 3, "/c/key/1": 2}[path]
    edge.written(n)
    edge.get(path, "X-Kind: c", "Content-Length: 0", method=b"POST")
    edge.program.stop()
    edge.again()
    assert not edge.is_hit(path, kinds[0]) and (path == "/c/a/1" or not edge.is_hit(path, kinds[1]))


def test_a_folder_that_cannot_be_used_is_done_without(tmp_path):
    (tmp_path / "file").write_text("no folder")
    edge = Stored(tmp_path, tmp_path / "file" / "disk")
    edge.start()
    try:
        assert not edge.is_hit("/c/a/1") and edge.is_hit("/c/a/1")
        assert "cache.disk" in edge.program.log()
    finally:
        edge.stop()


def test_a_purge_holds_after_a_start_with_a_read_only_directory(tmp_path):
    edge, disk = Stored(tmp_path), tmp_path / "disk"
    edge.start().disk_is_on()
    try:
        edge.get("/c/a/1")
        edge.written(1)
        edge.program.stop()
        subprocess.run(["mount", "--bind", "-o", "ro", disk, disk], check=True)
        try:
            edge.program.start()
            assert "restart" in run_tool("meridianctl", "purge", "--all", "--admin", f"unix:{edge.socket}", status=1)
        finally:
            subprocess.run(["umount", "-l", disk], check=True)
        until(lambda: (disk / "purges").stat().st_size == 0, "the edge has emptied its purge log")
        edge.purge("--all")
        edge.program.kill()
        edge.again()
        assert not edge.is_hit("/c/a/1")
    finally:
        edge.stop()


@tcp_only
def test_nothing_wrong_is_served_after_fifty_kills(edge):
    rng = random.Random(4)
    for _ in range(KILLS):
        ends, answers = threading.Event(), []

        def ask(seed):
            mine = random.Random(seed)
            while not ends.is_set():
                try:
                    answers.append(edge.get(f"/c/k/{mine.randrange(400)}")[0])
                except (OSError, EOFError):
                    return  # killed

        threads = [threading.Thread(target=ask, args=(rng.random(),)) for _ in range(3)]
        for thread in threads:
            thread.start()
        n_answers = rng.randrange(5, 30)
        until(lambda: len(answers) >= n_answers, "the edge has answered", pause_s=0.005)
        edge.program.signal(signal.SIGKILL)
        edge.program.kill()
        ends.set()
        for thread in threads:
            thread.join()
        edge.again()
    hits = sum(edge.is_hit(f"/c/k/{i}") for i in range(400))
    assert hits > 100, "most of what was written is still there"


# -- objects that are larger than memory ----------------------------------------------------------------

MIB = 1 << 20
LARGE = random.Random(1).randbytes(3 * MIB + 17)
HUGE = LARGE * 4  # more than socket buffers hold for a client that does not read


class LargeEdge(CacheEdge):
    def __init__(self, folder):
        self.disk = folder / "disk"
        super().__init__(folder, 2, [{"name": "main", "memory": "2MiB",
                                      "disk": {"path": str(self.disk), "size": "160MiB"}}])

    def start(self):
        super().start()
        until(lambda: self.metric("meridian_cache_disk_on") == 1, "the disk is on")
        return self

    def restart(self):
        assert self.program.stop() == 0, self.program.log()[-4000:]
        self.start()

    @contextlib.contextmanager
    def writes(self, n_records: int = 1):
        before = self.metric("meridian_cache_disk_puts_total")
        yield
        until(lambda: self.metric("meridian_cache_disk_puts_total") >= before + n_records, "the records are written")


@pytest.fixture(scope="module")
def large_edge(tmp_path_factory):
    edge = LargeEdge(tmp_path_factory.mktemp("large"))
    try:
        yield edge.start()
        assert edge.program.stop() == 0, edge.program.log()[-4000:]
    finally:
        edge.stop()


@pytest.fixture
def site(large_edge, request):
    return Site(large_edge, getattr(request, "param", "h1"), request.node.originalname)


def store(site, answer, route: str = "plain", more: str = "") -> str:
    path = site.says(answer, route, more)
    with site.edge.writes():
        assert site.get(path).cache == "miss"
    return path


@contextlib.contextmanager
def stalled(site, path: str):
    with site.client() as peer:
        peer.sock.sendall(request_bytes(path))
        yield peer, read_head(peer)


@pytest.mark.parametrize("site", ["h1", "h2", "h3"], indirect=True)
def test_an_object_larger_than_memory_is_a_hit(site):
    for n, answer in enumerate([ok(LARGE, ETag='"1"'), chunked(LARGE[:MIB], LARGE[MIB:], ETag='"1"')]):
        path = store(site, answer, more=f"/{n}")
        got = site.get(path)
        assert got.cache == "hit" and got.body == LARGE
        assert site.get(path, Range="bytes=2000000-2300000").body == LARGE[2000000:2300001]
        parts = site.get(path, Range="bytes=-100,5-200").body
        assert 0 < parts.index(LARGE[-100:]) < parts.index(LARGE[5:201])
        assert site.get(path, If_None_Match='"1"').status == 304
        assert site.asked(path) == 1


def test_head_and_concurrent_requests_are_hits_after_a_restart(site):
    bodies = [LARGE[n:n + size] for n in range(6) for size in (1000, 200_000, 2 * MIB)]
    paths = [site.says(ok(body), more=f"/{n}") for n, body in enumerate(bodies)]
    assert all(site.get(path).cache == "miss" for path in paths)
    until(lambda: site.edge.metric("meridian_edge_cache_flights") == 0, "the fills have ended")
    site.edge.restart()  # writes what is still queued
    for path, body in zip(paths[:3], bodies):
        got = site.get(path, "HEAD")
        assert (got.cache, got.field("Content-Length")) == ("hit", str(len(body)))
    assert site.edge.metric("meridian_cache_disk_get_bytes_total") < 2000
    with concurrent.futures.ThreadPoolExecutor(2 * len(paths)) as pool:
        for got, body in zip(pool.map(site.get, paths * 2), bodies * 2):
            assert got.cache == "hit" and got.body == body
    assert site.edge.metric("meridian_cache_disk_drops_total") == 0


def test_a_large_object_is_revalidated_and_compressed(site):
    text = b"a line of text\n" * 200_000
    answer = validated(text, {"Cache_Control": "max-age=60"}, ETag='"1"', Age="100", Content_Type="text/plain")
    path = store(site, answer, "compress")
    for status in ("revalidated", "hit"):
        got = site.get(path, Accept_Encoding="gzip")
        assert got.cache == status and gzip.decompress(got.body) == text


def test_a_stalled_client_does_not_hold_up_a_fill(site):
    answer = Pieces(head(Transfer_Encoding="chunked", Cache_Control="max-age=60"), chunk(HUGE) + b"0\r\n\r\n")
    path = site.says(answer)
    answer.let(1)
    with stalled(site, path) as (peer, slow):
        with site.edge.writes():
            answer.let()
            assert site.get(path).body == HUGE
        read_chunks(peer, slow)
    assert slow.body == HUGE and site.asked(path) == 1


def test_a_download_survives_invalidation_and_eviction(site):
    path = store(site, in_turn(ok(HUGE), ok("changed")))
    segment = max(site.edge.disk.glob("*.seg"))
    with stalled(site, path) as (peer, slow):
        site.get(path, "POST", b"")
        assert site.get(path).body == b"changed"
        filler = ok(HUGE * 6)  # also more than the default `max_object` of a store without a disk
        for n in range(2):
            with site.edge.writes(), stalled(site, site.says(filler, more=f"/{n}")):
                pass
        assert not segment.exists()
        assert slow.cache == "hit" and peer.exactly(len(HUGE)) == HUGE


@pytest.mark.parametrize("offset", [100, 2 * MIB])
def test_a_damaged_body_is_never_complete(site, offset):
    body = random.Random(offset).randbytes(3 * MIB)
    path = store(site, ok(body))
    with max(site.edge.disk.glob("*.seg")).open("r+b") as segment:
        segment.seek(segment.read().index(body[offset:offset + 32]))
        segment.write(b"damage")
    got = site.get(path)
    assert body.startswith(got.body) and got.whole == (offset == 100)
    assert site.get(path).body == body and site.asked(path) == 2


def test_without_a_temporary_file_only_a_stalled_client_is_disconnected(site):
    site.edge.restart()  # a queued write that met the limit would turn the disk off
    answer = Pieces(head(Content_Length=str(len(HUGE)), Cache_Control="max-age=60"), HUGE)
    path = site.says(answer)
    answer.let(1)
    resource.prlimit(site.edge.program.pid, resource.RLIMIT_FSIZE, (MIB, resource.RLIM_INFINITY))
    try:
        with stalled(site, path) as (slow, _), stalled(site, path) as (fast, _):
            answer.let()
            assert fast.exactly(len(HUGE)) == HUGE
            with pytest.raises((EOFError, ConnectionResetError)):
                slow.exactly(len(HUGE))
    finally:
        resource.prlimit(site.edge.program.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
    assert "cache.spool" in site.edge.program.log()


def test_downloads_that_pin_the_disk_do_not_empty_it(site):
    big = ok(HUGE * 5)  # three of them exceed the disk
    pinned = [store(site, big, more=f"/{n}") for n in range(2)]
    small = store(site, ok(LARGE), more="/small")
    site.edge.restart()
    with stalled(site, pinned[0]) as (_, first), stalled(site, pinned[1]) as (_, second):
        assert first.cache == second.cache == "hit"
        assert site.get(site.says(big, more="/third")).whole
        until(lambda: site.edge.metric("meridian_cache_disk_puts_refused_total") > 0, "the write is skipped")
        assert site.get(small).cache == "hit"


@pytest.fixture
def tight_site(tmp_path):
    """Its buffers allow 12 streams from disk."""
    edge = LargeEdge(tmp_path)
    edge.program.config |= {"workers": 1, "limits": {"buffers": "4MiB"}}
    edge.program.write_config()
    try:
        yield Site(edge.start(), "h2", "tight")
    finally:
        edge.stop()


def test_streams_from_disk_stay_within_the_buffer_limit(tight_site):
    path = store(tight_site, ok(LARGE))
    with H2(tight_site.edge.at, window=0) as h2:
        streams = [h2.streams[h2.ask(path)] for _ in range(16)]
        h2.until(lambda: all(stream.heads for stream in streams))
    assert sorted({stream.head["cache-status"] for stream in streams}) == ["meridian; fwd=miss", "meridian; hit"]
    until(lambda: tight_site.get(path).cache == "hit", "the memory is free again")


def test_large_misses_stay_within_the_buffer_limit(tight_site):
    def ask_until_one_is_not_stored(h2) -> str:
        for n in range(40):
            path = tight_site.says(ok(LARGE), "longpass", f"/{n}")
            stream = h2.streams[h2.ask(path)]
            h2.until(lambda stream=stream: stream.heads)
            if "stored" not in stream.head["cache-status"]:
                return path
        raise AssertionError("all responses were stored")

    with H2(tight_site.edge.at, window=0) as h2:
        path = ask_until_one_is_not_stored(h2)
    assert tight_site.asked(path) == 1
    until(lambda: tight_site.get(path).cache == "hit", "the response is stored once the memory is free")


CHUNKED_HEAD = head(Transfer_Encoding="chunked", Cache_Control="max-age=60")


def test_chunked_misses_beyond_the_buffer_limit_are_relayed(tight_site):
    may_end = threading.Event()

    def head_first(seen, peer):
        peer.sock.sendall(CHUNKED_HEAD)
        may_end.wait(60)
        peer.sock.sendall(chunk(LARGE) + chunk(b""))

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(20) as pool:
        clients = [stack.enter_context(stalled(tight_site, tight_site.says(head_first, more=f"/{n}"))) for n in range(20)]
        may_end.set()
        list(pool.map(lambda client: read_chunks(*client), clients))
    assert all(got.body == LARGE for _, got in clients)
    assert 0 < sum(got.cache == "miss" for _, got in clients) <= 13


def test_beyond_the_buffer_limit_a_waiter_is_disconnected_only_if_it_falls_behind(tight_site):
    """The first body becomes large, but is too short to be written to its file before it ends."""
    answer = Pieces(CHUNKED_HEAD, chunk(LARGE[:150_000]), chunk(b""))
    path = tight_site.says(answer)
    answer.let(1)
    with H2(tight_site.edge.at) as h2:
        streams = [h2.streams[h2.ask(path)] for _ in range(20)]
        h2.until(lambda: all(stream.heads for stream in streams))
        answer.let(1)
        h2.until(lambda: all(stream.body == LARGE[:150_000] for stream in streams))
        answer.let()

    answer = Pieces(CHUNKED_HEAD, chunk(HUGE) + chunk(b""))
    path = tight_site.says(answer, more="/behind")
    answer.let(1)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(stalled(tight_site, path)) for _ in range(20)]
        answer.let()
        read_chunks(*clients[0])
        assert clients[0][1].body == HUGE
        assert tight_site.get(tight_site.says(ok(), more="/small")).status == 200
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            for client in clients[1:]:
                pool.submit(read_chunks, *client)
    assert any(got.body != HUGE for _, got in clients)


def test_sliced_misses_beyond_the_buffer_limit_are_complete(tight_site):
    file = File(LARGE)
    paths = [tight_site.says(file, "bigslices", f"/{n}") for n in range(30)]
    with concurrent.futures.ThreadPoolExecutor(len(paths)) as pool:
        assert not [(got.status, len(got.body)) for got in pool.map(tight_site.get, paths) if got.body != LARGE]


def test_stale_responses_from_disk_stay_within_the_buffer_limit(tight_site):
    failure = plain("down", "503 Service Unavailable")
    first = Pieces(failure)
    path = store(tight_site, in_turn(ok(LARGE, ETag='"1"', Cache_Control="max-age=60", Age="100"), first, failure))
    with H2(tight_site.edge.at, window=0) as h2:
        streams = [h2.streams[h2.ask(path)] for _ in range(20)]
        last = h2.streams[h2.ask(tight_site.says(ok(), more="/small"))]
        h2.until(lambda: last.heads)  # so the others are waiting
        first.let()
        h2.until(lambda: all(stream.heads for stream in streams))
    assert {stream.head[":status"] for stream in streams} == {"200", "503"}
