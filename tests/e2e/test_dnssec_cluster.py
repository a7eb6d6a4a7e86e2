# SPDX-License-Identifier: Apache-2.0
"""The GTMs of a cluster share their DNSSEC keys. The tests of `cluster` build on each other."""
import concurrent.futures
import json
import pathlib
import signal
import subprocess
import time

import dns.rcode
import pytest

from cluster import WWW, ZONE_NAME
from program import run_tool
from signed_cluster import SignedCluster
from signed_site import ZONE, SignedSite
from wait import until

FAST = {"dnskey_ttl": "1s", "max_zone_ttl": "1s", "parent_ds_ttl": "1s", "propagation_delay": "0s"}
NOT_COPIED = "no other GTM has copied it yet"
TEXT = "$TTL 1\n@ SOA ns.example.net. admin.example.net. 1 3600 600 86400 1\n@ NS ns.example.net.\n"


def make_key(folder: pathlib.Path, zone: str, algorithm: str = "ECDSAP256SHA256") -> int:
    folder.mkdir(exist_ok=True)
    return int(subprocess.check_output(["ldns-keygen", "-k", "-a", algorithm, zone], cwd=folder).split(b"+")[-1])


def files_with(folder: pathlib.Path, text: bytes) -> list[pathlib.Path]:
    return [path for path in folder.rglob("*") if path.is_file() and text in path.read_bytes()]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = SignedCluster(tmp_path_factory.mktemp("keys"), 2)
    for gtm in cluster.gtms.values():
        gtm.config["rollout"] = {"directories": [str(gtm.folder / "state/data")]}
        gtm.write_config()
    cluster.files["zones/main.zone"] = TEXT
    cluster.zones[0]["steer"][0]["ttl"] = "1s"
    cluster.zones[0]["secondaries"] = [{"address": "127.0.0.1:1"}]
    cluster.zones.append({"name": "0/26.first.example", "file": "zones/main.zone", "dnssec": {"policy": "csk"}})
    try:
        yield cluster.deploy()
    finally:
        cluster.stop()


def test_the_first_revision_may_sign(cluster):
    assert len(cluster.common_tags("0/26.first.example")) == 1


def test_one_line_signs_a_zone_and_no_query_fails(cluster):
    def answers_until_done() -> bool:
        rcodes.update(cluster.ask(gtm, WWW, "A").rcode() for gtm in cluster.gtms)
        return rollout.done()

    rcodes: set[int] = set()
    cluster.zones[0]["dnssec"] = {"policy": "ksk-and-zsk", **FAST}
    cluster.rollout("plan", cluster.write_directory())
    assert not list(cluster.folder.glob(f"*/state/dnssec/{ZONE_NAME}*"))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        rollout = pool.submit(cluster.apply)
        until(answers_until_done, "the rollout ends", 240)
    rollout.result()
    assert rcodes == {dns.rcode.NOERROR}
    assert len(cluster.common_tags()) == 2 and len(cluster.common_tags(rdtype="CDNSKEY")) == 1
    assert not files_with(cluster.folder / "eu-west-1", b"PrivateKey")


def test_imported_keys_reach_all_gtms(cluster, tmp_path):
    zone, old, other = "moved.example", tmp_path / "old", tmp_path / "other"
    tag = make_key(old, zone, "RSASHA256")
    make_key(other, zone)
    for path in old.iterdir():
        path.write_bytes(b"\xef\xbb\xbf" + path.read_bytes().replace(b"\n", b"\r\n"))
    assert "straight to a GTM" in cluster.ctl("eu-west-1", "dnssec", "import", zone, *old.iterdir(), status=1)
    assert "a DNSKEY of the zone" in cluster.ctl("gtm-2", "dnssec", "import", "a.example", *old.iterdir(), status=1)
    cluster.ctl("gtm-2", "dnssec", "import", zone, *old.iterdir())
    assert (cluster.folder / f"gtm-1/state/dnssec/{zone}.json").exists()
    assert "--replace" in cluster.ctl("gtm-1", "dnssec", "import", zone, *other.iterdir(), status=1)
    cluster.zones.append({"name": zone, "file": "zones/main.zone", "dnssec": {"keys": "${state_directory}/data/keys"}})
    cluster.apply("--stage-wait", "0s")
    assert cluster.common_tags(zone) == {tag}
    assert "Private" not in cluster.gtms["gtm-2"].log() + str(cluster.audit("gtm-2"))


