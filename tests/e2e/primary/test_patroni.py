# SPDX-License-Identifier: Apache-2.0
"""Read/write splitting with real PostgreSQL and Patroni, under 100 writes and 1,100 reads a second.

Each test prints its figures, which `-s` shows. MERIDIAN_WRITES_PER_S scales the load. Failures get a fifth of it, because
two cores cannot also serve 10 s of held requests at once."""
import collections
import concurrent.futures
import contextlib
import itertools
import os
import resource
import threading
import time

import psycopg2
import pytest

from clients import curl
from cluster import CLIENTS, WWW
from notes_app import connect
from notes_load import WRITES_PER_S, Load, Request
from patroni_site import Region, Site
from wait import until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces and the user postgres need root")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with Site(tmp_path_factory.mktemp("patroni")) as site:
        yield site.start()


@contextlib.contextmanager
def sampling(probe, pause_s: float):
    """Yields a growing list of the probe's results, each with its time."""
    samples, ended = [], threading.Event()

    def run():
        while not ended.wait(pause_s):
            result = probe()
            samples.append((time.monotonic(), result))

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield samples
    finally:
        ended.set()
        thread.join()


@contextlib.contextmanager
def direct_writer(region: Region):
    """Samples whether the database accepts a write, without Meridian and the application."""
    with contextlib.closing(connect([region.address])) as connection:
        connection.autocommit = True

        def write() -> bool:
            with contextlib.suppress(psycopg2.Error):
                connection.cursor().execute("INSERT INTO direct DEFAULT VALUES")
                return True
            return False

        with sampling(write, 0.01) as samples:
            yield samples


def dns_watch(site: Site, regions: list[Region]):
    """Samples the regions whose clients DNS sends elsewhere."""
    return sampling(lambda: [region.name for region in regions if site.region_for(CLIENTS[region.name]) != region.name], 0.25)


def times_of(samples: list) -> list[float]:
    return [at for at, result in samples if result]


def await_writes(load: Load, regions: list[Region], for_s: float = 3) -> None:
    """Until each region's clients have had that many seconds' worth of new writes acknowledged."""
    since, n_before = time.monotonic(), len(load.done)

    def enough() -> bool:
        n = collections.Counter(r.region for r in load.done[n_before:] if r.kind == "write" and r.ok and r.start > since)
        return all(n[region.name] >= for_s * load.writes_per_s / 3 for region in regions)

    until(enough, "writes succeed", 180, 0.5)


def pause_s(writes: list[Request]) -> float:
    """The longest time without an acknowledged write, in the region where that is longest."""
    return max(later - earlier for region in {write.region for write in writes}
               for earlier, later in itertools.pairwise(w.end for w in writes if w.ok and w.region == region))


class Outcome:
    """Compares what the clients saw with the rows of the final primary."""

    def __init__(self, title: str, site: Site, load: Load):
        rows = dict(site.await_replication().sql("SELECT key, count(*) FROM notes GROUP BY key"))
        self.writes, reads = load.of("write"), load.of("read", "own read")
        self.failed = [request for request in load.done if not request.ok]
        self.lost = [write for write in self.writes if write.ok and write.key not in rows]
        self.doubled = [write for write in self.writes if rows.get(write.key, 0) > 1]
        self.ran_despite_503 = [write for write in self.writes if write.status == 503 and write.key in rows]
        self.stale = [read for read in reads if read.ok and read.body == "0" and read.key in rows]
        n_per_s = [sum(r.start < load.end for r in requests) / (load.end - load.start) for requests in (self.writes, reads)]
        print(f"\n{title}: {len(self.writes)} writes ({n_per_s[0]:.0f}/s), {len(reads)} reads ({n_per_s[1]:.0f}/s), "
              f"load average {os.getloadavg()[0]:.1f}\n"
              f"  lost {len(self.lost)}, doubled {len(self.doubled)}, stale {len(self.stale)}, failed {len(self.failed)}")
        for what, requests in ("lost", self.lost), ("stale", self.stale), ("failed", self.failed):
            for (region, kind, status), n in sorted(collections.Counter((r.region, r.kind, str(r.status)) for r in requests).items()):
                print(f"    {what} in {region}: {n} {kind}s ({status})")
        print("  slowest " + ", ".join(f"{kind} {max(r.end - r.start for r in load.of(kind)):.2f} s"
                                       for kind in ("write", "own read", "read")))


def test_clients_without_tokens_get_stale_reads(site):
    """The replicas lag, so the other tests can fail."""
    primary = site.prepare()
    with Load(site, uses_tokens=False) as load:
        await_writes(load, site.all)
    outcome = Outcome("without tokens", site, load)
    assert {read.region for read in outcome.stale} == {region.name for region in site.others(primary)}
    assert not outcome.failed


