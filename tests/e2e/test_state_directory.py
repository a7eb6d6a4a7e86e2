# SPDX-License-Identifier: Apache-2.0
"""Both daemons create a missing `state_directory`, or do not start."""
import os
import pathlib
import pwd
import shutil
import stat
import subprocess
import tempfile

import pytest

from ports import free_port
from program import NotReady, Program, run_tool
from test_full_disk import Disk

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="changing the user and mounting need root")


@pytest.fixture
def folder():
    """Other users can enter it, unlike pytest's."""
    path = pathlib.Path(tempfile.mkdtemp(prefix="meridian-state-"))
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


@pytest.fixture(params=["meridian-edge", "meridian-gtm"])
def daemon(request, folder):
    address = f"127.0.0.1:{free_port()}"
    (folder / "zone").write_text("@ 60 SOA ns admin 1 60 60 60 60\n@ 60 NS ns\nns 60 A 192.0.2.1\n")
    config = {"workers": 1, "listeners": [{"address": address}], "services": [{"routes": [{"respond": {"body": "ok"}}]}]}
    if request.param == "meridian-gtm":
        config = {"node": {"name": "gtm", "region": "control"},
                  "dns": {"listen": [address], "workers": 1, "zones": [{"name": "a.test", "file": str(folder / "zone")}]}}
    program = Program("daemon", request.param, config, folder)
    yield program
    program.shut_down()


def use(daemon: Program, directory: object) -> Program:
    daemon.config["state_directory"] = str(directory)
    daemon.write_config()
    return daemon


@pytest.mark.parametrize("user", [None, pytest.param("nobody", marks=needs_root)])
def test_it_is_created_by_a_start_but_not_by_a_check(daemon, folder, user):
    if user:
        daemon.config["process"] = {"user": user}
    use(daemon, f"{folder}/new/state/")
    assert "does not exist" not in run_tool(daemon.program, "--check", daemon.path)
    assert not (folder / "new").exists()
    daemon.prefix = ["sh", "-c", 'umask 077 && exec "$@"', "sh"]
    daemon.start()
    for path, owner, mode in (folder / "new", None, 0o755), (folder / "new/state", user, 0o700):
        assert stat.S_IMODE(path.stat().st_mode) == mode
        assert path.stat().st_uid == (pwd.getpwnam(owner).pw_uid if owner else os.geteuid())


@pytest.mark.parametrize("name", ["zone", "zone/state", "dangling"])
def test_a_path_that_cannot_be_a_directory_stops_the_start(daemon, folder, name):
    (folder / "dangling").symlink_to("missing/state")
    assert "cannot be a directory" in run_tool(daemon.program, "--check", use(daemon, folder / name).path, status=78)
    with pytest.raises(NotReady, match="cannot be a directory"):
        daemon.start()


@needs_root
@pytest.mark.parametrize("mode, below", [(0o755, ""), (0o700, "state")])
def test_one_that_its_user_cannot_write_stops_the_start(daemon, folder, mode, below):
    (folder / "of-root").mkdir(mode)
    daemon.config["process"] = {"user": "nobody"}
    with pytest.raises(NotReady, match="error storage.no_directory.*give it to process.user"):
        use(daemon, folder / "of-root" / below).start()
    assert daemon.process.returncode == 1


@needs_root
@pytest.mark.parametrize("lack", ["inodes", "read-only"])
def test_an_unwritable_disk_stops_the_start_only_if_the_directory_is_missing(daemon, folder, lack):
    disk = Disk(folder / "disk")
    try:
        disk.exhaust(lack)
        with pytest.raises(NotReady, match="error storage.no_directory"):
            use(daemon, disk.path / "state").start()
        use(daemon, disk.path).start()
        assert daemon.stop() == 0
    finally:
        subprocess.run(["umount", "-l", disk.path], check=True)
