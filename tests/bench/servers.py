# SPDX-License-Identifier: Apache-2.0
"""Prepares the servers of a benchmark. A *spec* is the content of one of the harness's target files."""
import json
import os
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent


def run(*command: object, cwd: pathlib.Path | None = None) -> str:
    done = subprocess.run([str(word) for word in command], cwd=cwd, capture_output=True, text=True, timeout=120)
    if done.returncode:
        sys.exit(f"{command[0]} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def prepare_tls(work: pathlib.Path) -> tuple[pathlib.Path, pathlib.Path, pathlib.Path]:
    """Returns a certificate, its key, and a file with both. Makes all child processes use X25519: a host's defaults may prefer
    P-384, which costs so much that every TLS figure would measure the curve."""
    cert, key, both, settings = (work / name for name in ("cert.pem", "key.pem", "both.pem", "openssl.cnf"))
    settings.write_text("openssl_conf = init\n[init]\nssl_conf = ssl\n[ssl]\nsystem_default = tls\n[tls]\nGroups = X25519:P-256\n")
    os.environ["OPENSSL_CONF"] = str(settings)
    run(*"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost".split(),
        "-keyout", key, "-out", cert)
    both.write_text(cert.read_text() + key.read_text())
    return cert, key, both


def loader(root: pathlib.Path) -> list[str]:
    """The command prefix that runs a program with the shared libraries of another Debian root."""
    path = next(root.glob("usr/lib/*-linux-gnu/ld-linux*.so.?"))
    return [str(path), "--library-path", str(path.parent)]


def read_spec(path: pathlib.Path, name: str = "", program: list[str] | None = None) -> dict:
    spec = json.loads(path.read_text())
    return spec | {"name": name or spec["name"], "start": (program or spec["start"][:1]) + spec["start"][1:]}


def edit_spec(spec: dict, edits: dict[str, str]) -> dict:
    """Returns a copy with text replaced in its first file, which is the configuration."""
    name, lines = next(iter(spec["files"].items()))
    text = "\n".join(lines)
    for old, new in edits.items():
        if old not in text:
            sys.exit(f"the configuration of {spec['name']} does not contain '{old}'; update the benchmark")
        text = text.replace(old, new, 1)
    return spec | {"files": spec["files"] | {name: text.splitlines()}}


def write_spec(spec: dict, work: pathlib.Path) -> pathlib.Path:
    path = work / f"{spec['name']}.json"
    path.write_text(json.dumps(spec))
    return path


def meridian_specs(target_file: str, program: str, builds: list[str]) -> list[dict]:
    """One spec for each build, which is DIRECTORY, or DIRECTORY:ROOT to run it with the libraries of that root."""
    specs = []
    for number, build in enumerate(builds, 1):
        directory, _, root = build.partition(":")
        command = [*(loader(pathlib.Path(root).resolve()) if root else []), os.path.abspath(f"{directory}/bin/{program}")]
        specs.append(read_spec(HERE / target_file, "meridian" if number == 1 else f"meridian-{number}", command))
    return specs