@pytest.mark.parametrize("pool, lag_ms", [("patroni", 500)] * 3 + [("app", 3000)])
def test_a_switchover_fails_no_request(site, pool, lag_ms):
    """Patroni answers 200 before its database is promoted. With a lag above the pause, reads there can be stale."""
    old = site.prepare(pool, lag_ms)
    new = site.all[(site.all.index(old) + 1) % 3]
    with dns_watch(site, site.all) as moves, Load(site) as load:
        await_writes(load, site.all, 8)
        with direct_writer(old) as at_old, direct_writer(new) as at_new, sampling(new.claims, 0.05) as claims:
            old.switch_over(new)
            until(lambda: times_of(at_new) and times_of(claims), f"{new.name} is the primary")
        assert site.await_replication() is new
        await_writes(load, site.all)
    outcome = Outcome(f"switchover from {old.name} to {new.name}, pool {pool}, lag {lag_ms} ms", site, load)
    writable_s, claimed_s = (times_of(samples)[0] - times_of(at_old)[-1] for samples in (at_new, claims))
    clients_s = pause_s(outcome.writes)
    print(f"  pause for clients {clients_s:.2f} s; for a direct writer {writable_s:.2f} s; until Patroni's 200 {claimed_s:.2f} s\n"
          f"  added {clients_s - writable_s:.2f} s to the direct writer's, {clients_s - max(writable_s, claimed_s):.2f} s to the later")
    assert not outcome.failed
    assert not outcome.lost
    assert not outcome.doubled
    assert not outcome.stale
    assert not any(regions for _, regions in moves)


def test_a_write_whose_commit_the_switchover_interrupts_runs_once(site):
    """One COMMIT hangs before its commit record, and one after it, waiting for a standby that does not exist."""
    old = site.prepare()
    new, third = site.others(old)
    old.sql(f"""
        CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF NEW.key = 'before' THEN PERFORM pg_sleep(600); ELSE SET LOCAL synchronous_commit = on; END IF;
            RETURN NULL; END $$;
        CREATE CONSTRAINT TRIGGER hang AFTER INSERT ON notes INITIALLY DEFERRED FOR EACH ROW
            WHEN (NEW.key IN ('before', 'after') AND inet_server_addr() = '{old.address}') EXECUTE FUNCTION hang()""")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writes = [threads.submit(curl, f"http://{site.http(third.edge.name)}/notes/{key}", "-H", f"Host: {WWW}", "-d", "note",
                                 "--max-time", "25") for key in ("before", "after")]
        until(lambda: old.sql("SELECT wait_event FROM pg_stat_activity WHERE query = 'COMMIT' AND state = 'active' ORDER BY 1")
              == [("PgSleep",), ("SyncRep",)], "both hang")
        old.switch_over(new)
        assert [write.result().status for write in writes] == [201, 201]
    assert new.sql("SELECT key FROM notes WHERE key IN ('before', 'after') ORDER BY 1") == [("after",), ("before",)]
    log = (old.edge.folder / "app.log").read_text()
    assert "in doubt: before: read-only" in log and "in doubt: after: created" in log


@contextlib.contextmanager
def killed_database(region: Region):
    """Patroni restarts it as the primary, and answers 200 meanwhile."""
    region.kill_database()
    yield


@contextlib.contextmanager
def killed_region(region: Region):
    region.edge.kill()
    region.kill_origins()
    try:
        yield
    finally:
        region.start()


@pytest.mark.parametrize("fault", [killed_database, killed_region, Region.partition], ids=lambda fault: fault.__name__)
def test_a_failed_primary_doubles_no_write_and_reads_elsewhere_work(site, fault):
    old = site.prepare()
    healthy = site.others(old)
    with dns_watch(site, healthy) as moves, Load(site, writes_per_s=WRITES_PER_S // 5) as load:
        await_writes(load, site.all, 8)
        with fault(old):
            await_writes(load, healthy)
        site.await_replication()
        await_writes(load, site.all)
    outcome = Outcome(f"{fault.__name__} in {old.name}", site, load)
    print(f"  pause for clients elsewhere {pause_s([w for w in outcome.writes if w.region != old.name]):.2f} s")
    assert not outcome.doubled
    assert not outcome.ran_despite_503
    assert not [request for request in outcome.failed if request.kind == "read" and request.region != old.name]
    assert not any(regions for _, regions in moves)
    if fault is killed_database:
        assert not outcome.lost
