# SPDX-License-Identifier: Apache-2.0
"""Runs a case against nginx or HAProxy, then against the imported edge, and lists the differences.

The two proxies run one after the other on the same ports, with the same files and with new origins. Addresses in
headers and bodies can therefore be compared byte for byte."""
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator

from exchange import Exchange, send
from placement import Placement
from program import BIN, Program, run_tool
from recorder import Received, Recorder
from scenario import Case, Down, Request, Up
from tolerated import Difference, is_tolerated
from wait import until

Proxy = Callable[[Placement], contextlib.AbstractContextManager[None]]
STREAM_MODULE = pathlib.Path("/usr/lib/nginx/modules/ngx_stream_module.so")


def nginx_command(placement: Placement) -> list[str]:
    """One process, which writes only to the temporary directory."""
    text = placement.main.read_text()
    private = "".join(f" {kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    file = placement.write("reference.conf", re.sub(r"(?m)^http\s*\{", "http { access_log off;" + private, text))
    options = "daemon off; master_process off;" + ("" if re.search(r"(?m)^pid\s", text) else " pid nginx.pid;")
    if re.search(r"(?m)^stream\b", text) and STREAM_MODULE.exists():
        options += f" load_module {STREAM_MODULE};"
    return ["nginx", "-p", str(placement.root), "-e", "stderr", "-c", str(file), "-g", options]


def listening_ports() -> set[int]:
    """Read from the kernel, because a connection would count against the proxy's limits and advance its round robin."""
    tables = [path.read_text() for path in pathlib.Path("/proc/net").glob("tcp*")]
    return {int(port, 16) for port in re.findall(r":(\w{4}) \w+:0000 0A ", "".join(tables))}


@contextlib.contextmanager
def reference(placement: Placement) -> Iterator[None]:
    """The real nginx or HAProxy."""
    name, *options = nginx_command(placement) if placement.case.dialect == "nginx" \
        else ["haproxy", "-db", "-f", str(placement.main)]
    program = shutil.which(name) or shutil.which(name, path="/usr/sbin") or name
    log = placement.root / "reference.log"
    with log.open("w") as output:
        process = subprocess.Popen([program, *options], cwd=placement.root, stdin=subprocess.DEVNULL, stdout=output,
                                   stderr=output)
    try:
        until(lambda: process.poll() is not None or listening_ports() >= set(placement.ports.values()),
              f"{name} listens", pause_s=0.01)
        assert process.poll() is None, f"{name} did not start:\n{log.read_text()}"
        yield
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def edge(placement: Placement, config: str) -> Iterator[None]:
    print(config)  # pytest shows it if the test fails
    program = Program("edge", "meridian-edge", {}, placement.root)
    program.path.write_text(config)
    run_tool("meridian-edge", "--check", program.path)
    cpus = sorted(os.sched_getaffinity(0))
    program.prefix = ["taskset", "-c", str(cpus[os.getpid() % len(cpus)])]  # one worker, so one round robin
    program.start()
    try:
        yield
    finally:
        program.shut_down()
        print(program.log()[-3000:])


def imported(placement: Placement) -> contextlib.AbstractContextManager[None]:
    done = subprocess.run([BIN / "meridianctl", "import", placement.case.dialect, placement.main],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, f"the import exited with status {done.returncode}:\n{done.stderr}"
    return edge(placement, done.stdout)


def run_request(request: Request, placement: Placement, log: list[Received]) -> list[Exchange]:
    def once() -> Exchange:
        start = len(log)
        exchange = send(request, placement)
        exchange.received = log[start:]
        return exchange

    def reaching_origin() -> list[Exchange]:
        exchange = once()
        return [exchange] if request.until in origins_of(exchange) else []

    if request.until:
        return until(reaching_origin, f"{request.url} reaches {request.until}")
    exchanges = [once() for _ in range(request.times)]
    return sorted(exchanges, key=origins_of) if request.balanced else exchanges


def run(placement: Placement, proxy: Proxy) -> list[list[Exchange]]:
    """The exchanges of each request of the case."""
    placement.reset()
    log: list[Received] = []
    origins = {name: Recorder(name, placement, log) for name in placement.origins}
    results = []
    try:
        with proxy(placement):
            for step in placement.case.steps:
                if isinstance(step, Down):
                    origins[step.origin].stop()
                elif isinstance(step, Up):
                    origins[step.origin].start()
                else:
                    results.append(run_request(step, placement, log))
    finally:
        for origin in origins.values():
            origin.stop()
    return results


def origins_of(exchange: Exchange) -> list[str]:
    return [received.origin for received in exchange.received]


def compare(case: Case, theirs: Exchange, ours: Exchange) -> Iterator[Difference]:
    """Every difference, tolerated or not. The case and the order of header names are not compared."""
    def values(part: str, a: object, b: object, name: str = "") -> Iterator[Difference]:
        if a != b:
            yield Difference(part, name, a, b, case, theirs, ours)

    for part in ("certificate", "protocol", "status", "body"):
        yield from values(part, getattr(theirs, part), getattr(ours, part))
    for name in sorted(theirs.headers | ours.headers):
        yield from values("header", theirs.headers.get(name), ours.headers.get(name), name)
    yield from values("origins", origins_of(theirs), origins_of(ours))
    for a, b in zip(theirs.received, ours.received):
        for part in ("transport", "method", "target", "version", "body"):
            yield from values(f"origin {part}", getattr(a, part), getattr(b, part))
        for name in sorted(a.headers | b.headers):
            yield from values("origin header", a.headers.get(name), b.headers.get(name), name)


def differences(case: Case, proxy: Proxy = imported) -> list[Difference]:
    """Between nginx or HAProxy and `proxy`, including the tolerated ones."""
    with tempfile.TemporaryDirectory() as folder:  # pytest's directories are too long for Unix sockets
        placement = Placement(case, pathlib.Path(folder))
        expected = run(placement, reference)
        unplanned = [f"{last.request.url}: {last.status}, not {last.request.status}"
                     for *_, last in expected if last.request.status not in (None, last.status)]
        assert not unplanned, f"{case.dialect} does not answer as the case says:\n" + "\n".join(unplanned)
        actual = run(placement, proxy)
    return [difference for step in zip(expected, actual) for theirs, ours in zip(*step)
            for difference in compare(case, theirs, ours)]


def assert_same(case: Case, proxy: Proxy = imported) -> None:
    found = dict.fromkeys(str(difference) for difference in differences(case, proxy) if not is_tolerated(difference))
    if found:
        raise AssertionError(f"{case.name} differs from {case.dialect}:\n" + "\n".join(found))
