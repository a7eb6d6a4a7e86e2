# SPDX-License-Identifier: Apache-2.0
"""Current members take over a cluster that the release built with join tokens and rollouts, and then share it with
members of the previous release. Release 0.1.0 has neither feature.

All released members stop before a current one starts. The tests share the cluster and run in order."""
import json
import pathlib

import pytest
import yaml

from clients import admin_get, dig
from cluster import LONG_PING_TIMEOUTS
from program import Program, run_tool
from versions import CTL, CURRENT, RELEASED, Version, each_direction, only_previous_release, stop
from wait import until

ADDRESS = {"gtm-1": "127.0.53.1", "gtm-2": "127.0.53.2", "alone": "127.0.53.3",
           "edge-1": "127.1.0.1", "edge-2": "127.1.0.2", "edge-3": "127.1.0.3"}
FORBIDDEN = 77
# The edges and GTMs answer with the text that replaces MARK.
FILES = {
    "rollout.yaml": "wait: 0s",
    "edge.yaml": 'listeners: [{name: http, address: "${node.address}:8080"}]\ntimeouts: {drain_notice: 0s}\n'
                 "limits: {LIMIT: 16KiB}",
    "regions/eu-west/edge.yaml": "services: [{name: web, routes: [{respond: {body: MARK}}]}]",
    "gtm.yaml": 'dns: {listen: "${node.address}:5353", zones: [{name: example.test, file: zones/main}]}',
    "zones/main": "$TTL 60\n@ SOA ns hostmaster 1 7200 900 1209600 60\n@ NS ns\nns A 127.0.53.1\n@ TXT MARK",
}


def page(member: str, path: str) -> dict:
    return json.loads(admin_get(f"{ADDRESS[member]}:9101", path))


def members_at(member: str) -> dict[str, dict]:
    return {seen["name"]: seen for seen in page(member, "/status")["view"]["members"]}


def served_by(member: str) -> str:
    if member.startswith("edge"):
        return admin_get(f"{ADDRESS[member]}:8080", "/")
    return "".join(dig(f"{ADDRESS[member]}:5353", "example.test", "TXT").addresses).strip('"')


def is_kept(before: list[dict], after: list[dict]) -> bool:
    """The current version may add fields."""
    return all(old.items() <= new.items() for old, new in zip(before, after, strict=True))


class Site:
    """The CA, the bootstrap token and the operator key come from the released meridianctl."""

    def __init__(self, folder: pathlib.Path):
        self.folder, self.ca, self.members = folder, folder / "ca", {}
        run_tool(RELEASED.bin / CTL, "cluster", "init", self.ca)

    def ctl(self, version: Version, *words: object, at: str = "gtm-1", status: int = 0) -> str:
        return run_tool(version.bin / CTL, *words, "--admin", f"cluster://{ADDRESS[at]}",
                        "--operator-key", self.ca / "operator.key", status=status, deadline_s=240)

    def token(self, version: Version, role: str, at: str = "gtm-1") -> str:
        region = "eu-west" if role == "edge" else "control"
        return self.ctl(version, "token", "create", "--role", role, "--region", region, "--forget-after", "1h", at=at).strip()

    def join(self, version: Version, name: str, token: str, at: str = "gtm-1", status: int = 0) -> str:
        return run_tool(version.bin / CTL, "join", ADDRESS[at], "--token", token, "--name", name, "--address", ADDRESS[name],
                        "--directory", self.folder / name, "--no-start", "--json", status=status, deadline_s=90)

    def add(self, version: Version, name: str, token: str, at: str = "gtm-1") -> Program:
        joined = json.loads(self.join(version, name, token, at).splitlines()[0])
        config = yaml.safe_load(pathlib.Path(joined["file"]).read_text())
        config["cluster"]["timing"] = LONG_PING_TIMEOUTS
        config |= {"workers": 1} if joined["role"] == "edge" else {"dns": {"workers": 1}}
        self.members[name] = Program(name, f"meridian-{joined['role']}", config, self.folder)
        return version.start(self.members[name])

    def directory(self, mark: str, limit: str = "request_header_size") -> pathlib.Path:
        for name, text in FILES.items():
            path = self.folder / "cluster" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text.replace("MARK", mark).replace("LIMIT", limit) + "\n")
        return self.folder / "cluster"

    def kill_and_forget(self, version: Version, edge: Program) -> None:
        edge.kill()
        until(lambda: members_at("gtm-1")[edge.name]["state"] == "dead", "the GTM notices the crash", 90, 0.2)
        self.ctl(version, "forget", edge.name)

    def forgotten_list(self) -> bytes:
        return (self.folder / "gtm-1/identity/forgotten").read_bytes()

    @property
    def running(self) -> set[str]:
        return {name for name, member in self.members.items() if member.alive()}

    def await_revision(self, mark: str) -> None:
        def agrees(name: str) -> bool:
            rollouts = page(name, "/rollout")
            live = {member["name"] for member in rollouts["members"] if member["live"] and member["managed"]}
            return live == self.running and rollouts["latest"]["state"] == "complete" and served_by(name) == mark
        for name in self.running:
            until(lambda: agrees(name), f"{name} knows all members and serves {mark}", 90, 0.2)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("joined"))
    gtm = site.add(RELEASED, "gtm-1", f"@{site.ca}/bootstrap.token")
    for mark in ("first", "second"):
        site.ctl(RELEASED, "rollout", "apply", site.directory(mark, "request_head"), "--wait", "--message", mark)
    site.edge_token, site.gtm_token, site.revoked_token = (site.token(RELEASED, role) for role in ("edge", "gtm", "edge"))
    site.ctl(RELEASED, "token", "revoke", site.revoked_token)
    edge, forgotten = (site.add(RELEASED, name, site.edge_token) for name in ("edge-1", "edge-2"))
    site.await_revision("second")
    site.ctl(RELEASED, "rollout", "plan", site.directory("planned"), "--out", site.folder / "plan")
    site.history = page(gtm.name, "/rollout?history=1")["history"]
    site.tokens = json.loads(site.ctl(RELEASED, "token", "list", "--json"))["tokens"]
    stop(edge)
    site.kill_and_forget(RELEASED, forgotten)
    site.forgotten = until(site.forgotten_list, "the list is saved")
    stop(gtm)
    return site


