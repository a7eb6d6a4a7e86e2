# SPDX-License-Identifier: Apache-2.0
"""Starts a server from its description."""
import contextlib
import os
import re
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path

from driver import ROOT
from driver.process import Failure, number_in, run, spawn, wait_until
from driver.testbed import PORTS, Testbed

PORT_NAMES = ("PORT", "HTTP", "HTTPS", "ADMIN", "GOSSIP")


def read_conf(name: str) -> str:
    return (ROOT / "tests/bench/conf" / name).read_text()


def product_of(name: str) -> str:
    return name.partition("-")[0]


@dataclass(frozen=True)
class Spec:
    """How to start a server. Commands and `config` may contain placeholders: @DIR@ for the server's own directory,
    @CONFIG@ for the file that holds `config`, and @NAME@ for each name in PORT_NAMES and `values`."""
    name: str  # PRODUCT or PRODUCT-VARIANT
    command: list[str]
    config: str = ""
    files: dict[str, str] = field(default_factory=dict)  # written to @DIR@
    values: dict[str, object] = field(default_factory=dict)
    prepare: list[str] = field(default_factory=list)  # a command to run first
    is_measured: bool = True  # otherwise it shares the load generator's CPU

    @property
    def product(self) -> str:
        return product_of(self.name)

    def edited(self, edits: dict[str, str], files: dict[str, str] | None = None) -> "Spec":
        """A copy with text replaced in the configuration, and with additional files."""
        config = self.config
        for old, new in edits.items():
            if old not in config:
                raise Failure(f"the configuration of {self.name} does not contain '{old}'; update the benchmark")
            config = config.replace(old, new, 1)
        return replace(self, config=config, files=self.files | (files or {}))


def managed(bed: Testbed, spec: Spec, directory: Path) -> Spec:
    """The same server with rollouts enabled, in a cluster of its own unless it has one."""
    keys = "rollout: {}\nstate_directory: '@DIR@/state'\n"
    if "\ncluster:" not in spec.config:
        ctl = [*bed.builds[spec.name].command("meridianctl"), "cluster"]
        run(*ctl, "init", directory / "ca")
        run(*ctl, "admit", directory / "ca", "--name", "bench", "--region", "bench", "--out", directory / "identity",
            "--role", "gtm" if "\ndns:" in spec.config else "edge")
        keys += "cluster: {listen: '127.0.0.1:@GOSSIP@', keyring: ca/cluster.keys, identity: identity}\n"
    return replace(spec, config=keys + spec.config)


class Server:
    """Runs until the stack closes."""

    def __init__(self, bed: Testbed, spec: Spec, stack: ExitStack) -> None:
        self.spec, self.directory = spec, bed.new_directory(stack)
        if bed.is_managed and spec.name in bed.builds:
            spec = managed(bed, spec, self.directory)
        self.ports = dict(zip(PORT_NAMES, PORTS))
        self.partner: Server | None = None  # a second server whose costs count as this one's
        self.log = self.directory / "output.log"
        values: dict[str, object] = {**self.ports, **spec.values, "DIR": self.directory, "CONFIG": self.directory / "config"}

        def fill(text: str) -> str:
            return re.sub("@([A-Z]+)@", lambda found: fill(str(values[found[1]])), text)

        for name, text in (spec.files | {"config": fill(spec.config)}).items():
            (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / name).write_text(text)
        if spec.prepare:
            run(*map(fill, spec.prepare), cwd=self.directory)
        pin = ["taskset", "-c", bed.server_cpu] if spec.is_measured else []
        self.started_at = time.monotonic()
        with self.log.open("w") as log:
            self.process = spawn([*pin, *map(fill, spec.command)], stack, log.fileno(), self.directory)

    @contextlib.contextmanager
    def checked(self) -> Iterator[None]:
        """Fails if the server has exited after the block. Adds the server's name and output to any failure."""
        try:
            yield
            if self.process.poll() is not None:
                raise Failure(f"exited with {self.process.returncode}")
        except Failure as error:
            raise Failure(f"{self.spec.name}: {error}\n{self.log.read_text(errors='replace')[-2000:]}".strip()) from None

    def wait_until(self, condition: Callable[[], object], what: str) -> None:
        with self.checked():
            wait_until(lambda: self.process.poll() is not None or condition(), what)

    def wait_for_port(self, name: str) -> None:
        def accepts() -> bool:
            with socket.create_connection(("127.0.0.1", self.ports[name]), timeout=1):
                return True

        self.wait_until(accepts, "accepts connections")

    def pids(self) -> list[int]:
        found = []
        for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
            with contextlib.suppress(ProcessLookupError):
                if os.getsid(pid) == self.process.pid:
                    found.append(pid)
        return found + (self.partner.pids() if self.partner else [])

    def memory_bytes(self, fields: tuple[str, ...] = ("Pss",)) -> int:
        """The proportional set size (PSS) of all its processes, or parts of it."""
        total_kib = 0
        for pid in self.pids():
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):  # a helper process has exited
                rollup = Path(f"/proc/{pid}/smaps_rollup").read_text()
                total_kib += sum(number_in(rollup, rf"^{name}: +(\d+)") for name in fields)
        return total_kib * 1024
