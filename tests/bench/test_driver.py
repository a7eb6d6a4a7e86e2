# SPDX-License-Identifier: Apache-2.0
"""The driver runs, and refuses to count invalid responses. Needs the edge, the GTM, meridianctl and the target bench-tools."""
import os
import re
import subprocess
import tempfile
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest

from driver import ROOT, testbed
from driver.cache_tiers import DiskHit, PeerHit
from driver.http_load import Wrk, h2load
from driver.name_server import Dns
from driver.process import Failure
from driver.proxy import Proxy, ResumedHandshake, start_origin
from driver.two_workers import ParallelLoad, Pipeline, TwoWorkers, worker_threads

BUILD = Path(os.environ["MERIDIAN_BIN"]).absolute().parent


@pytest.fixture
def bed():
    with tempfile.TemporaryDirectory() as directory:
        os.chmod(directory, 0o755)  # nginx's worker could not enter pytest's directory
        yield testbed.Testbed(Path(directory), {"meridian": testbed.Build(BUILD)}, BUILD / "tests/bench")


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


def bench(*arguments):
    return subprocess.run([ROOT / "tests/bench/run", "--tools", BUILD, "--starts=1", "--rounds=1", "--seconds=0.01", *arguments],
                          capture_output=True, text=True)


def test_a_proxy_and_a_dns_scenario_give_ratios(tmp_path):
    done = bench("h1-proxy-1k", "geo-ecs", "--build", BUILD, "--root", tmp_path, "--peers=nginx|floor")
    assert done.returncode == 0, done.stderr
    assert re.search(r"^\| h1-proxy-1k .* nginx-[\d.]+: [\d.,]+ \| \d+\.\d\d \|$", done.stdout, re.MULTILINE)
    assert re.search(r"^\| geo-ecs .* floor \| [\d.,]+ \| \d+\.\d\d \|$", done.stdout, re.MULTILINE)
    assert "Not measured: newer versions of nginx" in done.stdout


def test_a_server_that_does_not_start_fails_the_run(tmp_path):
    done = bench("h1-proxy-1k", "--build", tmp_path)
    assert done.returncode == 1
    assert "| h1-proxy-1k | FAILED |" in done.stdout and "meridian-edge" in done.stderr


def test_an_absent_peer_is_reported(bed, monkeypatch):
    monkeypatch.setenv("PATH", str(bed.directory))
    assert [spec.name for spec in Dns().specs(bed)] == ["meridian"]
    assert any("gdnsd is not installed" in note for note in bed.notes)


def test_a_wrong_address_rcode_or_missing_signature_fails(bed, stack):
    class WrongAddress(Dns):
        def zone_file(self, *arguments):
            return super().zone_file(*arguments).replace("10.0.0.1", "10.0.0.9") + "*.geo A 192.0.2.1\n"

    scenario = WrongAddress("mixed", gtm="gtm", n_names=2)
    server = scenario.start(bed, scenario.specs(bed)[0], stack)
    valid = replace(scenario, n_names=1)
    assert valid.load(bed, server, stack).send(0.001)
    for change in ({"n_names": 2}, {"n_names": 1 << 24}, {"is_signed": True}, {"pattern": "geo"}):
        with pytest.raises(Failure, match='"invalid": [1-9]'):
            replace(valid, **change).load(bed, server, stack).send(0.001)


@pytest.mark.parametrize("status, message", [(503, "requests failed"), (200, "each body must have")])
def test_an_error_status_or_a_short_body_fails(bed, stack, status, message):
    origin = start_origin(bed, f"HTTP/1.1 {status} X\r\nContent-Length: 1000\r\n\r\n{'x' * 1000}", stack)
    scenario = Proxy("http", "/p/100k")
    with pytest.raises(Failure, match="503|unexpected body"):
        scenario.check(origin)
    with pytest.raises(Failure, match=message):
        h2load(scenario.url(origin), len(scenario.body), "--h1")
    wrk = Wrk(scenario.url(origin), len(scenario.body), 1, [], stack)
    wrk.send(0.01)
    with pytest.raises(Failure, match=message):
        wrk.finish()
    with pytest.raises(Failure, match="unexpected status or body"):
        ParallelLoad([Pipeline(origin.ports["HTTP"], scenario.path, "x" * 1024, stack)], []).send(0.01)


@pytest.mark.parametrize("edits, message", [({"tls: {": "tls: {groups: P-256, "}, "Temp Key: X25519"),
                                            ({"tls: {": "tls: {cipher_suites: TLS_AES_256_GCM_SHA384, "}, "New, TLSv1.3"),
                                            ({"log:": "tls: {session_tickets: false}\nlog:"}, "open session file")])
def test_another_group_or_suite_or_no_resumption_fails(bed: testbed.Testbed, stack: ExitStack, edits: dict[str, str],
                                                       message: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OPENSSL_CONF", str(ROOT / "tests/bench/conf/openssl.cnf"))
    scenario = ResumedHandshake("https", "/c/1k")
    with pytest.raises(Failure, match=message):
        scenario.start(bed, scenario.specs(bed)[0].edited(edits), stack)


@pytest.mark.parametrize("kind, product", [(DiskHit, "meridian"), (PeerHit, "meridian"), (PeerHit, "nginx")])
def test_local_hits_do_not_count_as_disk_or_peer_hits(bed, kind, product):
    scenario = kind("http", "/c/1k", n_objects=10, memory_mib=1)
    with pytest.raises(Failure, match="% of the requests were"):
        scenario.measure(replace(bed, round_s=0.01), [spec for spec in scenario.specs(bed) if spec.product == product])


def test_workers_that_take_turns_on_one_cpu_fail(bed, stack):
    scenario = TwoWorkers("http", "/c/1k", n_connections=4)
    for spec in scenario.specs(bed):
        server = scenario.start(bed, spec, stack)
        for task in worker_threads(server):
            os.sched_setaffinity(int(task.name), {bed.server_cpu})
        load = scenario.load(bed, server, stack)
        assert load.send(0.1)
        with pytest.raises(Failure, match="ran in parallel"):
            load.finish()
