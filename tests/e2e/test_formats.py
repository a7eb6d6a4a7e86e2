# SPDX-License-Identifier: Apache-2.0
"""Stored files from a later release (docs/reference/formats.md): unknown keys are skipped, newer formats left untouched."""
import json
import pathlib
import shutil
from collections.abc import Iterator

import pytest

from clients import curl
from cluster import WWW, Cluster
from name_site import ZONE, NameSite
from ports import free_port
from primary import Primary
from program import NotReady, run_tool
from signed_site import make_key
from update_site import UpdateSite, error_text, rcode
from wait import until

NEWER = b"version 2\nsomething else"
NEWER_JSON = b'{"version": 2, "something": "else"}'
EDGE, GTM = "eu-west-1", "gtm-1"


class NewerFiles:
    """Files of format 2, which must stay as they are."""

    def __init__(self, folder: pathlib.Path, contents: dict[str, bytes]):
        self.files = {folder / name: content for name, content in contents.items()}
        for path, content in self.files.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
            path.chmod(0o600)

    def unreported(self, log: str) -> list[pathlib.Path]:
        return [path for path in self.files if f"format.newer file={path} version=2 supported=1" not in log]

    def check(self, log: str) -> None:
        assert not self.unreported(log), log[-3000:]
        assert "run the release that wrote it, or move the file away" in log
        assert {path: path.read_bytes() for path in self.files} == self.files


@pytest.fixture(scope="module")
def template(tmp_path_factory) -> Iterator[Cluster]:
    cluster = Cluster(tmp_path_factory.mktemp("formats"))
    cluster.add_region("eu-west", 1)
    cluster.add_gtm(GTM)
    for name in (EDGE, GTM):
        shutil.copytree(cluster.folder / name / "identity", cluster.folder / name / "identity.fresh")
    shutil.copytree(cluster.keys, cluster.folder / "keys.fresh")
    yield cluster
    cluster.stop()


@pytest.fixture
def site(template: Cluster, tmp_path) -> Iterator[Cluster]:
    """An edge and a GTM, not started, with fresh identities and state directories below tmp_path."""
    configs = {program.name: json.dumps(program.config) for program in template.programs}
    for program in template.programs:
        (tmp_path / program.name).mkdir()
        program.config["state_directory"] = str(tmp_path / program.name)
        program.write_config()
    yield template
    for program in template.programs:
        program.shut_down()
        program.config = json.loads(configs[program.name])
    for folder in (template.keys, *(program.folder / "identity" for program in template.programs)):
        shutil.rmtree(folder)
        shutil.copytree(f"{folder}.fresh", folder)


def test_unknown_keys_are_skipped(site, tmp_path):
    edge, state, later = site.edges[EDGE], tmp_path / EDGE, {"later": {"nested": [1]}}
    origin = next(iter(site.origins.values()))
    port = origin.address.split(":")[1]
    for name, content in {
        "origins.json": {"version": 1, "servers": [{"pool": "app", "address": origin.address, "weight": 7, **later}]},
        "discovered-app.json": {"origins": [{"address": f"saved.test:{port}", **later}]},
        "addresses.json": {"addresses": [{"pool": "app", "server": f"saved.test:{port}",
                                          "address": f"127.0.0.2:{port}", **later}]},
    }.items():
        (state / name).write_text(json.dumps({**content, **later}))
    (state / "drains.json").write_text(json.dumps([{"reason": "a new kernel", **later}]))
    with open(site.keys / "cluster.keys", "a") as keyring:
        keyring.write("version 1\nlater keyword\n")
    edge.config["pools"][0]["discover"] = {"file": str(tmp_path / "missing")}
    edge.config["resolver"] = {"servers": [f"127.0.0.1:{free_port()}"], "timeout": "100ms", "tries": 1}
    edge.write_config()
    edge.start()
    weights = {origin["address"]: origin["weight"] for origin in site.status(EDGE)["pools"][0]["origins"]}
    assert weights == {origin.address: 7, f"127.0.0.2:{port}": 1}
    assert "a new kernel" in site.ctl(EDGE, "drain", "list")