def test_a_rollover_waits_for_a_missing_gtm_and_survives_a_lost_disk(cluster):
    old = cluster.common_tags()
    cluster.gtms["gtm-2"].shut_down()
    assert NOT_COPIED in cluster.ctl("gtm-1", "dnssec", "rollover", ZONE_NAME, status=1)
    cluster.await_problem("gtm-1", "waits for gtm-2, which is unreachable")
    assert cluster.tags("gtm-1") == old
    cluster.replace("gtm-2")
    cluster.await_members(cluster.managed)
    cluster.common_tags("moved.example")
    tag = until(lambda: cluster.report("gtm-2")["awaits_ds_of"], "the new DS is offered", 60, 0.2)
    with cluster.gtms["gtm-1"].paused():
        assert NOT_COPIED in cluster.ctl("gtm-2", "dnssec", "ds-seen", ZONE_NAME, tag, status=1)
    cluster.await_members(cluster.managed)
    cluster.ctl("gtm-2", "dnssec", "ds-seen", ZONE_NAME, tag)
    cluster.gtms["gtm-2"].kill()
    cluster.replace("gtm-2")
    cluster.await_members(cluster.managed)
    until(lambda: not cluster.common_tags() & old, "the old keys are gone", 60, 0.2)
    assert len(cluster.common_tags()) == 2


def test_another_signer_holds_a_scheduled_rollover(cluster):
    def steps(gtm: str) -> set[str]:
        return {key["next"] for key in cluster.report(gtm)["keys"]} - {None}

    until(lambda: all(len(cluster.report(gtm)["keys"]) == 2 for gtm in cluster.gtms), "a longer delay prolongs no old key", 60, 0.2)
    signers = cluster.signers("gtm-1")
    cluster.zones[0]["dnssec"]["propagation_delay"] = "1h"
    cluster.apply("--stage-wait", "0s")
    cluster.ctl("gtm-1", "dnssec", "rollover", ZONE_NAME, "--zsk")
    until(lambda: steps("gtm-2") == {"signs", "retired"}, "the rollover is scheduled", 60, 0.2)
    cluster.files["zones/main.zone"] += "@ DNSKEY 256 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n"
    cluster.zones[0]["dnssec"]["propagation_delay"] = "0s"
    cluster.apply("--stage-wait", "0s")
    for gtm in cluster.gtms:
        cluster.await_problem(gtm, f"meridianctl dnssec confirm {ZONE_NAME}")
        assert not steps(gtm) and cluster.signers(gtm) == signers and not cluster.tags(gtm, rdtype="CDNSKEY")
    tag = cluster.report("gtm-2")["awaits_handover_of"]
    cluster.ctl("gtm-2", "dnssec", "confirm", ZONE_NAME, tag)
    until(lambda: cluster.signers("gtm-1") == {tag} and not cluster.common_tags() & signers, "the new ZSK took over", 60, 0.2)
    cluster.files["zones/main.zone"] = TEXT  # with the next rollout


def test_a_gtm_without_keys_invents_none(cluster):
    del cluster.zones[2]
    cluster.apply("--stage-wait", "0s")
    old = cluster.common_tags()
    assert "not lost" in cluster.ctl("gtm-1", "dnssec", "reset", ZONE_NAME, status=1)
    assert "is alive" in cluster.ctl("gtm-1", "dnssec", "forget", "gtm-2", status=1)
    cluster.gtms["gtm-2"].shut_down()
    cluster.replace("gtm-1")
    cluster.await_problem("gtm-1", f"meridianctl dnssec reset {ZONE_NAME}")
    cluster.ctl("gtm-1", "dnssec", "forget", "gtm-2")
    cluster.gtms["gtm-1"].shut_down()
    run_tool("meridian-gtm", "--check", cluster.gtms["gtm-1"].path)
    cluster.gtms["gtm-1"].start()
    assert cluster.fails("gtm-1") and not files_with(cluster.folder / "gtm-1/state/dnssec", b"PrivateKey")
    assert not cluster.ask("gtm-1", rdtype="AXFR").answer

    cluster.ctl("gtm-1", "dnssec", "reset", ZONE_NAME)
    assert not cluster.common_tags(rdtype="CDNSKEY") & old
    new = cluster.tags("gtm-1")
    assert "RRSIG" in str(cluster.ask("gtm-1", rdtype="AXFR"))
    cluster.gtms["gtm-2"].start()
    assert cluster.common_tags() == new
    assert cluster.common_tags("0/26.first.example")
    assert list((cluster.folder / "gtm-2").rglob("*.private.replaced"))


