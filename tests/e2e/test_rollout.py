# SPDX-License-Identifier: Apache-2.0
"""`meridianctl rollout`: stages, automatic rollback, undo, and the directories and bundles that are refused."""
import collections
import contextlib
import copy
import datetime
import hashlib
import http.client
import json
import socket
import threading

import pytest

from clients import dig
from cluster import ZONE_NAME
from load import Load, tls_context
from managed_cluster import ManagedCluster
from member_peer import field, fields
from operator_keys import OperatorKey
from origin import Origin, plain
from ports import free_port
from program import run_tool
from wait import until

CANARY, NEIGHBOUR, FAR, PLAIN = "eu-west-1", "eu-west-2", "us-east-1", "us-east-2"
EDGES, GTMS = (CANARY, NEIGHBOUR, FAR), ("gtm-1", "gtm-2")
FAILED, ROLLED_BACK, FORBIDDEN, INVALID = 1, 2, 77, 78  # exit statuses
MAX_BUNDLE_BYTES = 32 << 20
SIGNATURE_BYTES = 64


@pytest.fixture(scope="module")
def deployed(tmp_path_factory):
    cluster = ManagedCluster(tmp_path_factory.mktemp("rollout"), plain=(PLAIN,))
    try:
        cluster.add_region("eu-west", 2)
        cluster.add_region("us-east", 2)
        for gtm in GTMS:
            cluster.add_gtm(gtm)
        for origin in cluster.origins.values():
            origin.answers["/load"] = plain("loaded")
        cluster.files["rollout.yaml"]["canary"] = CANARY
        yield cluster.deploy()
    finally:
        cluster.stop()


@pytest.fixture
def cluster(deployed, request):
    """The directory is the first revision's, except that /version is the test's name."""
    files = copy.deepcopy(deployed.files)
    deployed.set_version(request.node.name)
    yield deployed
    deployed.files = files


@contextlib.contextmanager
def nothing_changes(cluster):
    def observe():
        loads = {member.name: member.log().count("rollout.loaded") for member in cluster.programs}
        return cluster.rollouts()["head"]["id"], cluster.versions(), loads

    before = observe()
    yield
    assert observe() == before


@contextlib.contextmanager
def traffic(cluster):
    """Yields the count of each status by edge."""
    statuses = {edge: collections.Counter() for edge in EDGES}
    ended = threading.Event()

    def run(edge):
        while not ended.wait(0.02):
            try:
                statuses[edge][cluster.get(edge, "/load")[0]] += 1
            except (OSError, http.client.HTTPException) as error:
                statuses[edge][repr(error)] += 1

    threads = [threading.Thread(target=run, args=(edge,)) for edge in EDGES]
    for thread in threads:
        thread.start()
    try:
        until(lambda: all(counts[200] >= 30 for counts in statuses.values()), "every edge has traffic")
        yield statuses
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def loaded_by(cluster, number: int) -> set[str]:
    return {member.name for member in cluster.programs if f"rollout.loaded revision={number} " in member.log()}


def set_origins(cluster, address: str) -> None:
    for region in cluster.regions:
        cluster.files[f"regions/{region}/edge.yaml"]["pools"][0]["origins"] = [{"address": address}]


def post(cluster, target: str, body: bytes) -> tuple[int, str]:
    """To the coordinator's admin socket, without the checks of meridianctl."""
    connection = http.client.HTTPConnection("localhost")
    with socket.socket(socket.AF_UNIX) as connection.sock:
        connection.sock.settimeout(30)
        connection.sock.connect(str(cluster.folder / "gtm-1/admin.sock"))
        connection.request("POST", target, body)
        response = connection.getresponse()
        return response.status, response.read().decode()


def upload(cluster, bundle: bytes, named_after: bytes | None = None) -> tuple[int, str]:
    digest = hashlib.sha256(named_after or bundle).hexdigest()
    return post(cluster, f"/rollout/bundle?hash={digest}&size={len(bundle)}&offset=0", bundle)


def read_plan(path) -> tuple[bytes, bytes]:
    """The signed revision and the bundle."""
    _, revision, bundle = path.read_bytes().split(b"\n", 2)
    return bytes.fromhex(revision.split()[1].decode()), bundle


