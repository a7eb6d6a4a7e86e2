# SPDX-License-Identifier: Apache-2.0
"""meridianctl without --admin. Each run has a mount namespace whose /run holds only the directories of this test."""
import json
import os
import pathlib
import shlex
import socket
import subprocess

import pytest

from cluster import Cluster
from program import BIN

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="mounting /run and changing the user need root")

EDGE, GTM = "eu-west-1", "gtm-1"
PORT = "127.0.0.1:9101"
EDGE_SOCKET, GTM_SOCKET = "/run/meridian-edge/admin.sock", "/run/meridian-gtm/admin.sock"
AS_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
WITHOUT_PORT = ["unshare", "--net"]


class Host(Cluster):
    """An edge, which has the default port, and a GTM."""

    def __init__(self, directory: pathlib.Path):
        super().__init__(directory)
        self.add_region("eu-west", 1)
        self.add_gtm(GTM)
        self.edges[EDGE].config["admin"]["listen"] = PORT
        self.edges[EDGE].write_config()
        (directory / "stale").mkdir()
        with socket.socket(socket.AF_UNIX) as closed:
            closed.bind(str(directory / "stale/admin.sock"))

    def admin(self, member: str) -> str:
        return PORT if member == EDGE else super().admin(member)

    def run(self, line: str, status: int = 0, prefix: list[str] | None = None, **directories: str) -> str:
        """`edge=NAME` and `gtm=NAME` mount that directory as the daemon's runtime directory."""
        steps = [["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"], ["touch", "/run/meridianctl"],
                 ["mount", "--bind", BIN / "meridianctl", "/run/meridianctl"]]
        for role, name in directories.items():
            steps += [["mkdir", f"/run/meridian-{role}"], ["mount", "--bind", self.folder / name, f"/run/meridian-{role}"]]
        steps.append(["exec", *(prefix or []), "/run/meridianctl", *line.split()])
        script = "\n".join(shlex.join(map(str, step)) for step in steps)
        env = {name: value for name, value in os.environ.items() if not name.startswith("MERIDIAN_")}
        done = subprocess.run(["unshare", "--mount", "sh", "-ec", script], env=env, capture_output=True, text=True, timeout=60)
        assert done.returncode == status, (line, done.stdout, done.stderr)
        return done.stdout + done.stderr

    def answering(self, **options) -> str:
        return json.loads(self.run("status --json", **options))["node"]


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    host = Host(tmp_path_factory.mktemp("host"))
    try:
        yield host.start().settle()
    finally:
        host.stop()


def test_root_uses_the_socket_of_the_only_daemon(host):
    assert "no edge or origin drains" in host.run("undrain edge", edge=EDGE)
    assert host.answering(gtm=GTM) == GTM


def test_with_both_daemons_each_command_finds_the_one_it_needs(host):
    both = {"edge": EDGE, "gtm": GTM}
    assert "no overrides" in host.run("undrain region eu-west --ramp 0s", **both)
    assert "no edge or origin drains" in host.run("undrain edge", **both)
    assert f"unix:{EDGE_SOCKET}: " in host.run("purge --all", **both)
    for member in host.programs:
        assert host.run(f"config diff {member.path}", **both) == ""
    assert host.answering(**both) == EDGE, "the owner of the default port"
    assert host.answering(prefix=WITHOUT_PORT, **both) == GTM


def test_with_both_daemons_a_reload_does_not_guess(host):
    output = host.run("config apply", 77, edge=EDGE, gtm=GTM)
    assert f"choose --admin unix:{EDGE_SOCKET} or --admin unix:{GTM_SOCKET}" in output


def test_a_stale_socket_is_skipped(host):
    assert host.answering(edge="stale", gtm=GTM) == GTM
    assert host.answering(gtm="stale") == EDGE
    assert "applied" in host.run("config apply", edge=EDGE, gtm="stale")


@pytest.mark.parametrize("mode", [0o750, 0o777], ids=["refused by the kernel", "refused by the daemon"])
def test_a_user_without_permission_reaches_the_default_port(host, mode):
    (host.folder / GTM).chmod(0o755)
    (host.folder / GTM / "admin.sock").chmod(mode)
    assert host.answering(prefix=AS_NOBODY, gtm=GTM) == EDGE
    assert f"{GTM_SOCKET} (permission denied)" in host.run("drain region eu-west", 77, AS_NOBODY, gtm=GTM)


def test_the_error_lists_everything_that_was_tried(host):
    output = host.run("status", 69, WITHOUT_PORT, gtm="stale")
    for part in (f"{PORT}: no answer", f"{EDGE_SOCKET} (the socket does not exist)", f"{GTM_SOCKET} (nothing listens"):
        assert part in output


def test_a_given_address_is_the_only_one_tried(host):
    assert "admin.sock" not in host.run("status --admin unix:/run/none", 69, gtm=GTM)
    assert host.answering(prefix=["env", f"MERIDIAN_ADMIN={PORT}"], gtm=GTM) == EDGE
