# SPDX-License-Identifier: Apache-2.0
"""What is written of requests, and of ourselves: where to, what of it, and that a log which cannot be written costs
lines and nothing else."""
import json
import signal
import threading

import pytest

from clients import curl
from cluster import WWW
from one_edge import OneEdge
from wait import until

SECRET = "hunter2"
LOST = "meridian_edge_access_log_dropped_total"


def respond(path: str, status: int = 200, **keys) -> dict:
    return {"path": {"prefix": path}, "respond": {"status": status}} | keys


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    folder = tmp_path_factory.mktemp("logs")
    edge = OneEdge(folder, routes=[
        {"path": {"prefix": "/"}, "proxy": {"pool": "app"}},
        respond("/ok/"), respond("/broken/", 500), respond("/quiet/", access_log=False),
    ], log={"target": "file", "file": str(folder / "error.log")})
    edge.folder = folder
    edge.program.config["services"].append(
        {"name": "mute", "hosts": ["mute.example"], "access_log": False,
         "routes": [respond("/"), respond("/loud/", access_log=True)]})
    template = "$target $query $query_token $cookie_session $header_authorization $header_cookie $header_x_api_key " \
        "$response_header_set_cookie $header_referer $header_x_forwarded_for $client_address $header_x_note"
    edge.program.config["access_log"] = [
        {"file": str(edge.program.folder / "access.log")},
        {"file": str(folder / "json.log"), "format": "json", "template": json.dumps({"all": template})},
        {"file": str(folder / "private.log"), "template": template, "truncate_addresses": True, "drop_query": True},
        {"file": str(folder / "combined.log"), "format": "combined"},
        {"file": str(folder / "errors.log"), "sample": {"one_in": 0}},
        {"file": str(folder / "mute.log"), "services": ["mute"]},
        {"file": "/dev/full"},
    ]
    for log in edge.program.config["access_log"]:
        log.setdefault("truncate_addresses", False)
    edge.program.write_config()
    yield edge.over(transport).start()
    edge.stop()


def ask(edge, path: str, *options: str) -> int:
    return curl(edge.url + path, "-H", f"Host: {WWW}", *options).status


def lines(edge, name: str, word: str) -> list[str]:
    """Those of a log that have this word; one at least."""
    path = edge.folder / name
    until(lambda: word in path.read_text(), f"{word} is in {name}")
    return [line for line in path.read_text().splitlines() if word in line]


def test_secrets_are_in_no_log(edge):
    assert ask(edge, f"/ok/secret?a=1&token={SECRET}&b=2;password={SECRET}", "-H", f"Authorization: Bearer {SECRET}",
               "-H", f"Cookie: a=b; session={SECRET}", "-H", f"X-Api-Key: {SECRET}",
               "-e", f"https://zoe:{SECRET}@a.example/b?access_token={SECRET}&c=d") == 200
    line, = lines(edge, "json.log", "/ok/secret")
    assert json.loads(line)["all"].startswith(
        "/ok/secret?a=1&token=***&b=2;password=*** a=1&token=***&b=2;password=*** *** *** *** *** ***  "
        "https://***@a.example/b?access_token=***&c=d "), line
    line, = lines(edge, "combined.log", "/ok/secret")
    assert '"https://***@a.example/b?access_token=***&c=d" "curl/' in line
    assert all(SECRET not in path.read_text() for path in edge.folder.glob("*.log"))
    assert SECRET not in (edge.program.folder / "access.log").read_text()


def test_a_private_log_has_networks_and_no_query(edge):
    assert ask(edge, "/ok/private?name=zoe", "-e", "https://a.example/b?c=zoe",
               "-H", "X-Forwarded-For: 192.0.2.7, 2001:db8:1:2::7", "-H", "X-Note: /x?zoe") == 200
    line, = lines(edge, "private.log", "/ok/private")
    assert line == "/ok/private - - - - - - - https://a.example/b 192.0.2.0, 2001:db8:1:: 127.0.0.0 /x"


def test_the_combined_line_is_what_tools_expect(edge):
    assert ask(edge, "/ok/combined", "-A", 'a "b"') == 200
    line, = lines(edge, "combined.log", "/ok/combined")
    assert line.startswith("127.0.0.1 - - [") and line.endswith(
        '+0000] "GET /ok/combined %s" 200 0 "-" "a \\"b\\""' % ("HTTP/3" if edge.bridge else "HTTP/1.1")), line


def test_errors_are_logged_where_nothing_else_is(edge):
    assert [ask(edge, "/ok/not-there"), ask(edge, "/broken/there")] == [200, 500]
    line, = lines(edge, "errors.log", "/broken/there")
    assert line.endswith("weight=1")
    assert "not-there" not in (edge.folder / "errors.log").read_text()


def test_a_route_says_whether_it_is_logged_or_else_its_service(edge):
    assert ask(edge, "/quiet/1") == 200
    for path in ("/silent", "/loud/1"):
        assert curl(edge.url + path, "-H", "Host: mute.example").status == 200
    assert ask(edge, "/ok/after") == 200
    lines(edge, "mute.log", "/loud/1")
    lines(edge, "combined.log", "/ok/after")
    assert len((edge.folder / "mute.log").read_text().splitlines()) == 1
    assert "/quiet/1" not in (edge.folder / "combined.log").read_text()


def test_no_line_is_lost_or_doubled_when_logs_are_rotated(edge):
    n, rotated = 3000, []
    client = threading.Thread(target=edge.ask_many, args=("/ok/rotated/", n))
    client.start()
    log = edge.folder / "combined.log"
    while client.is_alive():
        rotated.append(log.rename(edge.folder / f"combined.log.{len(rotated)}"))
        edge.program.signal(signal.SIGUSR1)
        until(log.exists, "the new file is there")
    client.join()

    def seen() -> list[int]:
        words = "".join(path.read_text() for path in rotated + [log]).split()
        return [int(word.rpartition("/")[2]) for word in words if word.startswith("/ok/rotated/")]
    until(lambda: len(seen()) >= n, "all lines are written")
    assert seen() == list(range(n))


def test_the_programs_own_log_is_apart_and_is_rotated_too(edge):
    log = edge.folder / "error.log"
    old = log.rename(edge.folder / "error.log.1")
    assert "GET" not in old.read_text()
    edge.program.signal(signal.SIGUSR1)
    until(log.exists, "the new file is there")
    edge.reload()
    until(lambda: "config." in log.read_text(), "the reload is told in the new file")


def test_a_full_disk_costs_lines_and_nothing_else(edge):
    before = edge.metric(LOST)
    assert ask(edge, "/ok/full") == 200
    until(lambda: edge.metric(LOST) > before, "the lost line is counted")
