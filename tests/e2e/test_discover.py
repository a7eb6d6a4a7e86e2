# SPDX-License-Identifier: Apache-2.0
"""Servers listed in a file, which come and go while clients ask without pause."""
import json
import pathlib

import pytest

from discover_site import Site, come_and_go, is_asked, lasts_to_its_end
from load import Load, LoadH2
from origin import Origin, plain
from wait import until


class Listed:
    """A list of servers in a file, replaced by a rename."""

    def __init__(self, path: pathlib.Path):
        self.path = path

    def __call__(self, *servers: Origin) -> None:
        self.write(json.dumps({"origins": [{"address": server.address} for server in servers]}))

    def write(self, text: str) -> None:
        beside = self.path.with_suffix(".new")
        beside.write_text(text)
        beside.rename(self.path)


@pytest.fixture(scope="module")
def by_file(tmp_path_factory):
    folder = tmp_path_factory.mktemp("file")
    site = Site(folder, {"file": str(folder / "app.json"), "min_servers": 1})
    site.program.config["state_directory"] = str(folder)
    site.program.write_config()
    site.tell = Listed(folder / "app.json")
    site.tell(site.server())
    site.start()
    yield site
    site.stop()


@pytest.mark.parametrize("load", (Load, LoadH2))
def test_no_request_fails_while_a_file_changes(by_file, load):
    come_and_go(by_file, by_file.tell, load)


def test_requests_outlast_their_server_in_a_file(by_file):
    lasts_to_its_end(by_file, by_file.tell)


def test_a_broken_an_empty_and_a_missing_file_leave_the_last_servers(by_file):
    server = by_file.server()
    by_file.tell(server)
    by_file.knows(server)
    for text, trouble in (('{"origins": [{"adress": "a:1"}]}', "app.json:1:"), ('{"origins": []}', "min_servers")):
        by_file.tell.write(text)
        until(lambda: trouble in by_file.pool()["discover"]["trouble"], "it says what is wrong")
        until(lambda: by_file.metric("meridian_edge_pools_old") == 1, "an alarm can be made of it")
        by_file.reload()
        by_file.knows(server)
    by_file.tell.path.unlink()
    until(lambda: "No such file" in by_file.pool()["discover"]["trouble"], "it says that the file has gone")
    by_file.knows(server)
    by_file.tell(server)
    until(lambda: by_file.pool()["discover"]["trouble"] == "", "all is well again")


def test_an_edge_that_starts_without_its_list_has_the_last_servers(by_file):
    server = by_file.server()
    by_file.tell(server)
    by_file.knows(server)
    by_file.program.stop()
    by_file.tell.path.unlink()
    by_file.program.start()
    assert b"loaded" in by_file.ask(b"GET /load HTTP/1.1\r\nHost: www.meridian.example\r\nConnection: close\r\n\r\n")
    by_file.tell(server)
    until(lambda: by_file.pool()["discover"]["trouble"] == "", "the list is back")
    by_file.knows(server)


def test_a_newcomer_that_is_not_well_gets_nobody(tmp_path):
    site = Site(tmp_path, {"file": str(tmp_path / "app.json")},
                health_check={"http": {"path": "/health"}, "interval": "100ms"})
    tell = Listed(tmp_path / "app.json")
    well, ill = site.server(), site.server()
    ill.answers["/health"] = ill.answers["/load"] = plain("starting", "503 Service Unavailable")
    tell(well)
    site.start()
    load = Load(site.at)
    try:
        is_asked(well, load)
        tell(ill, well)
        until(lambda: len(ill.requests("/health")) > 3, "it was checked")
        tell(ill)  # nobody else is listed, and it is not well yet
        until(lambda: len(ill.requests("/health")) > 6, "it was checked again")
        site.knows(ill, well)
        assert not ill.requests("/load")
        ill.answers["/load"], ill.answers["/health"] = plain("loaded"), plain("ok")
        is_asked(ill, load)
        site.knows(ill)
    finally:
        _, failed = load.end()
        site.stop()
    assert not failed
