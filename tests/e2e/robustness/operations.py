# SPDX-License-Identifier: Apache-2.0
"""The operator's procedures, as the manual gives them. A command goes to a random GTM, whatever its state."""
import concurrent.futures
import contextlib
import json
import signal
import time

import dns.message
import dns.query
import yaml

import configuration
from cluster import PLACES, ZONE_NAME
from configuration import ENDPOINT_REGION, ENDPOINTS
from content import SIZES
from deployment import Refused, retry
from faults import locked, recorded
from timers import FOLLOW_S, RECOVERY_S, RETRY_S
from wait import until
from workload import FAILURES, values


def _insist(site, rng, *words):
    return retry(lambda: site.ctl(rng.choice(site.gtms), *words), " ".join(map(str, words)))


def rollout(site, rng, insist: bool) -> None:
    words = site.next_version()
    if insist:
        return retry(lambda: site.revise(rng.choice(site.gtms), *words), "a rollout completes")
    with contextlib.suppress(Refused):
        site.revise(rng.choice(site.gtms), *words)


def pull_and_apply(site, rng) -> None:
    """Edits a value in the running revision. `apply` refuses it if another change came between."""
    def attempt() -> None:
        version = next(site.numbers)
        directory = site.folder / f"pulled-{version}"
        site.ctl(rng.choice(site.gtms), "rollout", "pull", directory)
        pulled = yaml.safe_load((directory / "values.yaml").read_text())
        configuration.write(directory, {"values.yaml": pulled | configuration.values(version)} | configuration.key_files(site))
        site.revise(rng.choice(site.gtms), "rollout", "apply", directory, "--message", f"version {version}")

    retry(attempt, "a pulled directory is rolled out")


def undo(site, rng) -> None:
    retry(lambda: site.revise(rng.choice(site.gtms), "rollout", "undo", "--to", rng.choice(site.undo_targets[-4:])),
          "an undo completes")


def cancel_rollout(site, rng, after_s: float) -> None:
    """The rollout may have completed by then."""
    _insist(site, rng, *site.next_version())
    time.sleep(after_s)
    with contextlib.suppress(Refused):
        site.revise(rng.choice(site.gtms), "rollout", "undo")


def rotate_secret(site, rng) -> None:
    """The stages are short with either timers, so that a phase has only one rollout that takes minutes."""
    retry(lambda: site.set_certificate(rng.choice(site.gtms), next(site.numbers), "--stage-wait", "1s"),
          "the certificate is replaced")


def rotate_gossip_key(site, rng) -> None:
    def remove_others() -> None:
        gtm = rng.choice(site.gtms)
        for secret in site.ctl(gtm, "keyring", "list")["secrets"]:
            if secret["id"] != new:
                site.ctl(gtm, "keyring", "remove", secret["id"])

    with site.locks["keyring"]:
        new = _insist(site, rng, "keyring", "install")["id"]
        _insist(site, rng, "keyring", "use", new)
        retry(remove_others, "the old gossip key is removed")


def roll_dnssec_keys(site, rng) -> None:
    """Replaces all keys, and the DS record. A request that failed may be stored, so its repeat can cause a second rollover."""
    n_requests, n_keys = 0, 1 if site.plan.key_policy == "csk" else 2

    def request() -> None:
        nonlocal n_requests
        n_requests += 1
        site.ctl(rng.choice(site.gtms), "dnssec", "rollover", ZONE_NAME)

    def publish_new_ds(zone: dict) -> bool:
        key = next((key for key in zone["keys"] if key["tag"] == zone["awaits_ds_of"]), None)
        if not key or str(key["tag"]) == site.new_ds_tag:
            return False
        site.delegation.replace_ds(key["ds"])
        site.new_ds_tag = str(key["tag"])
        _insist(site, rng, "dnssec", "ds-seen", ZONE_NAME, site.new_ds_tag)
        return True

    def has_ended(zone: dict) -> bool:
        return not publish_new_ds(zone) and len(zone["keys"]) == n_keys

    with site.locks["dnssec"]:
        retry(request, "a rollover begins")
        until(lambda: publish_new_ds(site.signed_zone(rng.choice(site.gtms))), "a GTM offers the new DS record", RETRY_S, 2)
        if n_requests > 1:
            until(lambda: has_ended(site.signed_zone(rng.choice(site.gtms))), "only the last keys remain", RETRY_S, 2)


def promote(site, rng, gtm: str) -> None:
    def attempt() -> None:
        with site.history.record("promotion", gtm=gtm, reached_all=False) as event:
            peers = site.ctl(site.hosts[gtm], "zone", "promote", ZONE_NAME)["zone"]["update"]["peers"]
            event.reached_all = all(peer["up"] and peer["state"] == "same" for peer in peers)

    with site.locks["gtms"]:
        retry(attempt, f"{gtm} is promoted")