def write_plan(path, revision: bytes, bundle: bytes):
    path.write_bytes(b"meridian-plan 1\nrevision " + revision.hex().encode() + b"\n" + bundle)
    return path


# ---- automatic rollback ----

def test_a_change_that_breaks_requests_is_rolled_back_at_the_canary(cluster):
    broken = cluster.origins["broken"] = Origin("broken")  # its health check passes
    broken.answers["/load"] = plain("broken\n", "500 Internal Server Error")
    set_origins(cluster, broken.address)
    versions, head = cluster.versions(), cluster.rollouts()["head"]
    with traffic(cluster) as statuses:
        text = cluster.apply("--stage-wait", "60s", status=ROLLED_BACK)
    latest = cluster.rollouts()["latest"]
    assert latest["state"] == "rolled_back" and cluster.rollouts()["head"] == head
    assert all(word in latest["reason"] for word in (CANARY, "5xx", "service web")), latest["reason"]
    assert latest["reason"] in text and latest["reason"] in cluster.rollout("status")
    assert loaded_by(cluster, latest["number"]) == {CANARY}
    assert {edge: set(counts) for edge, counts in statuses.items()} == {CANARY: {200, 500}, NEIGHBOUR: {200}, FAR: {200}}
    assert cluster.versions() == versions and cluster.get(CANARY, "/load") == (200, "loaded")
    assert cluster.metric(CANARY, "meridian_rollout_last_successful") == 0


def test_a_wrong_origin_port_is_rolled_back_without_traffic(cluster):
    set_origins(cluster, f"127.0.0.1:{free_port()}")
    versions = cluster.versions()
    rollout = json.loads(cluster.apply("--json", status=ROLLED_BACK))["rollout"]
    assert rollout["state"] == "rolled_back" and CANARY in rollout["reason"] and "as down" in rollout["reason"]
    assert loaded_by(cluster, rollout["number"]) == {CANARY}
    assert cluster.versions() == versions
    cluster.settle()


def test_a_zone_that_breaks_answers_is_rolled_back_at_the_first_gtm(cluster):
    cluster.files["zones/main.zone"] = cluster.files["zones/main.zone"].replace("mail    IN", "post    IN")
    cluster.set_version(cluster.versions().pop())  # no edge changes, so the canary in rollout.yaml has no stage
    number = cluster.rollouts()["next"]["number"]

    def query_until_exit():
        if not loaded_by(cluster, number):  # earlier queries would stop the rollout at its check
            return False
        for gtm in GTMS:
            dig(cluster.dns(gtm), f"mail.{ZONE_NAME}", "A", *[f"mail.{ZONE_NAME}"] * 20)
        return process.poll() is not None

    with cluster.spawn_ctl("gtm-1", "rollout", "apply", cluster.write_directory(), "--wait", "--stage-wait",
                           "30s") as process:
        until(query_until_exit, "the rollout has ended", 120, 0.1)
    latest = cluster.rollouts()["latest"]
    assert process.returncode == ROLLED_BACK and "NXDOMAIN" in latest["reason"], latest
    assert len(loaded_by(cluster, latest["number"]) & set(GTMS)) == 1
    assert all(dig(cluster.dns(gtm), f"mail.{ZONE_NAME}").addresses == ["192.0.2.25"] for gtm in GTMS)


def test_a_change_that_takes_a_region_out_of_dns_is_rolled_back(cluster):
    cluster.set_version(cluster.versions().pop())
    region = next(region for region in cluster.files["gtm.yaml"]["regions"] if region["name"] == "us-east")
    region["addresses"] = ["192.0.2.0/24"]
    assert "reports region us-east as down" in cluster.apply("--stage-wait", "30s", status=ROLLED_BACK)
    cluster.settle()


# ---- a valid change ----

