# SPDX-License-Identifier: Apache-2.0
"""An edge and a GTM keep working while their disk hangs or fails, and save their state when it returns."""
import json
import os
import shutil
import signal
import subprocess

import pytest

from clients import admin_get
from cluster import WWW
from hung_disk import HungDisk
from managed_cluster import ManagedCluster
from one_edge import HOST, OneEdge
from origin import plain
from wait import until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="mounting a FUSE file system needs root")
EDGE, WITNESS, GTM = "eu-west-1", "eu-west-2", "gtm-1"
UNSAVED, DEADLINE_S = "could not save", 60


def disk_problems(ctl, member: str) -> list[str]:
    return [each["text"] for each in json.loads(ctl(member, "status", "--json"))["problems"] if each["kind"] == "disk"]


class Site(ManagedCluster):
    """The GTM and one edge have their state, identity, keyring, audit log and load file on the disk."""

    def __init__(self, folder, disk: HungDisk):
        super().__init__(folder)
        self.disk = disk
        self.add_region("eu-west", 2)
        self.add_gtm(GTM)
        self.files["edge.yaml"]["stores"] = [{"name": "main", "memory": "16MiB"}]
        self.routes.insert(0, {"path": {"exact": "/page"}, "proxy": {"pool": "app"}, "cache": {"store": "main"}})
        self.set_page("0")
        (disk.path / "load").write_text("1")
        self.edges[EDGE].config["node"]["capacity"] = {"metric": {"file": str(disk.path / "load"), "limit": 100}}
        for program in self.gtms[GTM], self.edges[EDGE]:
            home, config = disk.path / program.name, program.config
            shutil.copytree(config["cluster"]["identity"], home / "identity")
            (home / "state").mkdir()
            config["cluster"].update(identity=str(home / "identity"), keyring=shutil.copy(config["cluster"]["keyring"], str(home)))
            config["state_directory"] = str(home / "state")
            config["admin"]["audit_log"] = str(home / "audit.log")
            program.write_config()

    def set_page(self, text: str) -> None:
        for origin in self.origins.values():
            origin.answers["/page"] = plain(text, Cache_Control="max-age=1000")

    def stored(self, name: str) -> bytes:
        path = self.disk.stored / name
        return path.read_bytes() if path.exists() else b""

    def await_recovery(self) -> None:
        self.disk.set("ok")
        until(lambda: not any(disk_problems(self.ctl, name) for name in (GTM, EDGE)), "no disk is reported", DEADLINE_S, 0.5)


