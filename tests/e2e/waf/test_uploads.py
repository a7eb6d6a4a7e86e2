# SPDX-License-Identifier: Apache-2.0
"""File uploads have a limit of their own, and the audit log has every request that is or would be refused."""
import contextlib
import json
import random
from concurrent.futures import ThreadPoolExecutor

import pytest

from clients import curl
from cluster import WWW
from http3_bridge import tcp_only
from need import need_waf
from one_edge import HOST, OneEdge
from wait import until

ATTACK, MB = b"<script>alert(1)</script>", 1000 * 1000
PHOTO = random.Random(1).randbytes(14 * MB)
MULTIPART = "multipart/form-data; boundary=XyZ"
OWN = {"core_rules": False, "rules": ["own.conf"]}
WAFS = {"block": {}, "detect": {"mode": "detect"}, "pass": {"large_body": "pass"},
        "explicit": OWN | {"max_upload": 0}, "both": OWN | {"max_body": "1KiB", "max_upload": "1MiB"},
        "small": OWN | {"max_body": "1KiB"}, "busy": OWN | {"max_waiting": 1}, "busy-detect": OWN | {"max_waiting": 1, "mode": "detect"}}
FRAMINGS = {"length": (), "chunked": ("-H", "Transfer-Encoding: chunked"),
            "http2": ("--http2-prior-knowledge", "-H", "Content-Length:")}


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("uploads"), limits={"buffers": "48MiB"})
    (edge.program.folder / "own.conf").write_text('SecRule ARGS:q "@streq silent" "id:1,phase:2,nolog,deny"\n')
    config = edge.program.config
    config["guards"] = [{"name": name, "waf": waf | {"audit_log": "audit.log"}} for name, waf in WAFS.items()]
    config["services"][0]["routes"] += [{"path": {"prefix": f"/{name}/"}, "guards": [name], "proxy": "app"} for name in WAFS]
    config["services"][0]["routes"].append(
        {"path": {"prefix": "/held/"}, "guards": ["pass"], "proxy": {"pool": "app", "buffer_request": "1MiB"}})
    edge.program.write_config()
    need_waf(edge)
    yield edge.over(transport).start()
    edge.stop()


def field(value: bytes, more: bytes = b"") -> bytes:
    return b'--XyZ\r\nContent-Disposition: form-data; name="a"%s\r\n\r\n%s\r\n' % (more, value)


def file(size: int, name: bytes = b"photo.jpg") -> bytes:
    return field(PHOTO[:size], b'; filename="%s"\r\nContent-Type: image/jpeg' % name)


def form(*parts: bytes) -> bytes:
    return b"".join(parts) + b"--XyZ--\r\n"


def post(edge, path: str, body: bytes, framing: str = "length", content_type: str = MULTIPART,
         method: str = "POST") -> int:
    """A request that passes has reached the origin unchanged, and any other has not reached it."""
    (stored := edge.program.folder / "body").write_bytes(body)
    edge.origin.seen.clear()
    status = curl(edge.url + path, "-H", f"Host: {WWW}", "-H", f"Content-Type: {content_type}", "--max-time", "38",
                  "-X", method, "--data-binary", f"@{stored}", *FRAMINGS[framing]).status
    assert [seen.body == body for seen in edge.origin.seen] == [True] * (status == 200)
    return status


def audited(edge, prefix: str, n: int = 1) -> list[tuple[str, str | None]]:
    def records() -> list[dict]:
        lines = (edge.program.folder / "audit.log").read_text().splitlines()
        return [record for line in lines if (record := json.loads(line))["path"].startswith(prefix)]

    until(lambda: len(records()) >= n, f"the audit log has {n} lines for {prefix}")
    return [(record["outcome"], record.get("reason")) for record in records()]


def test_a_photo_passes_and_the_fields_are_inspected(edge):
    assert post(edge, "/block/photo", form(field(b"holiday"), file(3 * MB))) == 200
    assert post(edge, "/block/photo", form(file(300_000), field(ATTACK))) == 403


@tcp_only
@pytest.mark.parametrize("framing", FRAMINGS)
@pytest.mark.parametrize("name, parts, status", [
    ("small", lambda: [field(b"holiday"), file(300_000)], 200),
    ("large", lambda: [file(10 * MB), field(b"holiday")], 200),
    ("several", lambda: [file(MB), file(0), field(b"holiday"), file(50), file(MB)], 200),
    ("before", lambda: [field(ATTACK), file(MB)], 403),
    ("between", lambda: [file(MB), field(ATTACK), file(MB)], 403),
    ("name", lambda: [file(MB, b"shell.php")], 403),
    ("fields", lambda: [file(MB), field(b"a" * 1_300_000)], 413),
    ("too-large", lambda: [file(7 * MB), file(7 * MB)], 413)])