def test_a_valid_rollout_goes_in_stages_and_loses_no_request(cluster):
    cluster.set_version("new")
    cluster.files["zones/main.zone"] += "ns2 IN A 192.0.2.7\n"
    loads = [Load(cluster.https(edge), 2, tls_context(cluster.authority.ca)) for edge in EDGES]
    try:
        text = cluster.apply("--message", "add an address")
    finally:
        results = [load.end() for load in loads]
    assert all(done > 0 and not failed for done, failed in results), results
    assert cluster.versions() == {"new"}
    assert all("192.0.2.7" in dig(cluster.dns(gtm), f"ns2.{ZONE_NAME}").addresses for gtm in GTMS)
    assert "stage: " in text and "is complete" in text

    head = cluster.rollouts()["head"]
    assert head["message"] == "add an address"
    event = f"rollout.loaded revision={head['number']} on_trial=true"
    loaded_at = {member.name: datetime.datetime.fromisoformat(line.split()[0].replace("Z", "+00:00")).timestamp()
                 for member in cluster.programs for line in member.log().splitlines() if event in line}
    order = sorted(loaded_at, key=loaded_at.get)
    assert order[:3] == [CANARY, NEIGHBOUR, FAR] and sorted(order[3:]) == list(GTMS)
    assert all(loaded_at[later] - loaded_at[earlier] > 0.9 for earlier, later in zip(order, order[1:]))

    def audited(member):
        return [entry["target"].split("state=")[1] for entry in cluster.audit(member)
                if head["id"] in entry.get("target", "") and entry["who"] == f"operator {head['author']}"]

    assert audited(FAR) == ["on_trial"] and audited("gtm-1") == ["on_trial", "complete"]
    run_tool("meridianctl", "audit", "verify", cluster.folder / "gtm-1/audit.log")


def test_undo_restores_the_previous_revision_and_history_shows_it(cluster):
    versions, before = cluster.versions(), cluster.rollouts()["head"]
    cluster.apply("--stage-wait", "0s", at=FAR)
    assert cluster.versions() != versions
    cluster.rollout("undo", "--wait", at=NEIGHBOUR)
    assert cluster.versions() == versions

    undo, change = json.loads(cluster.rollout("history", "--json"))["history"][:2]
    assert (undo["restores"], undo["bundle"], undo["parent"]) == (before["number"], before["bundle"], change["id"])
    assert cluster.rollout("history").splitlines()[1].split()[:3] == [str(undo["number"]), "complete", "(current)"]
    members = json.loads(cluster.rollout("status", "--json", at=PLAIN))["members"]
    assert {member["name"]: member.get("revision") for member in members} == {
        **dict.fromkeys(cluster.managed, undo["number"]), PLAIN: None}
    assert cluster.rollout("status").count("up to date") == len(cluster.managed)
    assert cluster.metric(FAR, "meridian_rollout_revision") == undo["number"]


def test_undo_stops_a_running_rollout(cluster):
    versions = cluster.versions()
    cluster.rollout("apply", cluster.write_directory(), "--stage-wait", "1h")
    until(lambda: cluster.versions() != versions, "the canary runs the revision", 60)
    assert f"canary {CANARY}" in cluster.rollout("status")
    cluster.set_version("concurrent")
    assert "in progress" in cluster.apply(status=FAILED)
    cluster.rollout("undo", "--wait")
    assert cluster.versions() == versions and cluster.rollouts()["latest"]["state"] == "rolled_back"


def test_a_plan_shows_the_difference_and_changes_nothing(cluster):
    cluster.set_version("planned")
    history = cluster.rollouts()["history"]
    with nothing_changes(cluster):
        text = cluster.rollout("plan", cluster.write_directory())
        checks = json.loads(cluster.rollout("plan", cluster.directory, "--json"))["checks"]
    assert any(line.startswith("+") and "planned" in line for line in text.splitlines()), text
    results = {check["name"]: check["result"] for check in checks}
    assert [results[edge] for edge in (*EDGES, PLAIN)] == ["changes"] * 3 + ["not_checked"]
    assert cluster.rollouts()["history"] == history


def test_a_member_with_a_plain_file_is_left_alone(cluster):
    assert cluster.get(PLAIN, "/version") == (200, "origin=us-east-origin-1 path=/version\n")
    assert "rollout." not in cluster.edges[PLAIN].log() and PLAIN in cluster.in_dns("us-east")


# ---- refusals ----

