# SPDX-License-Identifier: Apache-2.0
"""The lines of access logs are what the table in docs/guides/operations/logging.md says."""
import json
import re

from one_edge import HOST, OneEdge
from program import ROOT
from wait import until

ROW = re.compile(r"^\| `(\w+)` \| (string|integer|number) \|(?: `(\w+)=`)? \| `(\$\w+)` \|", re.M)
TYPES = {"string": str, "integer": int, "number": (int, float)}


def test_each_field_has_its_name_type_and_meaning(tmp_path):
    rows = ROW.findall((ROOT / "docs/guides/operations/logging.md").read_text())
    logs = {"json": {"format": "json"}, "text": {},
            "variables": {"format": "json", "template": json.dumps({row[3][1:]: row[3] for row in rows})}}
    edge = OneEdge(tmp_path, tracing={"one_in": 0}, forwarded={"request_id": True})
    edge.program.config["access_log"] = [
        log | {"file": str(tmp_path / name), "sample": {"one_in": 0, "always": ["2xx", "4xx", "5xx"]}}
        for name, log in logs.items()]
    edge.program.write_config()
    try:
        edge.start()
        edge.ask(b'POST /a?b HTTP/1.0\r\n%sReferer: r\r\nUser-Agent: "\xff\r\nContent-Length: 2\r\n\r\nhi' % HOST)
        edge.ask(b"no HTTP\r\n\r\n")
        until(lambda: all("client-malformed" in (tmp_path / name).read_text() for name in logs), "all is written")
    finally:
        edge.stop()
    for line, text, variables in zip(*((tmp_path / name).read_text().splitlines() for name in logs), strict=True):
        fields, values, pairs = json.loads(line), json.loads(variables), dict(re.findall(r' (\w+)="?([^" ]*)', text))
        assert list(fields) == [row[0] for row in rows]
        assert pairs == {key: values[variable[1:]] or "-" for _, _, key, variable in rows
                         if key and key != "held_ms"}, "a request that was not held has no held_ms"
        for name, kind, _, variable in rows:
            assert isinstance(fields[name], TYPES[kind]), name
            assert fields[name] == type(fields[name])(values[variable[1:]]), name