def test_the_default_limits(edge, framing, name, parts, status):
    path = f"/block/{name}/{framing}"
    # curl 7.88 discards a response if RST_STREAM(NO_ERROR) then stops its upload (RFC 9113 8.1).
    assert post(edge, path, form(*parts()), framing) in ((413, 0) if (framing, status) == ("http2", 413) else (status,))
    if status != 200:
        assert audited(edge, path) == [("refused", "guard-waf" if status == 403 else "client-body-large")]


FIREFOX = "----geckoformboundary5f0c"
DOTNET_FILE = b"; filename=a.jpg; filename*=utf-8''a.jpg"
JAVA_FILE = b'; filename="a.jpg"\r\nContent-Type: image/jpeg\r\nContent-Transfer-Encoding: binary'


@tcp_only
@pytest.mark.parametrize("size", [5000, 600_000])
@pytest.mark.parametrize("parameters, boundary, headers", [
    ('boundary="XyZ"', "XyZ", DOTNET_FILE), ("charset=UTF-8; boundary=XyZ", "XyZ", JAVA_FILE),
    ('charset="ISO-8859-1";Boundary="----=_Part_0.1"', "----=_Part_0.1", JAVA_FILE),
    (f"boundary={FIREFOX};charset=UTF-8", FIREFOX, b'; filename="a.jpg"')], ids=["dotnet", "feign", "quoted", "firefox"])
def test_uploads_of_libraries_pass_and_are_inspected(edge, parameters, boundary, headers, size):
    for value, status in (b"holiday", 200), (ATTACK, 403):
        body = form(field(PHOTO[:size], headers), field(value)).replace(b"--XyZ", b"--" + boundary.encode())
        assert post(edge, "/block/library", body, content_type=f"multipart/form-data; {parameters}") == status


@tcp_only
@pytest.mark.parametrize("parameters", [
    "boundary=XyZ; boundary=other", 'boundary=other; Boundary="XyZ"', 'type="boundary=other"; boundary=XyZ',
    'boundary="XyZ;other"', "boundary= XyZ", "boundary=XyZ; charset=utf-16", "charset=ibm037; boundary=XyZ"])
def test_a_content_type_that_origins_read_differently_is_refused(edge, parameters):
    assert post(edge, "/block/ambiguous", form(field(b"a")), content_type=f"multipart/form-data; {parameters}") in (400, 403)


@tcp_only
@pytest.mark.parametrize("content_type, value, status", [
    (b"text/plain; charset=utf-8", b"holiday", 200), (b"application/json; charset=UTF-8", b"{}", 200),
    (b"text/plain; charset=US-ASCII", b"holiday", 200), (b"text/plain; charset=utf-8", ATTACK, 403),
    (b"text/plain; charset=utf-7", b"holiday", 403), (b"text/plain; charset=utf-8; charset=ibm037", b"holiday", 403)])
def test_a_field_may_name_a_charset_that_the_rules_can_read(edge, content_type, value, status):
    assert post(edge, "/block/charset", form(field(value, b"\r\nContent-Type: " + content_type))) == status


@tcp_only
def test_an_encoded_part_is_refused(edge):
    assert post(edge, "/block/encoded", form(field(b"a", JAVA_FILE), field(b"YQ==", b"\r\nContent-Transfer-Encoding: base64"))) == 403


@tcp_only
def test_the_audit_log_says_what_is_wrong_with_an_upload(edge):
    assert post(edge, "/block/cause", b"preamble\r\n" + form(field(b"a"))) == 400
    until(lambda: "data before 1" in (edge.program.folder / "audit.log").read_text(), "the audit log has the cause")


@tcp_only
@pytest.mark.parametrize("framing", ["length", "chunked"])
def test_a_body_that_is_one_file_is_an_upload(edge, framing):
    def put(content_type: str, size: int = 600_000, method: str = "PUT", query: str = "") -> int:
        return post(edge, "/block/whole" + query, b"x" * size, framing, content_type, method)

    assert [put(kind) for kind in ("application/octet-stream", "image/jpeg", "text/csv; charset=utf-8", "")] == [200] * 4
    assert put("application/pdf", method="POST") == put("image/png", 5000) == 200
    assert put("image/png", query="?q=%3Cscript%3Ealert(1)") == 403
    assert put("application/octet-stream", 14 * MB) == 413
    assert [put(kind) for kind in ("application/json", "image/png+json", "application/x-www-form-urlencoded")] == [413] * 3
    assert put("text/plain", method="POST") == put("", method="POST") == 413