def test_newer_state_survives_a_run_with_saves(site, tmp_path):
    edge, gtm = site.edges[EDGE], site.gtms[GTM]
    origin = next(iter(site.origins.values()))
    (tmp_path / "list.json").write_text(json.dumps({"origins": [{"address": "localhost:" + origin.address.split(":")[1]}]}))
    edge.config["pools"][0]["discover"] = {"file": str(tmp_path / "list.json")}
    edge.config["admin"]["audit_log"] = str(tmp_path / EDGE / "audit.log")
    edge.config["stores"] = [{"name": name, "memory": "16MiB", "disk": {"path": str(tmp_path / EDGE / name), "size": "256MiB"}}
                             for name in "abc"]
    edge.config["acme"] = {"directory": f"https://127.0.0.1:{free_port()}/", "agree_to_terms": True, "certificates": [
        {"name": name, "hosts": [f"{name}.{WWW}"]} for name in "abc"]}
    edge.config["listeners"][1]["tls"]["certificates"] += [{"acme": name} for name in "abc"]
    gtm.config["dns"]["zones"][0]["dnssec"] = {"keys": str(tmp_path / "keys"), "policy": "csk"}
    (tmp_path / "keys").mkdir()
    files = {
        edge: [NewerFiles(tmp_path / EDGE, {
            **dict.fromkeys(("origins.json", "addresses.json", "discovered-app.json", "drains.json", "usual.json", "acme/a.json"),
                            NEWER_JSON),
            "acme/b.pem": NEWER, "acme/account.key": NEWER, "audit.log": b'{"after": ""}\n' + NEWER_JSON + b"\n",
            "history": NEWER, "a/store": b"mDisk2\n", "b/00000001.seg": b"mDr2" + bytes(60), "c/purges": NEWER}),
            NewerFiles(edge.folder / "identity", {"remembered": NEWER, "cluster.keys": b"# keyring\nversion 2\n"})],
        gtm: [NewerFiles(tmp_path / GTM, {
            **dict.fromkeys(("steering.orders", "steering.gates", "steering.latency", "steering.reachable"), NEWER),
            "drills.json": NEWER_JSON, "signatures-meridian.example.": b"meridian signatures 2\n"})]}
    (tmp_path / EDGE / "a/00000001.seg").write_bytes(b"a segment")
    for program in files:
        program.write_config()
    site.start()
    until(lambda: site.sees_all(GTM), "the members know each other")
    for _ in range(5):  # the edge saves what is usual when it stops
        curl(f"http://{site.http(EDGE)}/", "-H", f"Host: {WWW}")
    assert "origin.unsaved" in site.ctl(EDGE, "pool", "add", "app", "127.0.0.1:1", "--backup")
    assert "edge.drains" in site.ctl(EDGE, "drain", "edge", EDGE)
    site.override(GTM, "eu-west", "up")
    site.ctl(GTM, "drill", "incident", "open", "--reason", "a test")
    until(lambda: not any(group.unreported(edge.log()) for group in files[edge]), "every file is reported", 60)
    for program, groups in files.items():
        assert program.stop() == 0
        for group in groups:
            group.check(program.log())
    assert (tmp_path / EDGE / "a/00000001.seg").read_bytes() == b"a segment"


@pytest.mark.parametrize("name", (f"{EDGE}/identity/member.key", f"{EDGE}/identity/member.crt", f"{EDGE}/identity/incarnation",
                                  f"{EDGE}/identity/evictions", f"{EDGE}/identity/events", "keys/cluster.keys"))
def test_a_member_does_not_start_without_its_identity(site, name):
    files = NewerFiles(site.folder, {name: NEWER})
    with pytest.raises(NotReady):
        site.edges[EDGE].start()
    files.check(site.edges[EDGE].log())