@pytest.mark.parametrize("name", ["edge-1", "gtm-1"])
def test_a_member_starts_alone_from_its_stored_revision_and_history(site, name):
    member = CURRENT.start(site.members[name])
    assert until(lambda: served_by(name), "it answers") == "second"
    assert len(site.history) == 2 and is_kept(site.history, page(name, "/rollout?history=1")["history"])
    stop(member)


def test_a_forgotten_member_is_kept_when_the_list_is_saved_again(site):
    """Only the file shows this, because dead members are not listed after a restart of the whole cluster."""
    gtm, edge = (site.members[name].start() for name in ("gtm-1", "edge-1"))
    site.await_revision("second")
    until(lambda: members_at(gtm.name)[edge.name]["incarnation"] == members_at(edge.name)[edge.name]["incarnation"],
          "the GTM has heard from the edge's new process")
    site.kill_and_forget(CURRENT, edge)
    until(lambda: site.forgotten_list() != site.forgotten, "the list is saved")
    assert site.forgotten_list().startswith(site.forgotten)
    edge.start()
    site.await_revision("second")


def test_a_saved_plan_is_applied(site):
    site.ctl(CURRENT, "rollout", "apply", site.folder / "plan", "--wait")
    site.await_revision("planned")


def test_undo_restores_a_revision_that_only_the_release_ran(site):
    site.ctl(CURRENT, "rollout", "undo", "--to", 1, "--wait")
    site.await_revision("first")


def test_former_key_names_block_a_new_directory_but_no_change_of_a_secret(site):
    assert 'write "request_header_size"' in site.ctl(CURRENT, "rollout", "plan", site.directory("old", "request_head"), status=78)
    (site.folder / "secret").write_text("value")
    site.ctl(CURRENT, "secret", "set", "token", site.folder / "secret", "--role", "edge", "--wait")
    site.ctl(CURRENT, "secret", "delete", "token", "--wait")
    site.await_revision("first")


def test_tokens_keep_their_scope_and_revocation(site):
    assert len(site.tokens) == 3 and is_kept(site.tokens, json.loads(site.ctl(CURRENT, "token", "list", "--json"))["tokens"])
    assert "revoked" in site.join(CURRENT, "edge-3", site.revoked_token, status=FORBIDDEN)


@only_previous_release
def test_released_members_join_and_catch_up_through_a_current_gtm(site):
    site.add(RELEASED, "gtm-2", site.gtm_token)
    RELEASED.start(site.members["edge-2"])
    site.await_revision("first")


@only_previous_release
@each_direction
def test_waiting_for_a_stopped_rollout_ends_with_both_versions(site, one, other):
    site.ctl(other, "rollout", "apply", site.directory("stopped"), "--stage-wait", "1h", "--canary", "edge-2")
    until(lambda: served_by("edge-2") == "stopped", "the released canary runs it", 60, 0.2)
    assert "stopped the rollout" in site.ctl(one, "rollout", "undo", "--wait")
    until(lambda: {served_by(name) for name in site.running} == {"first"}, "all members are back", 60, 0.2)


@only_previous_release
@each_direction
def test_a_rollout_and_its_undo_reach_both_versions_without_drift(site, one, other):
    gtm_of = {CURRENT: "gtm-1", RELEASED: "gtm-2"}
    site.ctl(one, "rollout", "apply", site.directory(one.name), "--wait", "--stage-wait", "1s", at=gtm_of[other])
    site.await_revision(one.name)
    site.ctl(other, "rollout", "undo", "--wait", at=gtm_of[one])
    site.await_revision("first")

    def has_no_drift() -> bool:
        seen = members_at(gtm_of[one])
        return all(seen[name]["config_hash"] and not seen[name].get("drift") for name in site.running)
    until(has_no_drift, "both versions compute the same hashes", 60, 0.2)


@only_previous_release
def test_a_tsig_key_in_the_directory_still_reaches_a_released_gtm(site):
    directory = site.directory("first")
    (directory / "a.key").write_text("c2VjcmV0IHNlY3JldCBzZWNyZXQ=\n")
    (directory / "gtm.yaml").write_text(FILES["gtm.yaml"].replace("zones: ", "keys: [{name: a, secret: a.key}], zones: "))
    site.ctl(CURRENT, "rollout", "apply", directory, "--wait")
    site.ctl(CURRENT, "secret", "set", "unused", directory / "a.key", "--role", "gtm", "--wait")
    site.await_revision("first")


@only_previous_release
def test_a_current_edge_joins_through_a_released_gtm(site):
    site.add(CURRENT, "edge-3", site.token(CURRENT, "edge"), at="gtm-2")
    site.await_revision("first")


def test_a_released_bootstrap_token_starts_a_current_cluster(tmp_path):
    site = Site(tmp_path)
    gtm = site.add(CURRENT, "alone", f"@{site.ca}/bootstrap.token", at="alone")
    site.ctl(CURRENT, "rollout", "apply", site.directory("new"), "--wait", at=gtm.name)
    site.await_revision("new")
    stop(gtm)
