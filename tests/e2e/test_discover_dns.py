# SPDX-License-Identifier: Apache-2.0
"""Servers by SRV records, which come and go while clients ask without pause."""
import pytest

from discover_site import Site, come_and_go
from name_server import NameServer
from origin import Origin
from wait import until

SERVICE = "_web._tcp.app.test"


class Named:
    """SRV records, and an address for each of their names."""

    def __init__(self, names: NameServer):
        self.names = names

    def __call__(self, *servers: Origin, words: str = "0 1") -> None:
        """`words`: priority and weight."""
        records = []
        for server in servers:
            host, port = server.address.split(":")
            self.names.records[f"{server.name}.test", "A"] = [host]
            records.append(f"{words} {port} {server.name}.test.")
        self.names.records[SERVICE, "SRV"] = records


@pytest.fixture(scope="module")
def by_srv(tmp_path_factory):
    names = NameServer()
    folder = tmp_path_factory.mktemp("srv")
    site = Site(folder, {"srv": SERVICE, "min_servers": 1},
                {"resolver": {"servers": [names.address], "timeout": "300ms", "tries": 1}})
    site.program.config["state_directory"] = str(folder)
    site.program.write_config()
    site.tell = Named(names)
    site.tell(site.server())
    site.start()
    yield site
    site.stop()
    names.stop()


def test_no_request_fails_while_srv_records_change(by_srv):
    come_and_go(by_srv, by_srv.tell)


def test_srv_records_say_weights_and_backups(by_srv):
    names, one, two, three = by_srv.tell.names, by_srv.server(), by_srv.server(), by_srv.server()
    by_srv.tell(one, two, three)
    records = names.records[SERVICE, "SRV"]
    names.records[SERVICE, "SRV"] = [records[0].replace("0 1", "10 30", 1), records[1].replace("0 1", "10 0", 1),
                                     records[2].replace("0 1", "20 5", 1)]
    by_srv.knows(one, two, three)
    got = {origin["address"]: (origin["weight"], origin["tier"]) for origin in by_srv.pool()["origins"]}
    assert got == {one.address: (30, "near"), two.address: (1, "near"), three.address: (5, "backup")}


def test_a_name_server_that_fails_or_was_wiped_leaves_the_last_servers(by_srv):
    names, server = by_srv.tell.names, by_srv.server()
    by_srv.tell(server)
    by_srv.knows(server)
    names.silent = True
    until(lambda: "timed out" in by_srv.pool()["discover"]["trouble"], "it says that nobody answers")
    by_srv.knows(server)
    names.silent = False
    until(lambda: by_srv.pool()["discover"]["trouble"] == "", "it is answered again")
    del names.records[SERVICE, "SRV"]
    until(lambda: "min_servers" in by_srv.pool()["discover"]["trouble"], "it says that nothing is listed")
    by_srv.knows(server)


def test_an_edge_that_starts_while_no_name_server_answers_has_the_last_servers(by_srv):
    names, server = by_srv.tell.names, by_srv.server()
    by_srv.tell(server)
    by_srv.knows(server)
    until(lambda: server.address in (by_srv.cluster.folder / "addresses.json").read_text(), "it is written down")
    by_srv.program.stop()
    names.silent = True
    by_srv.program.start()
    request = b"GET /load HTTP/1.1\r\nHost: www.meridian.example\r\nConnection: close\r\n\r\n"
    assert b"loaded" in by_srv.ask(request)
    names.silent = False
    until(lambda: by_srv.pool()["discover"]["trouble"] == "", "it is answered again")
    by_srv.knows(server)