@pytest.fixture(scope="module")
def deployed(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    with HungDisk(folder / "disk") as disk:
        site = Site(folder, disk)
        try:
            yield site.deploy()
        finally:
            disk.set("ok")
            site.stop()


@pytest.fixture
def site(deployed):
    yield deployed
    deployed.await_recovery()
    assert not any(program.says("cluster.report_stale") for program in deployed.programs)


@pytest.mark.parametrize("mode", ["hang", "hang-fsync", "hang-rename", "refuse", "read-only"])
def test_changes_apply_unsaved_and_the_latest_is_saved_later(site, mode):
    assert site.get(WITNESS, "/page")[0] == site.get(EDGE, "/page")[0] == 200
    site.disk.set(mode)
    origin = next(iter(site.origins.values())).address
    for reason in "older", f"newer {mode}":
        assert UNSAVED in site.ctl(EDGE, "drain", "origin", "app", origin, "--reason", reason)
        assert UNSAVED in site.ctl(GTM, "override", "eu-west", "up", "--reason", reason)
    assert UNSAVED in site.ctl(EDGE, "pool", "set", "app", origin, "--weight", "1")
    token = json.loads(site.ctl(GTM, "token", "create", "--role", "edge", "--region", "eu-west", "--json"))
    assert token["unsaved"]
    for name in GTM, EDGE:
        until(lambda: any(f"{site.disk.path}/{name}/state" in text for text in disk_problems(site.ctl, GTM)),
              f"status names the state directory of {name}", DEADLINE_S, 0.5)
        admin_get(site.admin(name), "/livez")

    site.disk.set("ok")
    until(lambda: reason.encode() in site.stored(f"{EDGE}/state/drains.json"), "the drain is saved", DEADLINE_S)
    until(lambda: reason.encode() in site.stored(f"{GTM}/state/steering.orders"), "the override is saved", DEADLINE_S)
    until(lambda: token["id"].encode() in site.stored(f"{GTM}/identity/tokens.json"), "the token is saved", DEADLINE_S)
    site.await_recovery()
    assert reason.encode() in site.stored(f"{EDGE}/state/drains.json"), "no older write has landed since"
    assert UNSAVED not in site.ctl(EDGE, "undrain", "origin", "app", origin)


@pytest.mark.parametrize("mode", ["hang", "hang-write"])
def test_purges_spread_and_a_rollout_is_refused(site, mode):
    assert site.get(WITNESS, "/page")[0] == site.get(EDGE, "/page")[0] == 200
    journal = site.stored(f"{EDGE}/identity/events")
    site.disk.set(mode)
    site.set_page(mode)
    site.ctl(EDGE, "purge", f"http://{WWW}/page")
    for name in EDGE, WITNESS:
        until(lambda: site.get(name, "/page") == (200, mode), f"{name} has purged the page", DEADLINE_S)
    site.set_version(mode)
    assert "disk does not respond" in site.apply("--stage-wait", "0s", status=1)
    assert site.in_dns("eu-west") == {EDGE, WITNESS}

    site.await_recovery()
    until(lambda: len(site.stored(f"{EDGE}/identity/events")) > len(journal), "the purge is saved", DEADLINE_S)
    site.apply("--stage-wait", "0s")
    assert site.versions() == {mode}


def test_a_new_gossip_key_is_confirmed_only_once_it_is_saved(site):
    def holders(member: str) -> list[int]:
        return [secret["members"] for secret in json.loads(site.ctl(member, "keyring", "list", "--json"))["secrets"]]

    site.disk.set("hang-fsync")
    site.ctl(WITNESS, "keyring", "install")
    until(lambda: all(len(holders(name)) == 2 and disk_problems(site.ctl, name) for name in (GTM, EDGE)),
          "the members have the key in memory", DEADLINE_S, 0.5)
    assert holders(WITNESS) == [3, 1]
    site.disk.set("slow")  # each save outlasts the cluster thread's limit
    until(lambda: holders(WITNESS) == [3, 3], "all members have saved the key", DEADLINE_S, 0.5)


def test_status_reports_a_disk_that_returns_nonsense(site):
    site.disk.set("nonsense")
    until(lambda: any(f"{site.disk.path}/{EDGE}/state" in text for text in disk_problems(site.ctl, GTM)),
          "status names the state directory", DEADLINE_S, 0.5)
    assert site.in_dns("eu-west") == {EDGE, WITNESS}


def test_a_read_only_identity_directory_is_not_reported(empty_cluster):
    site = empty_cluster
    site.add_region("eu-west", 1)
    program = site.edges[EDGE]
    state, identity = program.folder / "state", program.config["cluster"]["identity"]
    state.mkdir()
    program.config["state_directory"] = str(state)
    program.write_config()
    try:
        for path in identity, state:
            subprocess.run(["mount", "--bind", "-o", "ro", path, path], check=True)
        program.start()
        problems = until(lambda: disk_problems(site.ctl, EDGE), "the state directory is reported", DEADLINE_S, 0.5)
        assert not any(identity in text for text in problems)
    finally:
        subprocess.run(["umount", "-l", identity, state])


@pytest.fixture
def disk(tmp_path):
    with HungDisk(tmp_path / "disk") as disk:
        yield disk


@pytest.fixture
def edge(tmp_path, disk):
    """Each file that it watches has a directory of its own on the disk."""
    edge = OneEdge(tmp_path)
    files = {"guard": "192.0.2.0/24\n", "include": "{}",
             "origins": json.dumps({"origins": [{"address": edge.origin.address}]})}
    for name, text in files.items():
        (disk.path / name).mkdir()
        (disk.path / name / "file.yaml").write_text(text)
    (disk.path / "state").mkdir()
    config = edge.program.config
    config.update(state_directory=str(disk.path / "state"), include=[str(disk.path / "include/*.yaml")])
    config["process"]["watch"] = True
    config["guards"] = [{"name": "ban", "access": [{"name": "listed", "lists": [str(disk.path / "guard/file.yaml")]}]}]
    config["pools"] = [{"name": "app", "discover": {"file": str(disk.path / "origins")}, "health_check": {
        "http": {"path": "/health"}, "interval": "100ms", "timeout": "10s", "rise": 1, "fall": 1}}]
    config["services"][0]["routes"] += [{"path": {"prefix": "/page"}, "proxy": {"pool": "app"}, "guards": ["ban"]}]
    edge.origin.answers["/page"] = plain("page")
    edge.program.write_config()
    yield edge.start()
    disk.set("ok")
    edge.stop()


def test_watched_files_on_a_hung_disk_keep_their_content(edge, disk):
    def page_status() -> int:
        return int(edge.ask(b"GET /page HTTP/1.1\r\n" + HOST + b"Connection: close\r\n\r\n").split()[1])

    disk.set("hang")
    for name in "state", "guard":
        until(lambda: any(str(disk.path / name) in text for text in disk_problems(edge.cluster.ctl, EDGE)),
              f"status names the directory {name}", DEADLINE_S, 0.5)
    assert page_status() == 200
    edge.origin.answers["/health"] = lambda seen, peer: peer.sock.close()
    until(lambda: edge.metric("meridian_edge_origins_up") == 0, "the health check fails", DEADLINE_S)
    assert edge.metric("meridian_config_reloads_total") == 0

    (disk.stored / "guard/file.yaml").write_text("127.0.0.0/8\n")
    (disk.stored / "include/more.yaml").write_text("{}")
    disk.set("ok")
    until(lambda: page_status() == 403, "the changed list applies", DEADLINE_S)
    until(lambda: edge.metric("meridian_config_reloads_total") == 1, "the new included file is loaded", DEADLINE_S)
    until(lambda: not disk_problems(edge.cluster.ctl, EDGE), "no disk is reported", DEADLINE_S, 0.5)
    assert not edge.program.says("cluster.report_stale")


def test_a_log_file_on_a_hung_disk_blocks_no_other_thread(tmp_path, disk):
    edge = OneEdge(tmp_path, log={"target": "file", "file": str(disk.path / "edge.log")})
    try:
        edge.start()
        disk.set("hang")
        edge.cluster.ctl(EDGE, "drain", "edge", "--reason", "while hung")
        edge.program.signal(signal.SIGUSR1)
        until(lambda: any(str(disk.path) in text for text in disk_problems(edge.cluster.ctl, EDGE)),
              "status names the directory", DEADLINE_S, 0.5)
        disk.set("ok")
        until(lambda: "edge.drain" in (disk.stored / "edge.log").read_text(), "the queued line is written", DEADLINE_S)
        disk.set("hang")
        assert edge.program.stop(DEADLINE_S) == 0
    finally:
        disk.set("ok")
        edge.stop()


def test_a_slow_disk_fails_no_save(edge, disk):
    # FUSE locks a directory while it is synced, so a second save there would add its delay. The next is 10 s away.
    until((disk.stored / "state/history").exists, "the history is saved", DEADLINE_S)
    disk.set("slow")
    assert UNSAVED not in edge.cluster.ctl(EDGE, "drain", "edge", "--reason", "slow")
    assert "slow" in (disk.stored / "state/drains.json").read_text()


def test_shutdown_does_not_wait_for_a_hung_disk(edge, disk):
    disk.set("hang")
    edge.program.signal(signal.SIGHUP)  # the thread that reads the configuration blocks
    until(lambda: disk_problems(edge.cluster.ctl, EDGE), "the disk is reported", DEADLINE_S, 0.5)
    edge.program.signal(signal.SIGTERM)
    assert edge.program.wait(DEADLINE_S) == 1
    assert edge.program.says("process.exit_forced")