@contextlib.contextmanager
def _drained(site, rng, what: str, name: str, ramp_s: int = 0):
    """One drain at a time leaves a region with room, so the next one waits until this ramp has ended."""
    options = ["--ramp", f"{ramp_s}s"] if what == "region" else []

    def undrain():
        gtm = rng.choice(site.gtms)
        site.ctl(gtm, "undrain", what, name, *options)
        return gtm

    with site.locks["drain"]:
        with site.history.record("drain", name=name):
            _insist(site, rng, "drain", what, name, *options)
            yield
            gtm = retry(undrain, f"{name} is undrained")
        if ramp_s:
            until(lambda: all(row["region"] != name for row in site.ctl(gtm, "override")["overrides"]),
                  f"{gtm} has returned all clients to {name}", RETRY_S, 0.5)


def drain(site, rng, what: str, name: str, seconds: float) -> None:
    with _drained(site, rng, what, name, 2 if what == "region" else 0):
        time.sleep(seconds)


def evacuate(site, rng) -> None:
    """Drains an edge that has a keep-alive client, until the wait ends or all connections must have left."""
    with site.locks["drain"], site.locks["gtms"]:  # no eviction meanwhile
        used = [site.hosts[event.edge] for event in site.history.succeeded("request") if hasattr(event, "is_kept")]
        edge = next((host for host in reversed(used) if host.is_member), rng.choice(site.edges))
        words = "drain", "edge", edge.name, "--deadline", f"{FOLLOW_S}s"
        site.evacuated.add(edge)
        with site.history.record("drain", name=edge.name):
            _insist(site, rng, *words)
            with site.history.record("drained", edge=edge.name, within_s=FOLLOW_S) as event:
                with contextlib.suppress(Refused):  # the writes for a region's primary prolong the wait
                    site.ctl(rng.choice(site.gtms), *words, "--wait", "--timeout", f"{FOLLOW_S}s")
                    event.within_s = site.history.now() - event.start
                time.sleep(3)
            _insist(site, rng, "undrain", "edge", edge.name)
        site.evacuated.remove(edge)


def drain_endpoint(site, rng) -> None:
    """With its only region drained too, the name fails open, and must still omit the endpoint."""
    endpoint, query = rng.choice(ENDPOINTS), dns.message.make_query(f"lb.{ZONE_NAME}", "A")

    def ask_each_gtm() -> None:
        for _ in range(3):
            time.sleep(0.8)
            for gtm in site.gtms:
                with contextlib.suppress(*FAILURES), site.history.record("direct_lookup", gtm=gtm.name) as event:
                    event.values = values(dns.query.udp(query, gtm.address, 1))

    with site.locks["endpoint"]:
        _insist(site, rng, "drain", "endpoint", endpoint, "--wait")
        with site.history.record("drained_endpoint", endpoint=endpoint):
            ask_each_gtm()
            with _drained(site, rng, "region", ENDPOINT_REGION):
                ask_each_gtm()
        _insist(site, rng, "undrain", "endpoint", endpoint)


def restart(site, rng, name: str) -> None:
    """The command refuses while a rollout runs, and if clients could not move. A GTM cannot be drained."""
    host = site.hosts[name]
    with (site.locks["drain"], site.locks["gtms"], host.restarting, site.history.record("drain", name=name),
          recorded(site, "stop" if host.role == "gtm" else "restart", [host]), contextlib.suppress(Refused)):
        site.ctl(rng.choice(site.gtms), "restart", name, "--timeout", f"{RECOVERY_S - 3}s")


def inspect(site, rng) -> None:
    """These commands exit with 1 if they find a problem, so only a crash of a member fails the test."""
    for words in ["readiness"], ["top", "--since", "1h"], ["zone", "check", ZONE_NAME], ["zone", "delegation", ZONE_NAME]:
        with contextlib.suppress(Refused):
            site.ctl(rng.choice(site.gtms), *words)


def switch_primary(site, rng, pause_s: float) -> None:
    """The database has no primary for `pause_s`. The new one may be in a region that is drained or down."""
    with site.locks["database"], site.history.record("switchover") as event:
        event.region = rng.choice([region for region in PLACES if region != site.database.primary])
        site.database.promote(None)
        time.sleep(pause_s)
        site.database.promote(event.region)
        time.sleep(2)  # one write must not wait through several switchovers


def lose_responses(site, rng, seconds: float) -> None:
    """The application closes connections after its commits. An edge that repeats such a write runs it twice."""
    site.database.loses_responses = True
    time.sleep(seconds)
    site.database.loses_responses = False


def fail_reads(site, rng, region: str, route: str | None, seconds: float) -> None:
    """The region's origin answers one route, or all, with 500. This is no fault that excuses a failed request."""
    with site.history.record("failing_reads", region=region):
        site.content.failing_paths[region] = (route,) if route else tuple(SIZES)
        time.sleep(seconds)
        del site.content.failing_paths[region]