@pytest.mark.parametrize("name", ("keys/cluster.key", "keys/serial", "out/member.key", "out/member.crt"))
def test_admit_stops_at_a_newer_file(tmp_path, name):
    run_tool("meridianctl", "cluster", "init", tmp_path / "keys")
    files = NewerFiles(tmp_path, {name: NEWER})
    files.check(run_tool("meridianctl", "cluster", "admit", tmp_path / "keys", "--name", "a", "--region", "b",
                         "--role", "edge", "--out", tmp_path / "out", status=1))


def test_evict_stops_at_a_newer_list(tmp_path):
    run_tool("meridianctl", "cluster", "init", tmp_path)
    files = NewerFiles(tmp_path, {"evictions": NEWER})
    files.check(run_tool("meridianctl", "cluster", "evict", tmp_path, "0123456789abcdef",
                         "--admin", f"unix:{tmp_path}/admin.sock", status=1))


@pytest.mark.parametrize("words, content", ((("audit", "verify"), b'{"after": ""}\n' + NEWER_JSON + b"\n"),
                                            (("drill", "report"), b'{"report": 2}')))
def test_meridianctl_names_the_version_of_a_newer_file(tmp_path, words, content):
    files = NewerFiles(tmp_path, {"file.json": content})
    files.check(run_tool("meridianctl", *words, tmp_path / "file.json", status=1))


def test_a_newer_dnssec_key_is_not_loaded(tmp_path):
    private = make_key(tmp_path / "keys", "ED25519", "-k").with_suffix(".private")
    site = NameSite(tmp_path)
    site.gtm.config["dns"]["zones"][0]["dnssec"] = {"keys": str(private.parent)}
    site.gtm.write_config()
    files = NewerFiles(private.parent, {private.name: private.read_bytes().replace(b"format: v1.", b"format: v2.")})
    with pytest.raises(NotReady):
        site.gtm.start()
    files.check(site.gtm.log())


def test_a_transfer_does_not_replace_a_newer_zone_file(tmp_path):
    text = f"{ZONE}. 3600 SOA ns1.{ZONE}. hostmaster.{ZONE}. 7 7200 2 1209600 300\n{ZONE}. 3600 NS ns1.example.\n"
    with Primary(text) as primary:
        site = NameSite(tmp_path)
        site.gtm.config["dns"]["zones"][0]["primaries"] = [{"address": primary.server}]
        site.gtm.write_config()
        files = NewerFiles(tmp_path, {"zone": NEWER})
        with site:
            until(lambda: site.gtm.says("zone.pull"), "the transferred zone is not stored")
        files.check(site.gtm.log())


def test_newer_serials_are_kept_and_damaged_ones_are_replaced(tmp_path):
    with UpdateSite(tmp_path) as site:
        gtm, = site.gtms
        files = NewerFiles(gtm.state, {"serials.json": NEWER_JSON})
        gtm.start().write_zone(serial=1)
        gtm.reload()
        assert gtm.serial() == 101 and gtm.stop() == 0
        files.check(gtm.log())
        (gtm.state / "serials.json").write_text("{")
        assert gtm.start().serial() == 1 and gtm.stop() == 0
        assert "serials are damaged" in gtm.log() and json.loads((gtm.state / "serials.json").read_text())["zones"]


def test_a_newer_update_journal_is_neither_loaded_nor_replaced(tmp_path):
    with UpdateSite(tmp_path) as site:
        gtm, = site.start()
        gtm.add("first", "A", "192.0.2.1")
        assert gtm.journal().read_bytes().startswith(b"version 1\n")
        files = NewerFiles(gtm.journal().parent, {gtm.journal().name: NEWER})
        response = gtm.try_add("second", "A", "192.0.2.2")
        assert rcode(response) == "SERVFAIL" and "newer format" in error_text(response)
        gtm.reload()
        assert gtm.records("first") == ["192.0.2.1"]
        assert gtm.stop() == 0
        files.check(gtm.log())
        assert "newer format" in gtm.check(status=78)
        with pytest.raises(NotReady):
            gtm.start()
        files.check(gtm.log())
