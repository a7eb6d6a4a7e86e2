# SPDX-License-Identifier: Apache-2.0
"""What the scenarios of one run share: options, installed programs, CPUs, ports and temporary files."""
import functools
import itertools
import os
import re
import shutil
import tempfile
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path

from driver.process import run

PORTS = itertools.cycle(range(10_000, 30_000))  # below the ephemeral ports, and free in the run's own network namespace


def loader(root: Path) -> list[str]:
    """The command prefix that runs a program with the libraries of a Debian root. Empty for any other directory."""
    path = next(root.glob("usr/lib/*-linux-gnu/ld-linux*.so.?"), None)
    return [str(path), "--library-path", str(path.parent)] if path else []


def openssl_loader(root: Path) -> list[str]:
    """The command prefix that runs a program with the OpenSSL of an installation prefix, and the host's other libraries."""
    libraries = [root / "lib" / name for name in ("libssl.so.3", "libcrypto.so.3")]
    return [loader(Path("/"))[0], "--preload", ":".join(map(str, libraries))] if all(map(Path.is_file, libraries)) else []


@dataclass
class Build:
    directory: Path
    prefix: list[str] = field(default_factory=list)

    def command(self, program: str) -> list[str]:
        return [*self.prefix, str(self.directory / "bin" / program)]


@dataclass
class Testbed:
    directory: Path
    builds: dict[str, Build]  # by server name
    tools: Path
    roots: list[Path] = field(default_factory=list)
    peer_pattern: str = ""
    n_starts: int = 1
    n_rounds: int = 1
    round_s: float = 0.1
    server_cpu: int = min(os.sched_getaffinity(0))
    is_managed: bool = False
    notes: set[str] = field(default_factory=set)  # printed below the results

    def new_directory(self, stack: ExitStack) -> Path:
        path = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=self.directory, ignore_cleanup_errors=True)))
        path.chmod(0o755)  # nginx's worker drops its privileges
        return path

    def selects(self, name: str) -> bool:
        return name in self.builds or bool(re.match(self.peer_pattern, name))

    def has(self, program: str) -> bool:
        if shutil.which(program):
            return True
        self.notes.add(f"Not measured: {program} is not installed. Run `deploy/install-packages bench`.")
        return False

    def installations(self, program: str) -> dict[str, list[str]]:
        """The commands that start each copy of a peer, by a suffix for the peer's name."""
        found = {"": [program]} if self.has(program) else {}
        in_roots = {f" ({root.name})": [*loader(root), str(path)] for root in self.roots
                    for path in (root / "sbin" / program, root / "usr/sbin" / program) if path.is_file()}
        if not in_roots:
            self.notes.add(f"Not measured: newer versions of {program}. See \"Peers\" in docs/reference/performance.md.")
        return found | in_roots

    @functools.cached_property
    def tls_files(self) -> dict[str, object]:
        """A certificate, its key, and a file with both."""
        cert, key, both = (self.directory / name for name in ("cert.pem", "key.pem", "both.pem"))
        run(*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost".split(),
            "-keyout", key, "-out", cert)
        both.write_text(cert.read_text() + key.read_text())
        return {"CERT": cert, "KEY": key, "PEM": both}
