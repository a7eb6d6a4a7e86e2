# SPDX-License-Identifier: Apache-2.0
"""Machines and containers on one switch, made of namespaces. Needs root."""
import concurrent.futures
import contextlib
import os
import pathlib
import shlex
import signal
import subprocess

from relay import CLONE_NEWNET, LIBC
from wait import until

CLONE_NEWNS = 0x20000
PATH = "/usr/sbin:/usr/bin"

# Has mounts of its own. systemd wants a cgroup to itself, and gets one below ours.
BOOT = """
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=scratch" tree
mount -t tmpfs tmpfs /run
mount -t cgroup2 cgroup2 /sys/fs/cgroup
group=$(mktemp -d "/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/meridian-test-XXXXXX")
chmod 755 "$group"
trap 'find "$group" -depth -type d -delete' EXIT
(
    echo 0 >"$group/cgroup.procs"
    echo $BASHPID >pid
    exec systemd-nspawn --directory=tree --machine="$2" --boot --register=no --keep-unit --link-journal=no \\
        --resolv-conf=off --console=read-only --capability=CAP_NET_ADMIN
)
"""


def run(words: list, status: int = 0, deadline_s: float = 300, **options) -> str:
    """All that it has printed. Its exit status must be the one given."""
    done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=deadline_s, **options)
    assert done.returncode == status, f"exit {done.returncode}:\n{done.stdout[-4000:]}"
    return done.stdout


@contextlib.contextmanager
def in_memory(folder: pathlib.Path):
    """An empty file system there, which only this process and its children see: Debians are many small files."""
    assert LIBC.unshare(CLONE_NEWNS) == 0, "no mount namespace: this needs root"
    run(["mount", "--make-rslave", "/"])
    run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", folder])
    try:
        yield folder
    finally:
        run(["umount", "--lazy", folder])


class Switch(contextlib.ExitStack):
    """Each address that is plugged in reaches each other one. What runs on it ends with it."""

    def __init__(self):
        super().__init__()
        self.n_ports = 0
        self.hub = self.new_namespace()
        run(["nsenter", f"--net={self.hub}", "ip", "link", "add", "switch", "up", "type", "bridge"])

    def new_namespace(self) -> str:
        def make() -> int:
            assert LIBC.unshare(CLONE_NEWNET) == 0, "no network namespace: this needs root"
            return os.open("/proc/thread-self/ns/net", os.O_RDONLY)

        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            fd = thread.submit(make).result()
        self.callback(os.close, fd)
        return f"/proc/{os.getpid()}/fd/{fd}"

    def plug(self, address: str) -> list[str]:
        """The words to put before a command, so that it runs at this address."""
        namespace = self.new_namespace()
        self.n_ports += 1
        run(["nsenter", f"--net={self.hub}", "ip", "link", "add", f"port{self.n_ports}", "up", "master", "switch",
             "type", "veth", "peer", "eth0", "netns", namespace])
        at = ["nsenter", f"--net={namespace}"]
        run([*at, "sh", "-ec", f"ip link set lo up; ip link set eth0 up; ip address add {address} dev eth0; "
                               "ip route add default dev eth0"])
        return at

    def start(self, words: list, **options) -> subprocess.Popen:
        process = subprocess.Popen(words, stdin=subprocess.DEVNULL, **options)
        self.callback(process.wait)
        self.callback(process.kill)
        return process


class Host:
    """A Debian, booted by its own systemd. It does not change the tree that it is made of."""

    def __init__(self, switch: Switch, address: str, debian: pathlib.Path, folder: pathlib.Path):
        self.at, self.address, self.folder = switch.plug(address), address, folder
        for part in ("upper", "scratch", "tree"):
            (folder / part).mkdir(parents=True)
        with open(folder / "console", "wb") as console:
            self.process = switch.start([*self.at, "unshare", "--mount", "bash", "-ec", BOOT, "boot", debian, folder.name],
                                        cwd=folder, stdout=console, stderr=console)
        switch.callback(self.pull_the_plug)

    def init_pid(self) -> int:
        assert self.process.poll() is None, (self.folder / "console").read_text()
        child = int(run(["ps", "-o", "pid=", "--ppid", (self.folder / "pid").read_text().strip()]))
        assert pathlib.Path(f"/proc/{child}/comm").read_text() == "systemd\n"
        return child

    def pull_the_plug(self) -> None:
        if self.process.poll() is None:
            os.kill(until(self.init_pid, "it has an init"), signal.SIGKILL)
            self.process.wait(60)

    def wait_until_booted(self) -> None:
        until(lambda: self.run("systemctl is-active multi-user.target"), f"{self.folder.name} has booted", 120, 0.2)

    def run(self, script: str, status: int = 0) -> str:
        """By root, in /srv."""
        return run(["nsenter", "--all", f"--target={self.init_pid()}", "--wdns=/srv", "bash", "-ec", script], status,
                   env={"PATH": PATH, "LANG": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}).strip()

    def unit(self, name: str, what: str) -> str:
        return self.run(f"systemctl show --value --property={what} {name}")


def contained(image: pathlib.Path, user: str, mounts: dict, env: dict, command: list[str]) -> list:
    """The words that run a command as an engine would: as process 1, without capabilities, on a root that cannot be
    written. `mounts` has a folder of ours for each path inside."""
    steps = [["mount", "--bind", "-o", "ro", image, image], ["mount", "-t", "proc", "proc", image / "proc"]]
    for inside, folder in {"/dev": "/dev", **mounts}.items():
        (image / inside[1:]).mkdir(parents=True, exist_ok=True)
        steps.append(["mount", "--bind", folder, image / inside[1:]])
    steps.append(["exec", "env", "-i", *(f"{name}={value}" for name, value in env.items()), "/usr/bin/setpriv",
                  "--no-new-privs", "/usr/sbin/chroot", f"--userspec={user}", image, *command])
    return ["unshare", "--mount", "--pid", "--fork", "sh", "-ec", "\n".join(shlex.join(map(str, step)) for step in steps)]
