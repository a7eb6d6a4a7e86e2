# SPDX-License-Identifier: Apache-2.0
"""Each outside dependency (a row) fails in each way (a column), and then returns.

In every cell, other traffic is served, the member stays live and in DNS, good data is kept, `status` names the
dependency, and it recovers without a restart. A column has its own edge and GTM, so all cells run at the same time."""
import concurrent.futures
import json
import re
import threading

import pytest

from clients import admin_get, resolve
from cluster import CLIENTS, WWW
from dependency_rows import ROWS, Row, Site
from faulty_relay import FAULTS, REFUSES, WORKS
from wait import until

DEADLINE_S = 180
MIN_ROUNDS = 8  # of the watcher during a fault, a second or more each: enough for a member to become stale
CELLS = [(row, fault) for row in ROWS for fault in row.faults]


class Table:
    def __init__(self, site: Site):
        self.site, self.problems, self.harm, self.ended = site, [], [], threading.Event()
        self.n_rounds = 0
        site.add_region("eu-west", len(FAULTS) + 1)
        site.add_region("us-east", 1)
        self.columns = {fault: (site.edges[f"eu-west-{n}"], site.add_gtm(f"gtm-{n}")) for n, fault in enumerate(FAULTS, 1)}
        with open(site.folder / "zone", "a") as zone:
            zone.write("cdn ALIAS cdn.test.\n")
        for gtm in site.gtms.values():
            gtm.config["dns"]["workers"] = 1
            gtm.config["dns"]["zones"][0]["steer"][0]["answers"] = len(site.edges)
        for edge in site.edges.values():
            edge.config.update(workers=1, state_directory=str(edge.folder / "state"))
            edge.config["pools"][0]["health_check"].update(interval="2s", timeout="20s")
            (edge.folder / "state").mkdir()
        self.cells = {(row, fault): row(site, *self.columns[fault]) for row, fault in CELLS}

    def start(self) -> None:
        for program in self.site.programs:
            program.write_config()
        self.site.start()
        until(self.all_serve, "all members serve", DEADLINE_S, 1)

    def all_serve(self) -> bool:
        assert not [*self.find_member_harm(), *self.find_dns_harm()]
        return True

    def find_member_harm(self):
        site = self.site
        for member in site.programs:
            if site.get(site.admin(member.name), "/livez", Host=site.admin(member.name))[0] != 200:
                yield f"{member.name} is not live"
        for edge in site.edges:
            if site.get(site.http(edge), "/", **{"User-Agent": "x" * 500})[0] != 200:
                yield f"{edge} does not serve"

    def find_dns_harm(self):
        site = self.site
        for gtm in site.gtms:
            listed = until(lambda: resolve(site.dns(gtm), WWW, CLIENTS["eu-west"]), f"{gtm} answers")
            if set(listed) != {site.address[edge.name] for edge in site.edges_of("eu-west")}:
                yield f"{gtm} answers {listed}"
        yield from (f"{member['name']} is stale" for member in site.status("gtm-1")["view"]["members"] if member.get("stale"))

    def watch_dns(self) -> None:
        """A thread of its own: watch() waits for a stalled member, and would look only after the stall."""
        while not self.ended.wait(1):
            self.harm += self.find_dns_harm()

    def watch(self) -> None:
        while not self.ended.wait(1):
            self.harm += self.find_member_harm()
            self.problems = [each["text"] for each in json.loads(admin_get(self.site.admin("gtm-1"), "/overview"))["problems"]
                             if each["kind"] != "drift"]
            self.n_rounds += 1

    def listed(self, cell: Row) -> list[str]:
        return [line for line in cell.lines if any(re.search(line, text) for text in self.problems)]

    def status_names(self, cell: Row) -> bool:
        if self.listed(cell) != cell.lines:
            raise AssertionError(self.problems)
        status = self.site.ctl("us-east-1", "status", "--all")
        return all(re.search(line, status) for line in cell.lines)

    def run(self, cell: Row, fault: str) -> None:
        with cell.turn:
            until(lambda: cell.has_old_data() and not self.listed(cell), "it works at first", DEADLINE_S, 1)
            try:
                cell.set(fault)
                last_round = self.n_rounds + MIN_ROUNDS
                until(lambda: self.n_rounds >= last_round and self.status_names(cell), f"status has {cell.lines}", DEADLINE_S, 1)
                cell.change()
                assert cell.has_old_data()
            finally:
                cell.set(WORKS)
            until(lambda: not self.listed(cell), "the problem clears", DEADLINE_S, 1)
            until(cell.has_new_data, "it works again", DEADLINE_S, 1)


@pytest.fixture(scope="module")
def table(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("outages"))
    with site.cleanup:
        table = Table(site)
        for cell in table.cells.values():
            if cell.relay:
                site.cleanup.callback(cell.relay.set, REFUSES)
        site.cleanup.callback(site.stop)
        table.start()
        with concurrent.futures.ThreadPoolExecutor(len(table.cells) + 2) as threads:
            table.watchers = [threads.submit(table.watch), threads.submit(table.watch_dns)]
            table.results = {key: threads.submit(table.run, cell, key[1]) for key, cell in table.cells.items()}
            concurrent.futures.wait(table.results.values())
            table.ended.set()
        yield table


@pytest.mark.parametrize("row, fault", CELLS)
def test_status_names_the_dependency_and_it_recovers(table, row, fault):
    table.results[row, fault].result()


def test_other_traffic_is_served_and_all_members_stay_live_and_in_dns(table):
    assert not table.harm
    for watcher in table.watchers:
        watcher.result()
