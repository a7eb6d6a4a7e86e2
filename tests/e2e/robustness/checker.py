# SPDX-License-Identifier: Apache-2.0
"""Holds a history against docs/reference/guarantees.md. Each check yields its violations.

An exception here needs a matching condition on that page. conftest.py checks for crashes and sanitizer reports."""
import collections
import math
import re

from cluster import PLACES
from configuration import FILE_RECORDS
from content import SERVICES
from schedule import OUTAGES
from timers import FOLLOW_S, RECOVERY_S, TTL_S

SPREADING_S = 15  # the GTMs wait to see whether packet loss reaches all regions
STATUS_S = 20
SERVFAIL_CACHED_S = 5  # by unbound, after the GTMs have returned
REPLICATION_S = 10  # a follower polls every 5 s
CATCH_UP_S = 30
REMOVAL_S = 3  # an edge confirms the removal of a domain when it has stored it, and then applies it
ORIGIN_FAULTS = ("origin_down", "all_origins_fail", "disconnect", "loss")
LOCAL_FAULTS = ("full_disk", "hung_disk", "hung_services", "restart")
HARMLESS = (*LOCAL_FAULTS, "clock_step", "partition")  # these excuse no failed request
# How unbound reports that it got no response, and so could not fetch the keys.
UNANSWERED = re.compile(r"no DNSKEY rrset|No DNSKEY record|marked as invalid")


def _faults(history, start: float, end: float) -> list:
    return [fault for fault in history.of("fault") if fault.overlaps(start, end)]


def _gtm_faults(history, start: float, end: float) -> list:
    return [fault for fault in _faults(history, start, end) if any(host.startswith("gtm") for host in fault.hosts)]


def _stops_replication(history, start: float, end: float) -> list:
    """TSIG allows clocks to differ by 300 s."""
    return [fault for fault in _gtm_faults(history, start, end) if fault.name != "clock_step" or abs(fault.step_s) > 300]


def _last_snapshot(history, event):
    return [snapshot for snapshot in history.succeeded("snapshot") if snapshot.end < event.start][-1]


def _responses(history) -> list:
    return history.succeeded("request", "direct_request")


def own_response(history):
    yield from (str(event) for event in _responses(history) if event.got not in ("", event.wanted))


def intact_body(history):
    yield from (str(event) for event in _responses(history) if not event.got)


def _may_have_missed(history, purge, event) -> bool:
    """The edge was stopped during the purge, has stopped waiting for it, and cannot revalidate."""
    faults = [fault for fault in history.of("fault") if event.edge in fault.hosts or fault.name == "all_origins_fail"]
    return any(fault.name in ORIGIN_FAULTS and fault.overlaps(event.start, event.end) for fault in faults) and any(
        stop.name in ("stop", "restart") and stop.overlaps(purge.start, purge.end) and (
            event.end > stop.start + CATCH_UP_S or any(other.overlaps(stop.start, event.end) for other in history.of("eviction")))
        for stop in faults)


def purged_body(history):
    purges = collections.defaultdict(list)
    evicted_at = collections.defaultdict(lambda: math.inf, {event.host: event.start for event in history.of("eviction")})
    for purge in history.succeeded("purge"):
        if purge.end < evicted_at[purge.member]:
            purges[purge.service, purge.path].append(purge)
    for event in _responses(history):
        if event.got == event.wanted:
            yield from [f"{event}\n    after {purge}" for purge in purges[event.service, event.path]
                        if purge.version > event.version and purge.end < min(event.start, evicted_at[event.edge])
                        and not _may_have_missed(history, purge, event)][:1]


def valid_dns(history):
    for event in history.of("validation_failure"):
        if not (UNANSWERED.search(event.reason) and _gtm_faults(history, event.start - RECOVERY_S, event.end)):
            yield str(event)
    for event in history.succeeded("lookup"):
        pattern = r"10\.[123]\.0\.\d" if event.name in SERVICES else {
            "version": r"\d+", "dynamic": "added", "lb": r"192\.0\.2\.[12]"}.get(event.name)
        is_right = event.values and all(re.fullmatch(pattern, value) for value in event.values) if pattern else not event.values
        if not (is_right and event.validated):
            yield str(event)


def _was_cut_off(history, promotion) -> bool:
    """The response waits for the disk, and so can show GTMs that were unreachable at the promotion."""
    return not promotion.reached_all or any(
        fault.name not in LOCAL_FAULTS for fault in _stops_replication(history, promotion.start, promotion.start))