def test_an_import_replaces_the_keys_of_a_removed_zone(cluster, tmp_path):
    zone = cluster.zones.pop(1)
    cluster.await_members(cluster.managed)
    cluster.apply("--stage-wait", "0s")
    tag = make_key(tmp_path, "a.example")
    for path in tmp_path.glob("*.key"):  # ldns-keygen cannot write a name with a slash
        path.write_text(path.read_text().replace("a.example", zone["name"]))
    for gtm in cluster.gtms:
        cluster.ctl(gtm, "dnssec", "import", zone["name"], *tmp_path.iterdir(), "--replace")
    cluster.zones.append({**zone, "dnssec": {"policy": "files"}})
    cluster.apply("--stage-wait", "0s")
    assert cluster.common_tags(zone["name"]) == {tag}


def test_a_restart_needs_no_cluster(cluster):
    tags = cluster.common_tags()
    for member in cluster.programs:
        member.shut_down()
    cluster.gtms["gtm-2"].start()
    assert cluster.tags("gtm-2") == tags


def test_gtms_with_plain_files(tmp_path):
    """One zone is new, one has different keys at each GTM, and one has a shared directory."""
    cluster = SignedCluster(tmp_path, 2, plain=("gtm-1", "gtm-2", "eu-west-1"))
    (tmp_path / "text").write_text(TEXT)
    split = {make_key(gtm.folder / "own", "split.example") for gtm in cluster.gtms.values()}
    shared = make_key(tmp_path / "mount", "shared.example")
    for gtm in cluster.gtms.values():
        gtm.config["dns"]["zones"] = [
            {"name": name, "file": str(tmp_path / "text"), "dnssec": {"policy": "csk", **FAST, **keys}}
            for name, keys in (("shared.example", {"keys": str(tmp_path / "mount")}),
                               ("split.example", {"keys": "own"}), ("new.example", {}))]
        gtm.write_config()
    try:
        cluster.start()
        assert cluster.common_tags("split.example") == split
        assert len(cluster.common_tags("new.example")) == 1
        assert cluster.common_tags("shared.example") == {shared}
        cluster.ctl("gtm-2", "dnssec", "rollover", "shared.example")
        tag = until(lambda: cluster.report("gtm-1")["awaits_ds_of"], "the new DS is offered", 60, 0.2)
        cluster.ctl("gtm-1", "dnssec", "ds-seen", "shared.example", tag)
        until(lambda: len(list((tmp_path / "mount").glob("K*"))) == 3, "only the new key and the .ds file remain", 60)
        assert cluster.common_tags("shared.example") == {tag}
    finally:
        cluster.stop()


def plain_pair(folder: pathlib.Path, zone: str) -> tuple[SignedCluster, int]:
    """Two GTMs with plain files, and the tag of a key that only gtm-2 has."""
    cluster = SignedCluster(folder, 2, plain=("gtm-1", "gtm-2", "eu-west-1"))
    (folder / "text").write_text(TEXT)
    for gtm in cluster.gtms.values():
        (gtm.folder / "own").mkdir()
        gtm.config["dns"]["zones"] = [
            {"name": zone, "file": str(folder / "text"), "dnssec": {"policy": "csk", "keys": "own"}}]
        gtm.write_config()
    return cluster, make_key(folder / "gtm-2/own", zone)


def test_the_first_import_waits_for_a_copy_through_a_binary_upgrade(tmp_path):
    cluster = SignedCluster(tmp_path, 2, plain=("gtm-1", "gtm-2", "eu-west-1"))
    make_key(tmp_path / "old", ZONE_NAME)
    try:
        cluster.start()
        until(lambda: cluster.sees_all("gtm-1"), "gtm-1 knows the other GTM")
        with cluster.gtms["gtm-2"].paused(), cluster.spawn_ctl("gtm-1", "dnssec", "import", ZONE_NAME, tmp_path / "old") as command:
            until(lambda: any((tmp_path / "gtm-1").rglob(f"{ZONE_NAME}.json")), "gtm-1 has stored the key")
            old = cluster.gtms["gtm-1"].process
            cluster.gtms["gtm-1"].start()
            assert old.wait(60) == 0
            assert command.wait(60) != 0
        until(lambda: any((tmp_path / "gtm-2").rglob(f"{ZONE_NAME}.json")), "gtm-2 has copied the key", 60)
    finally:
        cluster.stop()


