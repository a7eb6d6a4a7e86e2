# SPDX-License-Identifier: Apache-2.0
"""The cluster of docs/tutorials/multi-region.md, from deploy/examples and with all default timings. Needs root.

Each member has its own network namespace on one bridge, so addresses, wildcard listeners and ports are those of the
examples. Only the paths and the origin's host name change, and drills are allowed. Any number run side by side.
"""
import os
import pathlib
import shutil
import subprocess
import tempfile

import yaml

from pki import Pki
from program import BIN, ROOT, Program, run_tool, shut_down
from wait import until

GTMS = {"gtm-1": "192.0.2.53", "gtm-2": "198.51.100.53"}
EDGES = {"eu-west": "203.0.113.10", "us-east": "203.0.113.74", "ap-southeast": "203.0.113.138"}
SHIPPED = sorted(file.stem for file in (ROOT / "deploy/drills").glob("*.yaml"))


class Packaged:
    def __init__(self):
        self.root = pathlib.Path(tempfile.mkdtemp(prefix="pkg-"))  # short: unix sockets lie below it
        self.drills = shutil.copytree(ROOT / "deploy/drills", self.root / "usr/share/meridian/drills")
        self.members: dict[str, Program] = {}
        self.helpers: list[subprocess.Popen] = []

    def __enter__(self) -> "Packaged":
        try:
            self.start()
        except BaseException as failure:
            self.__exit__(failure)
            raise
        return self

    def __exit__(self, failure, *_) -> None:
        try:
            shut_down(list(self.members.values()))
        finally:
            for helper in self.helpers:
                helper.terminate()
                helper.wait()
        if not failure:
            shutil.rmtree(self.root)

    def start(self) -> None:
        self.switch = self.new_namespace()
        self.ip(self.switch, "link add switch type bridge", "link set switch up")
        run_tool("meridianctl", "cluster", "init", self.root / "authority")
        self.pki = Pki(self.root / "pki")
        certificate = self.pki.issue("api", "api.example.com")
        for name, address in GTMS.items():
            gtm = self.add(name, "control", "gtm", address, {"gtm-1": name, "listen: 192.0.2.53": f"listen: {address}"})
            shutil.copy(ROOT / "deploy/examples/example.com.zone", gtm.folder)
        for region, address in EDGES.items():
            edge = self.add(f"{region}-1", region, "edge", address,
                            {"eu-west": region, "203.0.113.10": address, "app.internal": "127.0.0.1"})
            shutil.copy(certificate["certificate"], edge.folder / "api.crt")
            shutil.copy(certificate["key"], edge.folder / "api.key")
            self.helpers.append(subprocess.Popen(
                [*edge.prefix, BIN / "meridian-origin", "--listen", "127.0.0.1:8080", "--region", region, "--server", "app"],
                stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        for member in self.members.values():
            member.start()

    def new_namespace(self) -> int:
        """The pid of a process that holds a new network namespace."""
        holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        self.helpers.append(holder)
        until(lambda: not os.path.samefile(f"/proc/{holder.pid}/ns/net", "/proc/thread-self/ns/net"), "a new namespace")
        return holder.pid

    @staticmethod
    def ip(namespace: int, *commands: str) -> None:
        subprocess.run(["nsenter", "-t", str(namespace), "-n", "ip", "-batch", "-"], input="\n".join(commands), text=True,
                       check=True)

    def add(self, name: str, region: str, role: str, address: str, changes: dict[str, str]) -> Program:
        namespace, folder, port = self.new_namespace(), self.root / name, f"port{len(self.members)}"
        self.ip(self.switch, f"link add {port} type veth peer name eth0 netns {namespace}", f"link set {port} master switch up")
        self.ip(namespace, "link set lo up", "link set eth0 up", f"address add {address}/32 dev eth0",
                "route add default dev eth0")
        folder.mkdir()
        run_tool("meridianctl", "cluster", "admit", self.root / "authority", "--name", name, "--region", region, "--role", role,
                 "--out", folder / "identity")
        shutil.copy(self.root / "authority/cluster.keys", folder)
        text = (ROOT / f"deploy/examples/{role}.yaml").read_text()
        paths = {f"{place}/meridian-{role}": str(folder) for place in ("/var/lib", "/var/log", "/run")}
        paths |= {"/var/cache/meridian-edge": str(folder / "cache"), "/usr/share/meridian": str(ROOT / "deploy/geo")}
        for old, new in (changes | paths).items():
            text = text.replace(old, new)
        member = Program(name, f"meridian-{role}", yaml.safe_load(text) | {"drills": {"allow": True}}, self.root)
        member.prefix = ["nsenter", "-t", str(namespace), "-n"]
        self.members[name] = member
        return member

    def ctl(self, *words: object, status: int = 0, deadline_s: float = 120) -> str:
        """Runs meridianctl on gtm-1's host, and returns its standard output."""
        gtm = self.members["gtm-1"]
        done = subprocess.run([*gtm.prefix, BIN / "meridianctl", *map(str, words), "--admin", f"unix:{gtm.folder}/admin.sock"],
                              cwd=self.root, env={**os.environ, "no_proxy": "*"}, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=deadline_s)
        assert done.returncode == status, f"exit {done.returncode}\n{done.stdout[:2500]}{done.stderr}"
        return done.stdout

    def wait_until_ready(self) -> None:
        def is_ready() -> bool:
            plan = self.ctl("drill", "plan", self.drills / "region-kill.yaml")
            return all(address in plan for address in GTMS.values()) and all(f"{region}: " in plan for region in EDGES)

        until(is_ready, "the pre-checks hold", 120, pause_s=0.5)