def _may_be_lost(history, update, snapshot) -> bool:
    lost_disks = [fault for fault in _faults(history, update.start, snapshot.start) if fault.name == "lost_disk"]
    if any(restore.backup_at < update.end and update.start < restore.start for restore in history.of("restore")):
        return True
    during = _stops_replication(history, update.start - REPLICATION_S, update.end + 1)
    has_two_gtms = "gtm-3" not in snapshot.members  # with three, `min_copies` is 2
    if has_two_gtms and any(other is not fault for fault in lost_disks for other in during):
        return True
    is_reported = update.name in snapshot.saved and any(problem["kind"] == "dns_updates" for problem in snapshot.problems)
    return bool(during) and is_reported and any(
        _was_cut_off(history, promotion) and any(promotion.overlaps(fault.start, snapshot.start) for fault in during)
        for promotion in history.of("promotion"))


def durable_updates(history):
    known, since = dict.fromkeys(FILE_RECORDS, "file"), 0
    for snapshot in history.succeeded("snapshot"):
        possible, last = {name: {known.get(name)} for name in snapshot.records}, {}
        for update in history.of("update"):
            if since < update.start < snapshot.end:
                if not update.error and not _may_be_lost(history, update, snapshot):
                    possible[update.name], last[update.name] = set(), update
                possible[update.name].add(update.value)
        for name, value in snapshot.records.items():
            if value not in possible[name]:
                yield f"{name} is {value} at {snapshot.end:.0f} s, after {last.get(name, 'an earlier phase')}"
        known, since = known | snapshot.records, snapshot.end


def single_writes(history):
    """A write runs at most once, and not at all if the edge says that it found no primary."""
    commits = collections.Counter(commit.id for commit in history.of("commit"))
    yield from (f"committed {commits[write.id]} times: {write}" for write in history.of("write")
                if commits[write.id] > (0 if write.is_refused else 1))


def durable_writes(history):
    commits = {(commit.id, commit.digest) for commit in history.of("commit")}
    yield from (str(write) for write in history.succeeded("write") if (write.id, write.digest) not in commits)


def _ancestors(revisions: dict, id_: str):
    while id_ in revisions:
        yield id_
        id_ = revisions[id_]["parent"]


def _setting(revisions: dict, id_: str, what: str) -> str:
    """The version or certificate that a revision has, by the operator's messages."""
    if id_ is None:
        return "0"
    revision = revisions[id_]
    if revision["restores"]:
        return _setting(revisions, next(key for key, other in revisions.items()
                                        if (other["number"], other["bundle"]) == (revision["restores"], revision["bundle"])), what)
    word, _, value = revision["message"].partition(" ")
    return value if word == what else _setting(revisions, revision["parent"], what)


def durable_revisions(history):
    reported = set()
    for snapshot in history.succeeded("snapshot"):
        kept = set(_ancestors(snapshot.revisions, snapshot.head))
        if any(problem["kind"] == "rollout" for problem in snapshot.problems):
            reported |= {id_ for id_, revision in snapshot.revisions.items() if revision["conflict"]}
        for event in history.succeeded("revision"):
            if event.id and event.end < snapshot.start and event.id not in kept and not (
                    event.id in reported and _stops_replication(history, event.start - REPLICATION_S, event.end)):
                yield f"missing at {snapshot.end:.0f} s: {event}"
        version, certificate = (_setting(snapshot.revisions, snapshot.head, what) for what in ("version", "certificate"))
        served = snapshot.edge_version, snapshot.zone_version, snapshot.certificate
        if served != (version, version, certificate):
            yield f"at {snapshot.end:.0f} s, members serve {served}, not version {version} and certificate {certificate}"


def _members(snapshot) -> list[str]:
    """A snapshot ends at the first problem, such as the drain that precedes an eviction."""
    if not snapshot.error:
        return snapshot.members
    return [member for problem in getattr(snapshot, "problems", []) for member in problem.get("members", [])]


def durable_evictions(history):
    for eviction in history.succeeded("eviction"):
        later = [snapshot for snapshot in history.of("snapshot") if snapshot.start > eviction.end]
        yield from (f"{eviction.host} is a member at {snapshot.end:.0f} s" for snapshot in later if eviction.host in _members(snapshot))
        known_at = eviction.end  # by all GTMs
        for fault in _gtm_faults(history, eviction.start - RECOVERY_S, math.inf):
            if fault.start < known_at:
                known_at = max(known_at, fault.end + RECOVERY_S)
        yield from (f"DNS has an evicted edge: {event}" for event in history.of("request")
                    if event.start > known_at + 2 * TTL_S and getattr(event, "edge", "") == eviction.host)


def _failures(history) -> list:
    return [event for event in history.of("request", "lookup") if event.error]