def test_a_seed_that_starts_alone_creates_no_keys(tmp_path):
    cluster, tag = plain_pair(tmp_path, ZONE_NAME)
    seed = cluster.gtms["gtm-1"]
    del seed.config["cluster"]["join"]
    seed.write_config()
    try:
        seed.start()
        ready = time.monotonic() + 5  # the first keys of a new cluster take 3 s
        until(lambda: not cluster.fails("gtm-1") or time.monotonic() > ready, "the seed has had time to create keys")
        assert cluster.fails("gtm-1") and not files_with(seed.folder / "own", b"PrivateKey")
        cluster.gtms["gtm-2"].start()
        assert cluster.common_tags() == {tag}
    finally:
        cluster.stop()


def test_a_gtm_that_cannot_write_still_supplies_its_keys(tmp_path):
    cluster, tag = plain_pair(tmp_path, ZONE_NAME)
    (tmp_path / "gtm-2/own/.lock").mkdir()
    try:
        assert cluster.start().common_tags() == {tag}
    finally:
        cluster.stop()


def test_the_maximum_generation_does_not_spread(tmp_path):
    cluster, _ = plain_pair(tmp_path, ZONE_NAME)
    honest, other = cluster.gtms.values()
    try:
        cluster.start().common_tags()
        other.shut_down()
        (path,) = other.folder.rglob(f"{ZONE_NAME}.json")
        path.write_text(json.dumps({**json.loads(path.read_text()), "generation": 2 ** 63 - 1}))
        other.start()
        until(lambda: "100 years ahead" in honest.log(), "gtm-1 refuses the key set", 60)
        other.shut_down()
        tag = make_key(tmp_path / "new", ZONE_NAME)
        assert NOT_COPIED in cluster.ctl("gtm-1", "dnssec", "import", ZONE_NAME, *(tmp_path / "new").iterdir(), "--replace", status=1)
        path.unlink()
        other.start()
        until(lambda: cluster.common_tags() == {tag}, "only the imported key remains", 60, 0.2)
        cluster.ctl("gtm-1", "dnssec", "rollover", ZONE_NAME)
        until(lambda: len(cluster.common_tags()) == 2, "a rollover starts", 60, 0.2)
    finally:
        cluster.stop()


def test_the_root_zone_shares_its_keys(tmp_path):
    cluster, tag = plain_pair(tmp_path, ".")
    try:
        assert cluster.start().common_tags(".") == {tag}
    finally:
        cluster.stop()


def test_a_standalone_gtm_takes_a_step_that_is_due_when_it_loads(tmp_path):
    def ctl(*words: object, status: int = 0) -> str:
        return run_tool("meridianctl", "dnssec", *words, "--admin", f"unix:{tmp_path}/admin.sock", status=status)

    site = SignedSite(tmp_path, "nsec", [], policy="csk")
    del site.gtm.config["dns"]["zones"][0]["dnssec"]["keys"]
    site.gtm.write_config()
    assert "set `state_directory` or" in run_tool("meridian-gtm", "--check", site.gtm.path, status=78)
    site.gtm.config.update(state_directory=str(tmp_path), admin={"socket": str(tmp_path / "admin.sock")})
    site.gtm.write_config()
    run_tool("meridian-gtm", "--check", site.gtm.path)
    assert not (tmp_path / "dnssec").exists()
    try:
        site.start()
        keys = tmp_path / f"dnssec/{ZONE}.keys"
        old = set(keys.glob("*.private"))
        ctl("rollover", ZONE)
        assert "in progress" in ctl("rollover", ZONE, status=1)
        until(lambda: ctl().count("ECDSA") == 2, "the new key is published")
        (new,) = set(keys.glob("*.private")) - old
        new.write_text(new.read_text() + "DSPublish: 20260101000000\n")
        site.gtm.signal(signal.SIGHUP)
        until(lambda: all(not path.exists() or "Inactive" in path.read_text() for path in old), "the old key is retired")
    finally:
        site.stop()
