# SPDX-License-Identifier: Apache-2.0
"""Random exchanges give the same result directly and through an edge with random features.

MERIDIAN_SEEDS selects the seeds, as `7` or `100-199`. docs/internals/testing.md describes the method."""
import asyncio
import dataclasses
import pathlib
import shutil
import signal

import pytest

from allowed import is_cached, request_differences, response_differences
from bounds import PREFIX, Bounds
from cluster import WWW
from exchanges import BUFFER_REQUEST, CACHE_SWITCHES, ORIGINS, RETRY_BODY, SLICE, SWITCHES, Exchange, Generator, features
from need import need_waf
from one_edge import OneEdge
from peers import Client, Message, Origin
from ports import free_port
from program import BIN
from rescue_site import EU, US, Rescuing
from seeds import seeds
from shield_site import add_shield, await_shield

CI_SEEDS = [1, 3, 13, 16, 20, 23, 24]
EXCHANGES = 60  # for each seed
LOG_LINE = "$header_x_exchange $method $status $reason $cache_status $tries"


def settings(on: set[str], origins: list[str], auth: str) -> dict:
    kind, = on & set(ORIGINS)
    pool = {"name": "app", "origins": origins, "protocol": kind.split("-")[0], "connect_timeout": "30s"}
    proxy = {"pool": "app", "upgrade": ["websocket", "tcp"]}
    route = {"path": {"prefix": "/"}, "proxy": proxy}
    config = {"pools": [pool], "services": [{"name": "web", "hosts": [WWW], "routes": [route]}]}
    if "-" in kind:
        pool["tls"] = {"verify": False}
    if "cache" in on:
        config["stores"] = [{"name": "main", "memory": "1MiB" if on & {"disk", "slices"} else "4MiB"}]
        route["cache"] = {"store": "main"}
    if "disk" in on:
        config["stores"][0]["disk"] = {"path": "disk", "size": "64MiB"}
    if "slices" in on:
        route["cache"]["slice"] = f"{SLICE}B"
    if "max_object" in on:
        route["cache"]["max_object"] = "256KiB"
    if "compress" in on:
        route["compress"] = ["zstd", "br", "gzip"]
    if "buffer_request" in on:
        proxy["buffer_request"] = f"{BUFFER_REQUEST}B"
    if "buffer_response" in on:
        proxy["buffer_response"] = "256KiB"
    if "retries" in on:
        pool["retry"] = {"on": ["connect_failure", "refused_stream", "reset", "503"], "max_body": f"{RETRY_BODY}B",
                         "budget_floor": 1000}
    if "guards" in on:
        config["pools"].append({"name": "auth", "origins": [auth], "connect_timeout": "30s"})
        config["guards"] = [{"name": "all", "access": [{"name": "others", "clients": ["192.0.2.0/24"]}],
                             "limits": [{"name": "busy", "key": "$client_address", "concurrent": 1000},
                                        {"name": "paced", "bandwidth": "64MiB"}],
                             "forward_auth": {"pool": "auth", "path": "/allow", "timeout": "1m"}}]
        route["guards"] = ["all"]
    if "waf" in on:
        config.setdefault("guards", []).append({"name": "waf", "waf": {
            "core_rules": False, "rules": ["waf.conf"], "large_body": "pass"}})
        route.setdefault("guards", []).append("waf")
    if "trusted" in on:
        config["forwarded"] = {"trusted": ["127.0.0.0/8"]}
    if "cache" in on:
        config["stores"].append({"name": "bounds", "memory": "32MiB"})
        cache = {"store": "bounds", "slice": route["cache"].get("slice", "0")}
        config["services"][0]["routes"].append(route | {"path": {"prefix": PREFIX}, "cache": cache})
    return config


class Site:
    """One edge, or with rescue an edge whose origin is down, the edge that serves for it, and a GTM. With a shield, the
    edge owns no cache key."""

    def __init__(self, folder: pathlib.Path, on: set[str]):
        self.on = on
        self.cluster = Rescuing(folder, {"eu-west": 1, "us-east": 1}) if "rescue" in on else OneEdge(folder).cluster
        self.program = self.cluster.edges[EU]

    def start(self, config: dict) -> None:
        for name, edge in self.cluster.edges.items():
            edge.config |= config | {"workers": 2, "timeouts": {"drain_notice": "0s", "drain": "1s", "client_write": "2m"},
                                     "access_log": {"file": "access.log", "template": LOG_LINE}}
            edge.config["listeners"][1]["http3"] = True
            if "rescue" in self.on and name == EU:
                dead = config["pools"][0] | {"origins": [f"127.0.0.1:{free_port()}"]}
                edge.config["pools"] = [dead, *config["pools"][1:]]
            (edge.folder / "waf.conf").write_text('SecRule ARGS "@contains attack" "id:1,phase:2,deny"\n')
            edge.write_config()
        if "waf" in self.on:
            need_waf(self)
        if "shield" in self.on:
            add_shield(self.cluster)
            shutil.copy(self.program.folder / "waf.conf", self.cluster.edges[US].folder)
        self.cluster.start()
        if "shield" in self.on:
            await_shield(self.cluster)
        if "rescue" in self.on:
            self.cluster.knows(EU, "us-east")

    def restart(self) -> None:
        assert self.program.stop() == 0
        self.program.start()


