# SPDX-License-Identifier: Apache-2.0
"""Hosts with their own network namespace, disk and wall clock, around one router."""
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import struct
import subprocess
import threading

from cluster import COUNTRIES
from program import BIN, Program, is_stopped
from veth import LIBC, inside, ip, open_namespace

OUTSIDE = "10.9.0.1"  # the host of the clients, the resolver, the origins and the operator
ROUTER = "10.9.9.9"
DISK_BYTES, MS_REMOUNT, EXIT_RESTART = 1 << 30, 32, 79


class Network(contextlib.ExitStack):
    """Moves the calling thread, and its new threads, to the host OUTSIDE, which also has the clients' networks."""

    def __init__(self, folder: pathlib.Path):
        super().__init__()
        self._numbers = itertools.count()
        self.fault_library = folder / "host_faults.so"
        subprocess.run(["cc", "-shared", "-fPIC", "-O1", "-D_GNU_SOURCE", "-o", self.fault_library,
                        pathlib.Path(__file__).with_name("host_faults.c")], check=True)
        self.router = self._new_namespace()
        with inside(self.router):
            ip(f"addr add {ROUTER} dev lo")
            pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        self.enter_context(inside(self.attach(OUTSIDE, COUNTRIES)))

    def _new_namespace(self) -> int:
        with inside(None):
            ip("link set lo up")
            namespace = open_namespace()
        self.callback(os.close, namespace)
        return namespace

    def attach(self, address: str, networks=()) -> int:
        namespace, port = self._new_namespace(), f"port{next(self._numbers)}"
        with inside(self.router):
            ip(f"link add {port} type veth peer name eth0 netns /proc/{os.getpid()}/fd/{namespace}\n"
               f"link set {port} up\nroute add {address} dev {port}\n" +
               "".join(f"route add {network} via {address}\n" for network in networks))
        with inside(namespace):
            ip(f"addr add {address} dev eth0\nlink set eth0 up\nroute add default via {ROUTER} dev eth0 onlink\n" +
               "".join(f"route add local {network} dev lo\n" for network in networks))
        return namespace

    @contextlib.contextmanager
    def dropping(self, *matches: str):
        """The router drops the packets that match any of these nftables expressions."""
        table, rules = f"table ip fault{next(self._numbers)}", "".join(f"{match} drop;" for match in matches)
        self._nft(f"{table} {{ chain forward {{ type filter hook forward priority 0; {rules} }}; }}")
        try:
            yield
        finally:
            self._nft(f"delete {table}")

    def _nft(self, command: str) -> None:
        with inside(self.router):
            subprocess.run(["nft", command], check=True)


class Host(Program):
    """Hold `lock` to start, stop or pause the daemon. Its log is not on `disk`, whose files are kept in `state`."""

    def __init__(self, network: Network, folder: pathlib.Path, name: str, region: str, address: str):
        self.role = "gtm" if name.startswith("gtm") else "edge"
        super().__init__(name, f"meridian-{self.role}", {}, folder)
        self.region, self.address, self.lock = region, address, threading.RLock()
        self.restarting = threading.Lock()  # a supervisor does not upgrade a daemon that it is restarting
        self.namespace = network.attach(address)
        self.bin, self.is_member = BIN, False
        self.disk = self.folder / "disk"
        self.disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES},mode=700", "tmpfs", self.disk], check=True)
        network.callback(subprocess.run, ["umount", "--lazy", self.disk])
        network.callback(shutil.copytree, self.disk, self.folder / "state", symlinks=True,
                         ignore=shutil.ignore_patterns("cache", "*.sock"))
        self.path = self.disk / f"{self.role}.yaml"
        self._faults = self.folder / "faults"
        self._faults.write_bytes(bytes(16))
        self.prefix = ["env", "MERIDIAN_SUPERVISED=1", f"LD_PRELOAD={network.fault_library}",
                       f"HOST_FAULTS_FILE={self._faults}",
                       f"ASAN_OPTIONS={os.environ['ASAN_OPTIONS']}:verify_asan_link_order=0:quarantine_size_mb=16"]

    def __repr__(self) -> str:
        return self.name

    def start(self) -> "Host":
        """While the daemon runs, this is a binary upgrade."""
        self.program = str(self.bin / f"meridian-{self.role}")
        with inside(self.namespace):
            return super().start()

    def kill_all(self) -> None:
        """Also the processes that are draining after a binary upgrade."""
        for child in self.unchecked:
            child.kill()
            child.wait()
        self.kill()

    def resume(self) -> None:
        if is_stopped(self.pid):
            self.signal(signal.SIGCONT)

    def erase(self) -> None:
        self.kill_all()
        for path in self.disk.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def set_clock(self, step_s: int) -> None:
        with self._faults.open("r+b") as file:
            file.write(struct.pack("q", step_s))

    def set_disk_hung(self, is_hung: bool) -> None:
        with self._faults.open("r+b") as file:
            file.seek(8)
            file.write(struct.pack("Q", self.disk.stat().st_dev if is_hung else 0))

    def restart_if_asked(self) -> None:
        """As a supervisor does for `meridianctl restart`."""
        process = self.process
        if process and process.poll() == EXIT_RESTART and not process.status_is_checked:
            process.status_is_checked = True
            with self.lock:
                if self.is_member and self.process is process:
                    self.start()

    def set_disk_full(self, is_full: bool) -> bool:
        """Shrinks the disk to what it holds. That fails if the daemon writes at the same moment."""
        disk = os.statvfs(self.disk)
        size = max(disk.f_blocks - disk.f_bfree, 1) * disk.f_frsize if is_full else DISK_BYTES
        return LIBC.mount(None, bytes(self.disk), None, MS_REMOUNT, b"size=%d" % size) == 0