@tcp_only
def test_a_body_that_only_claims_to_be_an_upload_is_refused(edge):
    text = json.dumps({"a": "b" * 1_300_000}).encode()
    assert post(edge, "/block/claims", text, content_type="application/json") == 413
    assert post(edge, "/block/claims", text) == 413
    assert post(edge, "/block/claims", form(file(MB)), content_type="text/plain; boundary=XyZ") == 413
    assert post(edge, "/block/claims", form(field(b"a" * MB, b'; filename=""'))) == 413
    assert post(edge, "/block/claims", file(MB)) == 400
    assert post(edge, "/block/claims", form(file(MB)[:-2] + b"\n", field(ATTACK))) == 400
    assert [outcome for outcome, _ in audited(edge, "/block/claims", 6)] == ["refused"] * 6


@tcp_only
@pytest.mark.parametrize("framing", ["length", "chunked"])
def test_configured_limits(edge, framing):
    assert post(edge, "/explicit/", form(file(300_000)), framing) == 413
    assert post(edge, "/small/", form(file(300_000)), framing) == 200
    overhead = len(form(file(0)))
    assert [post(edge, "/both/", form(file(2 ** 20 - overhead + more)), framing) for more in (0, 1)] == [200, 413]
    assert post(edge, "/both/", form(file(5000), field(b"a" * 1024)), framing) == 413
    assert post(edge, "/pass/", form(file(MB), field(ATTACK)), framing) == 403
    assert post(edge, "/pass/", form(file(14 * MB)), framing) == 200
    assert post(edge, "/pass/", form(file(MB), field(b"a" * MB)), framing) == 200


@tcp_only
@pytest.mark.parametrize("framing", ["length", "chunked"])
def test_buffer_request_limits_an_upload_that_the_waf_has_read(edge, framing):
    assert [post(edge, "/held/", form(file(size)), framing) for size in (MB, 2 * MB)] == [200, 413]


@tcp_only
def test_a_dry_run_logs_what_it_would_refuse(edge):
    assert post(edge, "/detect/photo", form(file(300_000))) == 200
    assert post(edge, "/detect/json", b"[" + b"1," * 650_000 + b"1]", content_type="application/json") == 200
    assert post(edge, "/detect/upload", form(file(14 * MB)), "chunked") == 200
    assert post(edge, "/detect/broken", b"{", content_type="application/json") == 200
    assert audited(edge, "/detect/", 3) == [("spared", "client-body-large")] * 2 + [("spared", "guard-waf")]


@tcp_only
def test_a_rule_with_nolog_is_logged(edge):
    assert curl(edge.url + "/explicit/nolog?q=silent", "-H", f"Host: {WWW}").status == 403
    assert audited(edge, "/explicit/nolog") == [("refused", "guard-waf")]


@tcp_only
@pytest.mark.parametrize("name, outcome, metric", [("busy", "refused", "refused"), ("busy-detect", "spared", "spared")])
def test_a_full_queue_is_logged(edge, name, outcome, metric):
    def burst() -> float:
        with contextlib.ExitStack() as stack:
            peers = [stack.enter_context(edge.client()) for _ in range(20)]
            for peer in peers:
                peer.sock.sendall(b"GET /%s/?%s HTTP/1.1\r\n%s\r\n" % (name.encode(), b"a=b&" * 900, HOST))
            for peer in peers:
                peer.until(b"\r\n\r\n")
        return edge.metric(f'meridian_edge_guard_{metric}_total{{guard="{name}",rule="waf"}}')

    n = int(until(burst, "the queue overflows"))
    assert audited(edge, f"/{name}/", n) == [(outcome, "guard-busy")] * n


@tcp_only
def test_uploads_use_at_most_half_of_the_buffers(edge):
    """Eight unfinished uploads would need 80 MB."""
    body = form(file(10 * MB))
    head = b"POST /block/many HTTP/1.1\r\n%sContent-Type: %s\r\nContent-Length: %d\r\n\r\n" % (HOST, MULTIPART.encode(), len(body))

    def send(peer, data: bytes) -> None:
        with contextlib.suppress(ConnectionError):
            peer.sock.sendall(data)

    edge.origin.seen.clear()
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(8) as pool:
        peers = [stack.enter_context(edge.client(60)) for _ in range(8)]
        list(pool.map(lambda peer: send(peer, head + body[:-1]), peers))
        assert set(audited(edge, "/block/many", 6)) == {("refused", "guard-busy")}
        assert curl(edge.url + "/block/other", "-H", f"Host: {WWW}").status == 200
        for peer in peers:
            send(peer, body[-1:])
        until(lambda: edge.origin.requests("/block/many"), "an upload that was not refused is complete")
    until(lambda: post(edge, "/block/after", body) == 200, "the buffers are free again", 60)