@pytest.mark.parametrize("name, content, message", [
    (f"nodes/{FAR}/edge.yaml", "timeouts: {drain: soon}\n", f"nodes/{FAR}/edge.yaml:1:"),
    ("zones/main.zone", "www IN A nowhere\n", "zones/main.zone:1"),
    ("site.key", "-----BEGIN PRIVATE KEY-----\n", "private keys do not travel in bundles"),
    (f"nodes/{FAR}/edge.yaml", "admin: {allow: [127.0.0.0/8]}\n", "a bundle cannot set `admin`"),
    ("nodes/gtm-2/gtm.yaml", "geography: {database: OUTSIDE}\n", "outside the bundle and `rollout.directories`"),
], ids=["invalid_overlay", "invalid_zone", "private_key", "local_key", "outside_path"])
def test_a_directory_that_fails_its_check_changes_nothing(cluster, tmp_path, name, content, message):
    (tmp_path / "outside").touch()
    cluster.files[name] = content.replace("OUTSIDE", str(tmp_path / "outside"))
    with nothing_changes(cluster):
        assert message in cluster.apply(status=INVALID)


def test_an_unknown_canary_is_refused(cluster):
    with nothing_changes(cluster):
        assert "the canary nowhere-1 is not a live edge" in cluster.apply("--canary", "nowhere-1", status=ROLLED_BACK)


def test_a_forged_bundle_is_refused(cluster, tmp_path):
    cluster.set_version("genuine")
    cluster.rollout("plan", cluster.write_directory(), "--out", tmp_path / "plan", "--message", "signed")
    revision, bundle = read_plan(tmp_path / "plan")
    other_bundle, other_revision = bundle.replace(b"genuine", b"changed"), revision.replace(b"signed", b"forged")
    with nothing_changes(cluster):
        for plan in (revision, other_bundle), (other_revision, bundle):
            assert "forged" in cluster.rollout("apply", write_plan(tmp_path / "changed", *plan), status=FAILED)
        status, text = post(cluster, "/rollout", other_revision)
        assert status == 422 and "signature is invalid" in text
    # The coordinator already has the planned bundle, so the altered one is sent under a hash that it lacks.
    status, text = upload(cluster, other_bundle, named_after=bundle.replace(b"genuine", b"unknown"))
    assert status == 422 and "hash" in text


def test_the_key_of_another_cluster_is_refused(cluster, tmp_path):
    run_tool("meridianctl", "cluster", "init", tmp_path / "other")
    other = OperatorKey(tmp_path / "other", "admin")
    cluster.rollout("plan", cluster.write_directory(), "--out", tmp_path / "plan")
    body = fields(read_plan(tmp_path / "plan")[0])[2][SIGNATURE_BYTES:]
    revision = field(1, other.certificate) + field(2, other.key.sign(b"meridian revision 1\0" + body) + body)
    with nothing_changes(cluster):
        assert "belongs to another cluster" in cluster.apply(key=other.path, status=FORBIDDEN)
        status, text = post(cluster, "/rollout", revision)
        assert status == 422 and "not signed by an operator of this cluster" in text


def test_a_replayed_bundle_is_refused(cluster, tmp_path):
    plan, stale = tmp_path / "plan", tmp_path / "stale"
    cluster.rollout("plan", cluster.write_directory(), "--out", stale, "--stage-wait", "0s")
    cluster.set_version("once")
    cluster.rollout("plan", cluster.write_directory(), "--out", plan, "--stage-wait", "0s")
    cluster.rollout("apply", plan, "--wait")
    assert cluster.versions() == {"once"}
    with nothing_changes(cluster):
        for path, message in (plan, "is a replay"), (stale, "stale parent"):
            assert message in cluster.rollout("apply", path, status=FAILED)
            status, text = post(cluster, "/rollout", read_plan(path)[0])
            assert status == 409 and message in text


def test_an_oversized_bundle_is_refused(cluster):
    with open(cluster.write_directory() / "large.list", "wb") as large:
        large.truncate(MAX_BUNDLE_BYTES + 1)
    with nothing_changes(cluster):
        text = cluster.rollout("apply", cluster.directory, status=INVALID)
        assert "too large" in text and "32 MiB" in text and "large.list" in text
        status, text = post(cluster, f"/rollout/bundle?hash={'0' * 64}&size={MAX_BUNDLE_BYTES + 1}&offset=0", b"x")
        assert status == 413 and "too large" in text and "32 MiB" in text
