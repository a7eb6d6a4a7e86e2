# SPDX-License-Identifier: Apache-2.0
"""Servers that an operator adds, drains and removes while clients ask without pause."""
import pathlib

import pytest

from discover_site import Site, come_and_go, is_asked
from load import Load
from origin import Origin, plain
from program import run_tool
from wait import until


class ByHand(Site):
    """One configured server, and what `meridianctl pool` makes of it."""

    def __init__(self, folder: pathlib.Path):
        first = Origin("first")
        first.answers["/load"] = plain("loaded")
        super().__init__(folder, None, origins=[{"address": first.address}])
        self.first = first
        self.servers.append(first)
        self.program.config["state_directory"] = str(folder)
        self.program.write_config()

    def ctl(self, *words: object, status: int = 0, command: str = "pool") -> str:
        return run_tool("meridianctl", command, *words, "--admin", "unix:" + self.program.config["admin"]["socket"],
                        status=status)

    def tell(self, *servers: Origin) -> None:
        want = {server.address for server in servers}
        have = {origin["server"] for origin in self.pool()["origins"]}
        for address in want - have:
            self.ctl("add", "app", address)
        for address in have - want:
            self.ctl("remove", "app", address)


@pytest.fixture(scope="module")
def by_hand(tmp_path_factory):
    site = ByHand(tmp_path_factory.mktemp("hand"))
    site.start()
    yield site
    site.stop()


def test_no_request_fails_while_an_operator_changes_servers(by_hand):
    come_and_go(by_hand, by_hand.tell)


def test_a_drained_server_gets_nobody_until_it_is_undrained(by_hand):
    one, two = by_hand.server(), by_hand.server()
    by_hand.tell(one, two)
    load = Load(by_hand.at)
    try:
        is_asked(one, load)
        by_hand.ctl("origin", "app", one.address, command="drain")
        until(lambda: "draining" in by_hand.ctl("list"), "it is drained")
        done = load.done
        until(lambda: load.done > done + 20, "all workers know")
        seen, done = len(one.seen), load.done
        until(lambda: load.done > done + 100, "others are asked")
        assert len(one.seen) == seen
        by_hand.ctl("origin", "app", one.address, command="undrain")
        is_asked(one, load)
    finally:
        _, failed = load.end()
    assert not failed


def test_changes_by_hand_outlast_a_restart(by_hand):
    server = by_hand.server()
    by_hand.tell(server)
    by_hand.ctl("set", "app", server.address, "--weight", 7)
    by_hand.program.kill()
    by_hand.program.start()
    by_hand.knows(server)
    assert [(origin["weight"], origin["by"]) for origin in by_hand.pool()["origins"]] == [(7, "operator")]
    assert by_hand.first.address in by_hand.pool()["removed"]
    by_hand.ctl("reset", "app", by_hand.first.address)
    by_hand.knows(server, by_hand.first)
    assert "is already in the pool" in by_hand.ctl("add", "app", server.address, status=1)
