# SPDX-License-Identifier: Apache-2.0
"""Request headers for an OTLP collector: they arrive, files are read again, and no value is disclosed."""
import os

from clients import curl
from one_edge import OneEdge
from origin import Origin, plain
from wait import until

PATH = "/v1/traces"


def test_headers_reach_the_collector_and_nothing_else(tmp_path):
    def rotate(value: bytes) -> None:
        (tmp_path / "new").write_bytes(value)
        os.replace(tmp_path / "new", tmp_path / "key")

    def export() -> object:
        curl(edge.url)
        return collector.requests(PATH)[-1]

    collector = Origin("collector")
    collector.answers[PATH] = plain("")
    rotate(b"\xef\xbb\xbf SECRET-1\r\n")
    edge = OneEdge(tmp_path, tracing={"endpoint": f"http://{collector.address}{PATH}", "one_in": 1, "headers": {
        "X-Scope-OrgID": "SECRET $host", "User-Agent": "shop", "X-Api-Key": {"file": str(tmp_path / "key")}}})
    try:
        edge.start()
        seen = until(lambda: collector.requests(PATH), "a batch arrives", 60)[0]
        assert [seen.all(name) for name in ("X-Scope-OrgID", "User-Agent", "X-Api-Key", "Content-Type")] == \
            [["SECRET $host"], ["shop"], ["SECRET-1"], ["application/x-protobuf"]]

        rotate(b"SECRET-2\nX-Injected: 1\n")
        until(lambda: export() and edge.program.says("cannot read the X-Api-Key header"), "the file is refused", 60, 0.2)
        rotate(b"SECRET-3")
        until(lambda: export().header("X-Api-Key") == "SECRET-3", "the new value is sent", 60, 0.2)
        assert not any(seen.header("X-Injected") for seen in collector.requests(PATH))

        config = curl("http://localhost/config", "--unix-socket", str(edge.program.folder / "admin.sock")).body
        assert "X-Scope-OrgID" in config and "SECRET" not in config + edge.program.log()
    finally:
        edge.stop()
        collector.stop()