async def run(seed: int, site: Site) -> list[str]:
    """Returns a report of each exchange that differs, and of each bound that is exceeded."""
    generator, exchanges, reports = Generator(seed), {}, []
    on = generator.features
    origin, with_ranges, behind = Origin(exchanges), Origin(exchanges, as_cache=True), Origin(exchanges, faults=True)
    kind, = on & set(ORIGINS)
    addresses = [await behind.listen(kind, site.cluster.certificate) for _ in range(1 + ("retries" in on))]
    await asyncio.to_thread(site.start, settings(on, addresses, await behind.listen()))
    direct, ranged = Client(await origin.listen()), Client(await with_ranges.listen())
    # Request buffering: the origin cannot echo a message before the request ends.
    edge = Client(site.cluster.http(EU), site.cluster.https(EU), lockstep=not on & {"buffer_request", "waf"})
    restart = "disk" in on and "rescue" not in on
    shield = Client(site.cluster.http(US), site.cluster.https(US)) if "shield" in site.on else edge

    async def play(client: Client, batch: list[Exchange]) -> list[Message]:
        exchanges.update({exchange.number: exchange for exchange in batch})
        wanted = await direct.play([dataclasses.replace(exchange, manner=None) for exchange in batch])
        if "reloads" in on and len(batch) == 8:
            for program in site.cluster.edges.values():
                program.signal(signal.SIGHUP)
        responses = await client.play(batch)
        for exchange, want, got in zip(batch, wanted, responses):
            found = response_differences(on, exchange, want, got)
            # Ranges: the cache supports them even if the origin does not.
            if found and is_cached(on, exchange) and exchange.resource and not exchange.resource.ranges:
                found = response_differences(on, exchange, (await ranged.play([exchange]))[0], got) and found
            sent, arrived = origin.seen[exchange.number], behind.seen[exchange.number]
            if found := found or request_differences(on, exchange, sent, arrived):
                reports.append("\n    ".join([
                    f"seed {seed}, exchange {exchange.number} (round {batch[0].number}-{batch[-1].number}): "
                    + ", ".join(found), str(exchange), f"direct  {want}", f"edge    {got}",
                    *(f"origin  {request}" for request in arrived[:3])]))
        return responses

    try:
        bounds = Bounds(seed, behind, play)
        if "cache" in on:
            costs = await bounds.early_response(edge) + await bounds.seek(shield, edge)
            if "cache.owner_unreachable" not in site.program.log():  # a starved shield is rightly bypassed
                reports += costs
        reports += await bounds.waiting(edge)
        for batch in generator.rounds(EXCHANGES):
            await play(edge, batch)
            if len(reports) >= 10 or any("edge    timeout" in report for report in reports):
                break
            if restart and generator.count > EXCHANGES // 2:
                await edge.close()
                restart = await asyncio.to_thread(site.restart)
    finally:
        for client in {direct, ranged, edge, shield}:
            await client.close()
    print(f"seed {seed}: {len(exchanges)} exchanges")
    for task in (task for each in (origin, with_ranges, behind) for task in each.tasks if task.done()):
        task.result()
    return reports


@pytest.mark.parametrize("seed, via", [(seed, "origin") for seed in seeds(CI_SEEDS)] + [
    (seed, "shield") for seed in seeds(CI_SEEDS) if features(seed) & {"cache", "rescue"} == {"cache"}])
def test_the_edge_is_transparent(tmp_path, seed, via):
    site = Site(tmp_path, features(seed) | {via})
    try:
        reports = asyncio.run(run(seed, site))
    finally:
        site.cluster.stop()
    if reports:
        edge = site.cluster.edges[US if "rescue" in site.on else EU]
        pytest.fail("\n".join([
            *reports, f"features: {' '.join(sorted(site.on))}", f"configuration and logs: {edge.folder}",
            *(f"  {key}: {edge.config[key]}" for key in settings(site.on, [], "")),
            f"to repeat: MERIDIAN_SEEDS={seed} MERIDIAN_BIN={BIN} tests/e2e/run_isolated tests/run-pytest "
            "tests/e2e/transparency"]), pytrace=False)


def test_the_seeds_of_ci_cover_every_feature():
    assert set().union(*map(features, CI_SEEDS)) == {*SWITCHES, *CACHE_SWITCHES, *ORIGINS}
