# SPDX-License-Identifier: Apache-2.0
"""Responses fetched and stored in slices: what clients get is what a whole would give, and what the origin is
asked for is no more than needed."""
import email.utils
import hashlib
import http.client
import random
import re
import signal
import socket
import threading

import pytest

from cluster import WWW
from one_edge import OneEdge
from origin import Peer, Seen
from wait import until

MIB = 1 << 20
SLICE = MIB
BIG = random.Random(20).randbytes(20 * MIB)
NEW = random.Random(21).randbytes(20 * MIB)
DATE = "Mon, 23 Nov 2020 10:00:00 GMT"


def pieces(data: bytes, first: int, end: int):
    """What is no data is zeros."""
    while first < end:
        n = min(end - first, MIB)
        yield data[first:first + n] if data else bytes(n)
        first += n


def unchanged(seen: Seen, etag: str | None, modified: str | None) -> bool:
    tags = seen.header("If-None-Match")
    if tags is not None:
        return tags == etag
    return modified is not None and seen.header("If-Modified-Since") == modified


class File:
    """A file as an origin with ranges serves it: conditions first, then one range."""

    def __init__(self, data: bytes = b"", etag: str | None = '"v1"', length: int | None = None, ranges: bool = True,
                 control: str = "max-age=3600", modified: str | None = DATE, **fields: str):
        self.version = (data, etag, modified)  # one value: requests are under way when it changes
        self.ranges, self.control = ranges, control
        self.length = len(data) if length is None else length
        self.fields = fields
        self.asked: list[str | None] = []  # the ranges
        self.statuses: list[int] = []
        self.hold = threading.Event()  # bodies wait for it
        self.hold.set()
        self.cut: int | None = None  # a body breaks off there
        self.sent = 0
        self.status: tuple[int, str] | None = None

    @property
    def data(self) -> bytes:
        return self.version[0]

    def __call__(self, seen: Seen, peer: Peer) -> None:
        data, etag, modified = self.version
        asked = seen.header("Range") if self.ranges else None
        self.asked.append(seen.header("Range"))
        found = re.fullmatch(r"bytes=(\d+)-(\d*)", asked or "")
        first, end, status, extra = 0, self.length, "200 OK", ""
        if self.status:
            status, end = f"{self.status[0]} Error", len(self.status[1])
        elif unchanged(seen, etag, modified):
            status, end = "304 Not Modified", 0
        elif found and int(found[1]) >= self.length:
            status, end, extra = "416 Range Not Satisfiable", 0, f"Content-Range: bytes */{self.length}\r\n"
        elif found:
            first, end = int(found[1]), min(int(found[2] or self.length) + 1, self.length)
            status, extra = "206 Partial Content", f"Content-Range: bytes {first}-{end - 1}/{self.length}\r\n"
        self.statuses.append(int(status[:3]))
        fields = {"Cache-Control": self.control, "Content-Type": "video/mp4", **self.fields}
        fields.update({"ETag": etag} if etag else {})
        fields.update({"Last-Modified": modified} if modified else {})
        if not status.startswith("304"):
            fields["Content-Length"] = str(end - first)
        fields["Date"] = email.utils.formatdate(usegmt=True)
        head = f"HTTP/1.1 {status}\r\n{extra}" + "".join(f"{k}: {v}\r\n" for k, v in fields.items()) + "\r\n"
        peer.sock.sendall(head.encode())
        if seen.line.startswith("HEAD"):
            return
        if self.status:
            peer.sock.sendall(self.status[1].encode())
            return
        self.hold.wait(20)
        for piece in pieces(data, first, end):
            if self.cut is not None:
                peer.sock.sendall(piece[:self.cut])
                raise EOFError
            peer.sock.sendall(piece)
            self.sent += len(piece)

    def slices(self) -> list[int]:
        """Which were asked for."""
        return [int(re.fullmatch(r"bytes=(\d+)-\d+", asked)[1]) // SLICE for asked in self.asked if asked]


def make(folder, memory: str = "256MiB", transport: str = "tcp", **cache) -> OneEdge:
    edge = OneEdge(folder)
    config = edge.program.config
    config["workers"] = 2
    config["access_log"]["template"] = "$target $status $response_body_bytes $reason $cache_status"
    config["stores"] = [{"name": "main", "memory": memory, **cache.pop("store", {})}]
    config["services"][0]["routes"] = [
        {"path": {"prefix": "/"}, "proxy": {"pool": "app"}},
        {"path": {"prefix": "/f/"}, "proxy": {"pool": "app"},
         "cache": {"store": "main", "slice": "1MiB", "max_object": "4GiB", "stale_if_error": "0s", **cache}}]
    edge.program.write_config()
    return edge.over(transport).start()


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    edge = make(tmp_path_factory.mktemp("slices"), transport=transport)
    yield edge
    edge.stop()


_names = iter(range(1_000_000))


def put(edge: OneEdge, file: File) -> str:
    path = f"/f/{next(_names)}"
    edge.origin.answers[path] = file
    return path


class Answer:
    def __init__(self, response: http.client.HTTPResponse):
        self.status, self.headers = response.status, response.headers
        self.body = response.read()

    def __getitem__(self, name: str) -> str | None:
        return self.headers[name]


def get(edge: OneEdge, path: str, method: str = "GET", **fields: str) -> Answer:
    host, port = edge.at.rsplit(":", 1)
    conn = http.client.HTTPConnection(host, int(port), timeout=60)
    try:
        conn.request(method, path, headers={"Host": WWW, **{k.replace("_", "-"): v for k, v in fields.items()}})
        return Answer(conn.getresponse())
    finally:
        conn.close()


def outcome(answer: Answer) -> str:
    return answer["Cache-Status"] or ""


def test_a_whole_file_is_fetched_slice_by_slice_and_only_once(edge):
    file = File(BIG, Content_Digest="sha-256=:of the part:")
    path = put(edge, file)
    first, second = get(edge, path), get(edge, path)
    for answer in first, second:
        assert (answer.status, answer["Content-Length"]) == (200, str(len(BIG)))
        assert answer["Content-Range"] is None and answer["ETag"] == '"v1"'
        assert hashlib.sha256(answer.body).digest() == hashlib.sha256(BIG).digest()
    assert file.slices() == list(range(20)) and len(file.asked) == 20
    assert "hit" in outcome(second) and "miss" in outcome(first)


@pytest.mark.parametrize("value,first,end", [
    ("bytes=0-0", 0, 1), ("bytes=5-9", 5, 10), (f"bytes={SLICE - 1}-{SLICE}", SLICE - 1, SLICE + 1),
    (f"bytes={3 * SLICE}-{5 * SLICE - 1}", 3 * SLICE, 5 * SLICE), (f"bytes={20 * MIB - 5}-", 20 * MIB - 5, 20 * MIB),
    ("bytes=-7", 20 * MIB - 7, 20 * MIB), (f"bytes={7 * MIB + 11}-{99 * MIB}", 7 * MIB + 11, 20 * MIB)])
def test_a_range_gets_what_a_whole_would_give_and_asks_for_what_it_needs(edge, value, first, end):
    file = File(BIG)
    path = put(edge, file)
    for _ in range(2):
        answer = get(edge, path, Range=value)
        assert answer.status == 206 and answer.body == BIG[first:end]
        assert answer["Content-Range"] == f"bytes {first}-{end - 1}/{len(BIG)}"
        assert answer["Content-Length"] == str(end - first)
    wanted = set(range(first // SLICE, (end - 1) // SLICE + 1))
    assert set(file.slices()) == wanted | ({0} if value.startswith("bytes=-") else set())
    assert len(file.asked) == len(set(file.asked))


def test_several_ranges_are_multipart(edge):
    file = File(BIG)
    path = put(edge, file)
    spans = [(9 * MIB, 9 * MIB + 99), (3 * MIB - 10, 3 * MIB + 9), (15 * MIB, 15 * MIB)]
    answer = get(edge, path, Range="bytes=" + ", ".join(f"{a}-{b}" for a, b in spans))
    assert answer.status == 206 and answer["Content-Length"] == str(len(answer.body))
    mark = answer["Content-Type"].split("boundary=")[1].strip('"').encode()
    parts = answer.body.split(b"--" + mark)
    assert parts[0].strip() == b"" and parts[-1].strip() == b"--" and len(parts) == 5
    for (a, b), part in zip(spans, parts[1:]):
        head, body = part.split(b"\r\n\r\n", 1)
        assert f"bytes {a}-{b}/{len(BIG)}".encode() in head and b"video/mp4" in head
        assert body == BIG[a:b + 1] + b"\r\n"
    assert sorted(set(file.slices())) == [2, 3, 9, 15]


def test_conditions_and_if_range_are_answered_from_a_slice(edge):
    file = File(BIG)
    path = put(edge, file)
    until(lambda: "hit" in outcome(get(edge, path, Range="bytes=0-9")), "the slice is stored")
    n = len(file.asked)
    assert get(edge, path, If_None_Match='"v1"').status == 304
    assert get(edge, path, If_Modified_Since=DATE).status == 304
    assert get(edge, path, Range="bytes=1-2", If_Range='"v1"').body == BIG[1:3]
    assert get(edge, path, Range="bytes=1-2", If_Range=DATE).status == 206
    head = get(edge, path, "HEAD")
    assert (head.status, head["Content-Length"], head.body) == (200, str(len(BIG)), b"")
    assert len(file.asked) == n
    whole = get(edge, path, Range="bytes=1-2", If_Range='"other"')
    assert whole.status == 200 and whole.body == BIG
    past = get(edge, path, Range=f"bytes={len(BIG)}-")
    assert (past.status, past["Content-Range"]) == (416, f"bytes */{len(BIG)}")


def test_a_range_behind_the_end_costs_the_origin_a_416_and_then_none(edge):
    file = File(BIG)
    path = put(edge, file)
    for _ in range(4):
        answer = get(edge, path, Range=f"bytes={30 * MIB}-")
        assert (answer.status, answer["Content-Range"]) == (416, f"bytes */{len(BIG)}")
    assert len(file.asked) <= 3  # the slice, the client's own, the first slice
    assert get(edge, path, Range="bytes=0-4").body == BIG[:5]


def test_a_range_far_ahead_in_a_sparse_file_costs_the_slices_it_needs(edge):
    file = File(length=2 << 30)
    path = put(edge, file)
    at = (2 << 30) - 3 * MIB // 2
    answer = get(edge, path, Range=f"bytes={at}-{at + MIB - 1}")
    assert answer.status == 206 and answer.body == bytes(MIB)
    assert answer["Content-Range"] == f"bytes {at}-{at + MIB - 1}/{2 << 30}"
    until(lambda: file.sent == 2 * MIB, "the origin has sent both")
    assert sorted(file.slices()) == [2046, 2047]


def test_two_clients_at_once_are_one_request_a_slice(edge):
    file = File(BIG)
    file.hold.clear()
    path = put(edge, file)
    got: list[Answer] = []
    clients = [threading.Thread(target=lambda: got.append(get(edge, path))) for _ in range(6)]
    for client in clients:
        client.start()
    until(lambda: file.asked, "the origin is asked")
    file.hold.set()
    for client in clients:
        client.join(60)
    assert [answer.body == BIG for answer in got] == [True] * 6
    assert sorted(file.slices()) == list(range(20))


def test_an_empty_file_and_a_short_one_work(edge):
    empty, short = put(edge, File(b"")), put(edge, File(b"hello"))
    for _ in range(3):
        answer = get(edge, empty)
        assert (answer.status, answer.body, answer["Content-Length"]) == (200, b"", "0")
        answer = get(edge, short)
        assert (answer.status, answer.body) == (200, b"hello")
        assert get(edge, short, Range="bytes=1-3").body == b"ell"
    assert len(edge.origin.answers[short].asked) == 1
    assert len(edge.origin.answers[empty].asked) <= 3
    assert "hit" in outcome(get(edge, empty))


def test_an_origin_without_ranges_is_asked_once_for_the_whole(edge):
    file = File(BIG, ranges=False)
    path = put(edge, file)
    got: list[Answer] = []
    clients = [threading.Thread(target=lambda: got.append(get(edge, path))) for _ in range(6)]
    for client in clients:
        client.start()
    for client in clients:
        client.join(60)
    assert [answer.body == BIG for answer in got] == [True] * 6
    assert get(edge, path, Range="bytes=7000000-7000009").body == BIG[7000000:7000010]
    assert len(file.asked) <= 2  # who comes while the first one learns it may ask, too


@pytest.mark.parametrize("status", [404, 403, 500, 503])
def test_an_error_passes_as_it_comes(edge, status):
    file = File(BIG)
    file.status = (status, "no such thing")
    path = put(edge, file)
    for value in "bytes=0-9", f"bytes={5 * MIB}-":
        answer = get(edge, path, Range=value)
        assert (answer.status, answer.body) == (status, b"no such thing")
        assert answer["Content-Range"] is None


def test_a_file_that_nothing_names_is_not_put_together(edge):
    file = File(BIG, etag=None, modified=None)
    path = put(edge, file)
    assert get(edge, path).body == BIG
    assert get(edge, path).body == BIG
    assert get(edge, path, Range="bytes=3-5").body == BIG[3:6]
    assert file.statuses.count(206) <= 1


def test_what_must_not_be_stored_is_asked_for_as_the_client_did(edge):
    file = File(BIG, control="private")
    path = put(edge, file)
    for _ in range(3):
        answer = get(edge, path, Range="bytes=10-19")
        assert answer.status == 206 and answer.body == BIG[10:20]
    assert file.asked.count("bytes=10-19") == 3 and len(file.asked) == 4


def test_max_object_counts_the_whole(edge):
    file = File(length=5 << 30)
    path = put(edge, file)
    for _ in range(2):
        assert get(edge, path, Range="bytes=10-19").body == bytes(10)
    assert file.asked.count("bytes=10-19") == 2


def test_a_purge_of_the_url_means_all_slices(edge):
    file = File(BIG)
    path = put(edge, file)
    get(edge, path)
    assert len(file.asked) == 20
    purge(edge, path)
    get(edge, path)
    assert len(file.asked) == 40


def purge(edge: OneEdge, path: str) -> None:
    with socket.socket(socket.AF_UNIX) as sock:
        sock.settimeout(20)
        sock.connect(edge.program.config["admin"]["socket"])
        sock.sendall(f"POST /purge?url={edge.scheme}://{WWW}{path} HTTP/1.1\r\nHost: admin\r\nContent-Length: 0\r\n"
                     "Connection: close\r\n\r\n".encode())
        assert b" 200 " in sock.recv(65536)


def test_a_post_makes_the_slices_untrue(edge):
    file = File(BIG)
    path = put(edge, file)
    get(edge, path, Range="bytes=0-9")
    file.version = (NEW, '"v2"', DATE)
    host, port = edge.at.rsplit(":", 1)
    conn = http.client.HTTPConnection(host, int(port), timeout=60)
    file.status = (201, "done")
    conn.request("POST", path, body=b"x", headers={"Host": WWW})
    assert conn.getresponse().status == 201
    conn.close()
    file.status = None
    assert get(edge, path, Range="bytes=0-9").body == NEW[:10]


def test_stale_slices_are_asked_about_one_by_one(edge):
    file = File(BIG, control="public, max-age=0")
    path = put(edge, file)
    get(edge, path, Range=f"bytes=0-{3 * MIB - 1}")
    assert file.statuses == [206] * 3
    answer = get(edge, path, Range=f"bytes=0-{3 * MIB - 1}")
    assert answer.body == BIG[:3 * MIB]
    assert file.statuses == [206] * 3 + [304] * 3


def test_a_change_between_two_requests_drops_what_was_stored(edge):
    file = File(BIG)
    path = put(edge, file)
    get(edge, path, Range=f"bytes=0-{3 * MIB - 1}")
    file.version = (NEW, '"v2"', DATE)
    assert get(edge, path, Range=f"bytes={8 * MIB}-{8 * MIB + 9}").body == NEW[8 * MIB:8 * MIB + 10]
    answer = get(edge, path, Range="bytes=0-9")  # its slice would still be fresh
    assert answer.body == NEW[:10] and answer["ETag"] == '"v2"'
    whole = get(edge, path)
    assert whole.body == NEW


def test_a_change_by_date_and_length_is_seen_too(edge):
    file = File(BIG, etag='W/"w"')
    path = put(edge, file)
    get(edge, path, Range=f"bytes=0-{3 * MIB - 1}")
    file.version = (NEW, 'W/"w"', "Tue, 24 Nov 2020 10:00:00 GMT")
    get(edge, path, Range=f"bytes={8 * MIB}-{8 * MIB + 9}")
    assert get(edge, path).body == NEW


def read_until_end(edge: OneEdge, path: str, at: int, then) -> tuple[bytes, bool]:
    """What comes; `then` is called when `at` bytes have. True: all that was said."""
    with edge.client(60) as peer:
        peer.sock.sendall(f"GET {path} HTTP/1.1\r\nHost: {WWW}\r\n\r\n".encode())
        head = peer.until(b"\r\n\r\n")
        length = int(re.search(rb"(?i)content-length: (\d+)", head)[1])
        body = peer.exactly(at)
        then()
        try:
            body += peer.exactly(length - at)
        except (EOFError, ConnectionResetError):
            return body + peer.left, False
        return body, True


def test_a_change_in_the_middle_breaks_off_and_mixes_nothing(edge):
    file = File(BIG * 4)  # so much that not all of it is asked for before the change
    path = put(edge, file)

    def change():
        file.version = (NEW * 4, '"v2"', DATE)

    body, whole = read_until_end(edge, path, 3 * MIB, change)
    assert not whole and len(body) < len(file.data)
    assert body == (BIG * 4)[:len(body)]
    assert "origin-changed" in edge.log_line(path + " ")
    assert get(edge, path).body == NEW * 4


def test_an_origin_that_dies_in_the_middle_breaks_off_and_what_came_serves(edge):
    file = File(BIG * 4)
    path = put(edge, file)

    def die():
        edge.origin.stop()

    body, whole = read_until_end(edge, path, 3 * MIB, die)
    assert not whole and body == file.data[:len(body)] and len(body) >= 3 * MIB
    answer = get(edge, path, Range=f"bytes=0-{2 * MIB - 1}")  # the origin is still away
    assert answer.status == 206 and answer.body == BIG[:2 * MIB]
    edge.origin.start()
    until(lambda: get(edge, "/").status == 200, "the origin is back")
    assert get(edge, path).body == file.data


def test_a_slice_that_breaks_off_is_asked_for_once_more(edge):
    file = File(BIG)
    path = put(edge, file)
    get(edge, path, Range="bytes=0-9")
    file.cut = 300_000

    def heal(seen: Seen, peer: Peer) -> None:
        if seen.header("Range") == f"bytes={SLICE}-{2 * SLICE - 1}" and file.cut:
            try:
                file(seen, peer)
            finally:
                file.cut = None
        file(seen, peer)

    edge.origin.answers[path] = heal
    assert get(edge, path).body == BIG


def test_a_small_store_streams_what_it_cannot_keep(tmp_path):
    edge = make(tmp_path, memory="3MiB")
    try:
        file = File(BIG)
        path = put(edge, file)
        got: list[Answer] = []
        clients = [threading.Thread(target=lambda: got.append(get(edge, path))) for _ in range(6)]
        for client in clients:
            client.start()
        for client in clients:
            client.join(60)
        assert [answer.body == BIG for answer in got] == [True] * 6
    finally:
        edge.stop()


def test_slices_come_back_from_disk_after_a_restart(tmp_path):
    edge = make(tmp_path, store={"disk": {"path": str(tmp_path / "disk"), "size": "256MiB"}})
    try:
        file = File(BIG)
        path = put(edge, file)
        until(lambda: edge.metric("meridian_cache_disk_on") == 1, "the disk is on")
        assert get(edge, path).body == BIG
        until(lambda: edge.metric("meridian_cache_disk_records") >= 20, "all slices are on disk")
        edge.program.stop()
        edge.program.start()
        until(lambda: edge.metric("meridian_cache_disk_on") == 1, "the disk is on again")
        n = len(file.asked)
        until(lambda: b" 200 " in edge.ask(f"GET / HTTP/1.1\r\nHost: {WWW}\r\nConnection: close\r\n\r\n".encode()),
              "the origin is known")
        answer = get(edge, path, Range=f"bytes={4 * MIB - 5}-{6 * MIB}")
        assert answer.body == BIG[4 * MIB - 5:6 * MIB + 1] and "hit" in outcome(answer)
        assert len(file.asked) == n
        purge(edge, path)  # means those on disk
        assert get(edge, path).body == BIG
        assert len(file.asked) == n + 20
    finally:
        edge.stop()


def test_slices_on_disk_are_not_mixed_with_newer_ones(tmp_path):
    edge = make(tmp_path, store={"disk": {"path": str(tmp_path / "disk"), "size": "256MiB"}})
    try:
        file = File(BIG)
        path = put(edge, file)
        until(lambda: edge.metric("meridian_cache_disk_on") == 1, "the disk is on")
        get(edge, path, Range=f"bytes=0-{3 * MIB - 1}")
        until(lambda: edge.metric("meridian_cache_disk_records") >= 3, "all three are on disk")
        edge.program.stop()
        file.version = (NEW, '"v2"', DATE)
        edge.start()
        until(lambda: edge.metric("meridian_cache_disk_on") == 1, "the disk is on again")
        assert get(edge, path, Range=f"bytes={8 * MIB}-{8 * MIB + 9}").body == NEW[8 * MIB:8 * MIB + 10]
        assert get(edge, path).body == NEW  # of the first three the disk has the old ones
    finally:
        edge.stop()


def test_another_size_of_slices_after_a_reload_is_no_harm(tmp_path):
    edge = make(tmp_path)
    try:
        file = File(BIG)
        path = put(edge, file)
        assert get(edge, path).body == BIG
        n = len(file.asked)
        edge.program.config["services"][0]["routes"][1]["cache"]["slice"] = "3MiB"
        edge.program.write_config()
        edge.program.signal(signal.SIGHUP)
        until(lambda: get(edge, path).body == BIG and len(file.asked) > n, "the new size counts")
        assert get(edge, path, Range=f"bytes={4 * MIB}-{7 * MIB}").body == BIG[4 * MIB:7 * MIB + 1]
        assert set(file.asked[n:]) == {f"bytes={i * 3 * MIB}-{(i + 1) * 3 * MIB - 1}" for i in range(7)}
    finally:
        edge.stop()


def test_a_client_that_wants_it_new_has_each_slice_asked_about(edge):
    file = File(BIG)
    path = put(edge, file)
    get(edge, path, Range=f"bytes=0-{2 * MIB - 1}")
    answer = get(edge, path, Range=f"bytes=0-{2 * MIB - 1}", Cache_Control="no-cache")
    assert answer.body == BIG[:2 * MIB] and file.statuses == [206, 206, 304, 304]
    assert get(edge, path, Cache_Control="only-if-cached", Range=f"bytes={9 * MIB}-").status == 504


def test_variants_are_sliced_each_by_itself(edge):
    english, german = File(BIG, '"en"', Vary="X-Lang"), File(NEW, '"de"', Vary="X-Lang")
    path = put(edge, english)
    edge.origin.answers[path] = lambda seen, peer: (german if seen.header("X-Lang") == "de" else english)(seen, peer)
    for _ in range(2):
        assert get(edge, path, X_Lang="de").body == NEW
        assert get(edge, path, X_Lang="en").body == BIG
    assert len(english.asked) == len(german.asked) == 20