def _harmful(history, event) -> list:
    return [fault for fault in _faults(history, event.start - RECOVERY_S, event.end) if fault.name not in HARMLESS]


def _may_fail(history, write) -> bool:
    """A partition can hide the primary."""
    return (any(fault.name == "partition" for fault in _faults(history, write.start - RECOVERY_S, write.end))
            or any(commit.id == write.id and not commit.is_answered for commit in history.of("commit"))
            or bool(_harmful(history, write)))


def _is_failed_read(history, event) -> bool:
    return event.error.startswith("AssertionError: 500") and any(
        failing.overlaps(event.start, event.end) for failing in history.of("failing_reads"))


def repeated_reads(history):
    for failing in history.of("failing_reads"):
        reads = [event for event in history.of("request") if failing.overlaps(event.start, event.end)]
        failed = [event for event in reads if _is_failed_read(history, event)]
        if failed and len(failed) >= len(reads) / 100:
            yield f"{len(failed)} of {len(reads)} reads, such as {failed[0]}\n    during {failing}"


def next_address(history):
    """An edge has at most half of its region's capacity if nothing has taken a neighbour out of DNS."""
    for event in history.of("next_address"):
        snapshot = _last_snapshot(history, event)
        region = event.edge.rpartition("-")[0]
        others = {name for name in snapshot.members if name.startswith((region, "gtm"))} - {event.edge}
        touched = {host for fault in _faults(history, snapshot.end, event.end) for host in fault.hosts}
        touched |= {other.host for other in history.of("eviction") if other.start < event.end}
        touched |= {drain.name for drain in history.of("drain") if drain.overlaps(snapshot.end, event.end)}
        if event.error and any(name.startswith(region) for name in others) and not others & touched:
            yield str(event)


def no_failure_without_fault(history):
    yield from (str(event) for event in _failures(history) if not _harmful(history, event) and not _is_failed_read(history, event))
    yield from (str(write) for write in history.of("write") if write.error and not _may_fail(history, write))
    yield from (str(event) for event in history.of("step") if event.error)


def _can_be_served(history, event) -> bool:
    """Whether a GTM and a region were healthy, and each GTM that was cut off could query a fresh one."""
    since = event.start - RECOVERY_S
    faults = _faults(history, since, event.end)
    members = set(_last_snapshot(history, event).members)
    members -= {eviction.host for eviction in history.of("eviction") if eviction.start < event.end}
    partitioned = {host for fault in faults if fault.name == "partition" for host in fault.hosts}
    if any(fault.name in OUTAGES for fault in faults) or any(
            fault.name == "partition" and not fault.spares_dns for fault in _gtm_faults(history, since, event.end)):
        return False
    healthy = members - partitioned - {host for fault in _harmful(history, event) for host in fault.hosts}
    drained = tuple(drain.name for drain in history.of("drain") if drain.overlaps(since, event.end))
    n_gtms = sum(name.startswith("gtm") for name in healthy)
    n_regions = sum(any(name.startswith(region) for name in healthy) for region in PLACES)
    return n_gtms >= (1 if n_regions > 1 else 2) and any(not name.startswith(("gtm", *drained)) for name in healthy)


def _recovery_s(history, fault, event) -> int:
    if fault.name != "loss":
        return RECOVERY_S
    regions = {host.rpartition("-")[0] for other in _faults(history, fault.start, event.start) if other.name == "loss"
               for host in other.hosts if not host.startswith("gtm")}
    return RECOVERY_S + SPREADING_S * (len(regions) > 1) + (FOLLOW_S - TTL_S) * getattr(event, "is_kept", False)


def recovery(history):
    for event in _failures(history):
        faults = _harmful(history, event)
        if (faults and all(fault.start < event.start - _recovery_s(history, fault, event) for fault in faults)
                and _can_be_served(history, event)):
            yield str(event)


def drains_apply(history):
    """A GTM that has missed a drain, or has no healthy region left, still answers with the drained edge."""
    for drain in history.of("drained"):
        if all(fault.name in LOCAL_FAULTS for fault in _faults(history, drain.start - RECOVERY_S, drain.end)):
            yield from (f"{event}\n    during {drain}" for event in history.succeeded("request")
                        if event.edge == drain.edge and event.start > drain.start + drain.within_s and event.end < drain.end)


def drained_endpoints(history):
    for drain in history.of("drained_endpoint"):
        for event in history.succeeded("lookup", "direct_lookup"):
            if drain.endpoint in event.values and drain.start < event.start and event.end < drain.end:
                yield f"{event}\n    during {drain}"


