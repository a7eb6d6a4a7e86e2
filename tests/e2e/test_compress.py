# SPDX-License-Identifier: Apache-2.0
"""Responses are compressed as they pass, for who takes it, and arrive whole and in time."""
import gzip
import subprocess
import threading
import zlib

import pytest

from cache_site import CacheEdge, read_head, request_bytes
from one_edge import HOST
from origin import plain

BODY = b"".join(b'{"id": %d, "region": "eu-west", "ok": true},\n' % (i * 7919 % 99991) for i in range(4000))
PAGE = {"Content_Type": "application/json", "ETag": '"x"'}
TOOLS = {"zstd": ["zstd", "-dc"], "br": ["brotli", "-dc"], "gzip": ["gzip", "-dc"]}


@pytest.fixture(scope="module")
def cache_edge(tmp_path_factory):
    edge = CacheEdge(tmp_path_factory.mktemp("compress"))
    proxy = {"pool": "app"}
    root = tmp_path_factory.mktemp("files")
    (root / "folder").mkdir()
    (root / "folder/small.json").write_bytes(BODY[:5000])
    (root / "folder/large.json").write_bytes(BODY * 5)
    edge.program.config["services"][0]["routes"] = [
        {"path": {"prefix": "/"}, "proxy": proxy},
        {"path": {"prefix": "/all/"}, "proxy": proxy, "compress": ["zstd", "br", "gzip"]},
        {"path": {"prefix": "/events/"}, "proxy": proxy,
         "compress": {"encodings": ["gzip"], "types": ["text/event-stream"], "levels": {"gzip": 4}}},
        {"path": {"prefix": "/own"}, "respond": {"body": "again " * 1000}, "compress": ["gzip"]},
        {"path": {"prefix": "/folder/"}, "files": {"root": str(root)}, "compress": ["gzip"]},
    ]
    edge.program.write_config()
    try:
        yield edge.start()
        assert edge.program.stop() == 0, edge.program.log()[-4000:]
    finally:
        edge.stop()


def decode(got) -> bytes:
    tool = TOOLS[got.field("Content-Encoding")]
    return subprocess.run(tool, input=got.body, capture_output=True, check=True).stdout


@pytest.mark.parametrize("coding", TOOLS)
def test_whoever_takes_a_coding_gets_it(site, coding):
    path = site.says(plain(BODY, **PAGE), "all")
    got = site.get(path, Accept_Encoding=coding)
    assert got.whole and got.field("Content-Encoding") == coding and decode(got) == BODY
    assert len(got.body) < len(BODY) / 3 and got.field("Content-Length") is None
    assert got.field("ETag") == 'W/"x"' and got.field("Vary") == "Accept-Encoding"
    head = site.get(path, "HEAD", Accept_Encoding=coding)
    said = [(name, value) for name, value in got.fields if name.lower() not in ("date", "transfer-encoding")]
    assert [field for field in head.fields if field[0].lower() != "date"] == said, "HEAD says what GET would"


def test_others_get_it_as_it_is(site):
    path = site.says(plain(BODY, **PAGE), "all")
    got = site.get(path, Accept_Encoding="identity")
    assert got.body == BODY and got.field("Content-Length") == str(len(BODY))
    assert got.field("ETag") == '"x"' and got.field("Vary") == "Accept-Encoding"
    coded = site.says(plain(gzip.compress(BODY), Content_Encoding="gzip", **PAGE), "all", "/coded")
    assert gzip.decompress(site.get(coded, Accept_Encoding="br, gzip").body) == BODY, "never twice"


def test_a_client_that_has_the_compressed_form_is_told_that_it_still_holds(site):
    def answer(seen, peer):
        peer.sock.sendall(b'HTTP/1.1 304 Not Modified\r\nETag: "x"\r\n\r\n')
    got = site.get(site.says(answer, "all"), Accept_Encoding="gzip", If_None_Match='W/"x"')
    assert got.status == 304 and got.field("ETag") == 'W/"x"'


def test_our_own_answers_are_compressed_too(site):
    got = site.get("/own", Accept_Encoding="gzip")
    assert decode(got) == b"again " * 1000


def test_files_are_compressed_too_but_not_their_parts(site):
    assert decode(site.get("/folder/small.json", Accept_Encoding="gzip")) == BODY[:5000]
    got = site.get("/folder/large.json", Accept_Encoding="gzip")
    assert decode(got) == BODY * 5 and got.field("Accept-Ranges") is None
    part = site.get("/folder/large.json", Accept_Encoding="gzip", Range="bytes=1-9")
    assert part.status == 206 and part.body == BODY[1:10]


def test_trailers_follow(site):
    def answer(seen, peer):
        peer.sock.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nTrailer: X-Sum\r\n"
                          b"Transfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\nX-Sum: 6\r\n\r\n")
    got = site.get(site.says(answer, "all"), Accept_Encoding="gzip", TE="trailers")
    assert decode(got) == b"abc" and {name.lower(): value for name, value in got.trailers.items()} == {"x-sum": "6"}


def test_an_origin_that_breaks_off_shows(site):
    def answer(seen, peer):
        peer.sock.sendall(plain(BODY, **PAGE)[:-1000])
        raise EOFError
    assert not site.get(site.says(answer, "all"), Accept_Encoding="gzip").whole


@pytest.mark.parametrize("route, content_type", [("all", "text/plain"), ("events", "text/event-stream")])
def test_what_has_come_arrives_though_the_origin_goes_on_later(cache_edge, route, content_type):
    arrived = threading.Semaphore(0)

    def answer(seen, peer):
        peer.sock.sendall(f"HTTP/1.1 200 OK\r\nContent-Type: {content_type}\r\nTransfer-Encoding: chunked\r\n\r\n".encode())
        for i in range(3):
            peer.sock.sendall(b"9\r\ndata: %d\n\n\r\n" % i)
            assert arrived.acquire(timeout=20)
        peer.sock.sendall(b"0\r\n\r\n")
    cache_edge.origin.answers[f"/{route}/slow"] = answer
    with cache_edge.client(timeout_s=20) as client:
        client.sock.sendall(request_bytes(f"/{route}/slow", fields={"Accept-Encoding": "gzip"}))
        assert read_head(client).field("Content-Encoding") == "gzip"
        decoder, text = zlib.decompressobj(31), b""
        while size := int(client.until(b"\r\n"), 16):
            text += decoder.decompress(client.exactly(size))
            client.until(b"\r\n")
            if text.endswith(b"\n\n") and not decoder.eof:
                arrived.release()
        assert text == b"data: 0\n\ndata: 1\n\ndata: 2\n\n"


def test_a_client_of_http_1_0_keeps_its_connection_instead(cache_edge):
    cache_edge.origin.answers["/all/old"] = plain(BODY, **PAGE)
    with cache_edge.client() as client:
        for _ in range(2):
            client.sock.sendall(b"GET /all/old HTTP/1.0\r\nConnection: keep-alive\r\nAccept-Encoding: gzip\r\n" + HOST + b"\r\n")
            assert read_head(client).field("Content-Length") == str(len(BODY))
            assert client.exactly(len(BODY)) == BODY


def test_bytes_in_and_out_are_counted(cache_edge):
    names = ("meridian_edge_compressed_from_bytes_total", "meridian_edge_compressed_bytes_total")
    cache_edge.origin.answers["/all/counted"] = plain(BODY, **PAGE)
    before = [cache_edge.metric(name) for name in names]
    got = cache_edge.ask_h1("/all/counted", fields={"Accept-Encoding": "gzip"})
    assert [cache_edge.metric(name) - was for name, was in zip(names, before)] == [len(BODY), len(got.body)]