def add_domain(site, rng, name: str, by: str) -> None:
    """Ends when an edge has the certificate. The first visitors arrive at three edges at once."""
    customers = site.customers

    def visit() -> bool:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            visits = [pool.submit(customers.serial, edge, name) for edge in rng.sample(site.edges, 3)]
        return any(not visit.exception() and visit.result() for visit in visits)

    with site.history.record("domain_change", name=name, is_added=True):
        customers.allowed.add(name)
        if by == "admin":
            retry(lambda: site.ctl(rng.choice(site.members), "domains", "add", name), f"{name} is requested")
        until(visit if by == "visitor" else lambda: name in customers.stored(rng.choice(site.edges)),
              f"{name} has a certificate", RETRY_S, 1)


def remove_domain(site, rng, name: str) -> None:
    """An edge keeps the application's answer for longer than the test runs, so the refusal alone is not enough."""
    def is_added() -> bool:
        changes = [change for change in site.history.succeeded("domain_change") if change.name == name]
        return bool(changes) and changes[-1].is_added

    def attempt() -> None:
        """An earlier attempt may have removed it without a response."""
        try:
            site.ctl(rng.choice(site.members), "domains", "remove", name)
        except Refused:
            if any(name in site.customers.stored(edge) for edge in site.edges):
                raise

    until(is_added, f"{name} is added", RETRY_S, 1)
    with site.history.record("domain_change", name=name, is_added=False):
        site.customers.allowed.remove(name)
        retry(attempt, f"{name} is removed")


def reload(site, rng) -> None:
    for host in site.members:
        with host.lock:
            host.signal(signal.SIGHUP)


def upgrade(site, rng, name: str) -> None:
    host = site.hosts[name]
    with host.restarting, host.lock:
        if host.is_member:
            with site.history.record("upgrade", host=name):
                host.bin = site.new_bin
                host.start()


def join(site, rng, name: str) -> None:
    host = site.hosts.get(name) or site.add_host(name)
    with site.locks["issuer"]:  # a host that joins during the eviction of a GTM must join again
        retry(lambda: site.join(host, rng.choice([gtm for gtm in site.gtms if gtm != host])), f"{name} joins")


def _evict(site, rng, name: str) -> dict:
    """Members that a fault has cut off cannot confirm. The command then fails, but prints its report."""
    def attempt() -> dict:
        try:
            return site.ctl(rng.choice(site.gtms), "cluster", "evict", site.ca, name)
        except Refused as refused:
            report = json.loads(refused.stdout or "{}")
            if not report.get("unconfirmed"):
                raise
            return report

    return retry(attempt, f"cluster evict {name}")


def evict(site, rng, name: str) -> None:
    """The edge keeps running, so the cluster would take it back if it lost the eviction."""
    with site.locks["gtms"], site.history.record("eviction", host=name):
        site.hosts[name].is_member = False
        _evict(site, rng, name)


def _destroy(hosts) -> None:
    with locked(hosts):
        for host in hosts:
            host.is_member = False
            host.erase()


def replace_gtm(site, rng, name: str) -> None:
    """A GTM loses its disk, and a new host takes its name and address."""
    host = site.hosts[name]
    with site.locks["gtms"], site.locks["issuer"], recorded(site, "lost_disk", [host]):
        _destroy([host])
        until(lambda: _evict(site, rng, name)["issuer_holders"],
              "a GTM confirms the new issuer key", RETRY_S, 2)
        join(site, rng, name)
        # The lost disk may have had the only copy of a zone's newest records.
        for gtm in site.gtms:
            if any(f"GTM {gtm} accepts no dynamic updates" in problem["text"] and name in problem["text"]
                   for problem in retry(lambda: site.status(gtm), f"{gtm} responds").get("problems", [])):
                promote(site, rng, gtm.name)


def restore(site, rng) -> None:
    """All GTMs lose their disks, soon after a backup. The manual asks for a backup after each change of keys."""
    file = site.folder / "backup"
    first, *others = rng.sample(site.gtms, len(site.gtms))

    def back_up() -> float:
        began_at = site.history.now()
        site.ctl(rng.choice(site.gtms), "backup", file)
        return began_at

    with site.locks["keyring"], site.locks["dnssec"], site.locks["endpoint"], site.locks["drain"], site.locks["gtms"]:
        backup_at = retry(back_up, "a backup is complete")
        time.sleep(rng.uniform(0, 3))
        with recorded(site, "lost_disk", site.gtms):
            _destroy(site.gtms)
            site.history.add("restore", backup_at=backup_at)
            retry(lambda: site.enrol(first, "restore", file), f"{first} is restored")
            promote(site, rng, first.name)
            for host in others:
                retry(lambda: site.join(host, first), f"{host} joins")
        if site.new_ds_tag:
            _insist(site, rng, "dnssec", "ds-seen", ZONE_NAME, site.new_ds_tag)