def _last_change(changes: list, name: str, event):
    """The last one that began before the event ended, or None if it had not succeeded when the event began."""
    change = [None, *(change for change in changes if change.name == name and change.start < event.end)][-1]
    return change if change and not change.error and change.end < event.start else None


def _edge_faults(history, start: float, end: float) -> list:
    """Those that can keep an edge from the other edges or from its disk."""
    return [fault for fault in _faults(history, start - RECOVERY_S, end) if fault.name not in ("origin_down", "hung_services")
            and (fault.name == "partition" or not all(host.startswith("gtm") for host in fault.hosts))]


def _contrary_visits(history, is_added: bool):
    """The visits that contradict such a change, which the edge must have known of. Each comes with that change."""
    changes = history.of("domain_change")
    for visit in history.of("domain_visit"):
        change = _last_change(changes, visit.name, visit)
        if not change or change.is_added != is_added or bool(visit.serial) == is_added:
            continue
        snapshot = _last_snapshot(history, visit)
        is_evicted = any(event.host == visit.edge and event.start < visit.end for event in history.of("eviction"))
        may_lag = change.end > snapshot.start and _edge_faults(history, change.start, visit.end)
        if visit.edge in snapshot.members and not is_evicted and not may_lag:
            yield visit, change


def _contrary_snapshots(history, is_added: bool):
    changes = history.of("domain_change")
    for snapshot in history.succeeded("snapshot"):
        for name in {change.name for change in changes}:
            change = _last_change(changes, name, snapshot)
            if change and change.is_added == is_added and (name in snapshot.domains) != is_added:
                yield f"at {snapshot.end:.0f} s, the edges serve {snapshot.domains}\n    after {change}"


def added_domains(history):
    yield from _contrary_snapshots(history, True)
    for visit, change in _contrary_visits(history, True):
        if not any(fault.name == "https_blocked" or (visit.edge in fault.hosts and fault.name not in ("origin_down", "partition"))
                   for fault in _faults(history, visit.start - RECOVERY_S, visit.end)):
            yield f"{visit}\n    after {change}"


def removed_domains(history):
    yield from _contrary_snapshots(history, False)
    yield from (f"{visit}\n    after {change}" for visit, change in _contrary_visits(history, False)
                if visit.start > change.end + REMOVAL_S)


def _may_order_again(history, order, again) -> bool:
    """A fault can interrupt an order, hide it from other edges, or fail the CA's lookup.

    An evicted edge and a replaced process neither finish their orders nor answer challenges."""
    return bool(_edge_faults(history, order.start, again.start)
                or [fault for fault in _gtm_faults(history, order.start - RECOVERY_S, again.start) if fault.name not in HARMLESS]
                or [event for event in history.of("eviction", "upgrade")
                    if not event.host.startswith("gtm") and event.overlaps(order.start - 2 * TTL_S, again.start)])


def single_orders(history):
    """Each addition of a domain causes one order. Once all edges have the certificate, no fault excuses another."""
    last = {}
    for event in history.of("domain_change", "order"):
        if event.kind == "domain_change":
            if event.is_added:
                last[event.name] = None
            continue
        if event.name not in last:
            yield f"nobody added the domain: {event}"
        elif (order := last[event.name]) and (
                any(order.start < snapshot.start and snapshot.end < event.start for snapshot in history.succeeded("snapshot"))
                or not _may_order_again(history, order, event)):
            yield f"{event}\n    after {order}"
        last[event.name] = event


def convergence(history):
    yield from (f"at {event.end:.0f} s: {event.error}" for event in history.of("snapshot") if event.error)


def honest_status(history):
    """Clients keep failing if over a tenth of the requests fail in every 5 s."""
    requests = history.of("request")

    def is_failing(since: float) -> bool:
        errors = [bool(event.error) for event in requests if since <= event.start < since + 5]
        return sum(errors) > len(errors) / 10

    for status in history.succeeded("status"):
        if any(0 <= status.start - fault.end < SERVFAIL_CACHED_S for fault in _gtm_faults(history, 0, status.start)):
            continue
        if not status.problems and all(is_failing(status.start - ago) for ago in range(0, STATUS_S + 1, 5)):
            yield str(status)


CHECKS = (own_response, intact_body, purged_body, valid_dns, durable_updates, durable_revisions, durable_evictions,
          single_writes, durable_writes, no_failure_without_fault, repeated_reads, next_address, recovery, drains_apply,
          drained_endpoints, added_domains, removed_domains, single_orders, convergence, honest_status)


def violations(history) -> dict[str, list[str]]:
    return {check.__name__: found for check in CHECKS if (found := list(check(history)))}
