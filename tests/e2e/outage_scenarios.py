# SPDX-License-Identifier: Apache-2.0
"""Outages, and what users must get during each. test_outage_*.py and error_steering/test_comparison.py check them, and
tests/bench/outages.py times them.

Checks count time in rounds of requests, so a slow machine only makes them take longer."""
import collections
import concurrent.futures
import contextlib
import dataclasses
import http.client
import re
import time
from functools import partial
from typing import Callable

import outage_faults as faults
from cluster import PLACES, ROOT
from error_site import AP, EU, US, hang
from outage_faults import EDGE, ERROR, OTHER_EDGE
from outage_site import N_NETWORKS, PAGE, PATHS, ROUND_S, RPS, TIMEOUT_S, Clients, Request, Site, running_site
from wait import until

OBSERVERS = ("gtm-1", f"{US}-1")  # the members whose `status` is checked
DEADLINE_S = 180
SWING = 0.15


@dataclasses.dataclass
class Scenario:
    fault: Callable
    check: Callable
    reported: str | None = EU  # a regular expression for a problem in `status`; None: none is required
    workers: int = 2
    max_files: int = 0  # each edge's descriptor limit
    tested: bool = True  # False: a variant that is only measured
    other_rps: int = 2  # from each of the other two regions
    from_start: bool = False  # the fault precedes the first request
    recovery: Callable | None = None  # the check after the repair, if the scenario is about that
    paths: tuple[str, ...] = PATHS  # requested in turn
    eu_paths: tuple[str, ...] | None = None  # if the users near eu-west request others
    page: bytes = PAGE  # the origins' usual answer
    rescue: bool = True
    timeout_s: float = TIMEOUT_S  # of the users
    ok_within_s: float = DEADLINE_S  # after the repair; overloaded regions reopen after spillover's `hold`
    disruption: Callable | None = None  # happens during the fault, to every service; `check` must then pass again


class Run(contextlib.ExitStack):
    """One scenario on one service. Users send requests while the context is open."""

    def __init__(self, site: Site, name: str):
        super().__init__()
        self.site, self.scenario = site, SCENARIOS[name]
        self.service = name if name in SERVICE_SCENARIOS else "web"
        rates = {EU: RPS, US: self.scenario.other_rps, AP: self.scenario.other_rps}
        paths = dict.fromkeys(PLACES, self.scenario.paths) | {EU: self.scenario.eu_paths or self.scenario.paths}
        self.users = [Clients(site, self.service, home, range(int(rps * ROUND_S)), rps, paths[home],
                              keep_alive=name in SERVICE_SCENARIOS, timeout_s=self.scenario.timeout_s)
                      for home, rps in rates.items() if rps]
        for origin in self.origins(PLACES):
            origin.answers.update(dict.fromkeys((path.split()[-1] for path in paths[EU] + paths[US]), self.scenario.page))
        self.began = 0.0
        self._fault = contextlib.ExitStack()

    def __enter__(self) -> "Run":
        wait(lambda: all(self.site.region_of(self.site.lookup(self.service, home, network)[0].address) == home
                         for home in PLACES for network in range(N_NETWORKS)), "DNS sends all users to their own region")
        if self.scenario.from_start:
            self.inject()
        for clients in self.users:
            self.enter_context(clients)
        self.push(self._fault)
        self.callback(self.stop_users)
        return self

    def inject(self) -> None:
        if not self.began:
            self._fault.enter_context(self.scenario.fault(self))
            self.began = time.monotonic()

    def repair(self) -> None:
        self._fault.close()
        self.began = time.monotonic()

    def disrupt(self) -> None:
        self.scenario.disruption(self)
        self.began = time.monotonic()

    def stop_users(self) -> None:
        for clients in self.users:
            clients.stop()

    def origins(self, places) -> list:
        return [self.site.origins[f"{edge}/{self.service}"] for edge in self.site.edges_in(places)]

    def requests(self, homes=PLACES) -> list[Request]:
        """Those sent since the fault, the disruption or the repair."""
        return [r for clients in self.users if clients.home in homes for r in clients.requests if r.sent_at >= self.began]

    def next_rounds(self, n: int) -> list[Request]:
        """Waits for n more rounds, and returns all users' requests in them."""
        start, count = time.monotonic(), len(self.requests([EU])) + n * N_NETWORKS
        wait(lambda: len(self.requests([EU])) >= count, f"{n} rounds are sent")
        requests = [r for r in self.requests() if r.sent_at >= start]
        wait(lambda: all(r.outcome for r in requests), "the requests end")
        return requests

    def wait_until_served(self, by=PLACES, rounds: int = 2) -> None:
        """Until DNS has sent every user near eu-west to these regions or edges, and their origins have served them, for whole
        rounds without a failure."""
        start, n = len(self.requests([EU])), rounds * N_NETWORKS

        def is_served() -> bool:
            requests = self.requests([EU])[start:]
            marks = "".join("+" if r.served and r.edge.startswith(tuple(by)) and r.server.startswith(tuple(by)) else "-" for r in requests)
            assert "+" * n in marks, tally(requests[-n:])
            return True
        wait(is_served, f"{', '.join(by)} serve {n} requests in a row")

    def wait_until_home(self) -> None:
        wait(lambda: not any(r.left for r in self.next_rounds(1)), "all users are in their own region")

    def problems(self, member: str) -> list[str]:
        """Among several services, only the problems that name this one."""
        name = re.compile(rf"(?<![\w-]){self.service}(?![\w-])")
        return [problem for problem in self.site.problems(member) if name.search(problem) or len(self.site.services) == 1]

    def offers_h3(self, home: str = EU) -> set[bool]:
        return {"h3" in self.site.lookup(self.service, home, network, "HTTPS")[0].to_text() for network in range(8)}

    def liveness(self, edge: str = EDGE) -> int:
        """The status that the shipped Kubernetes liveness probe gets."""
        manifest = (ROOT / "deploy/kubernetes/edge/pods.yaml").read_text()
        with contextlib.closing(http.client.HTTPConnection(self.site.admin(edge), timeout=30)) as connection:
            connection.request("GET", re.search(r"livenessProbe:.*?path: ([^\s,]+)", manifest, re.S)[1])
            return connection.getresponse().status

    def verify(self) -> None:
        """Injects the fault, and checks what users get and what `status` says."""
        def is_reported(member: str) -> bool:
            problems = self.problems(member)
            assert any(re.search(self.scenario.reported, problem) for problem in problems), problems
            return True

        self.inject()
        self.scenario.check(self)
        if self.scenario.reported:
            for member in OBSERVERS:
                wait(lambda: is_reported(member), f"status at {member} matches {self.scenario.reported!r}")
        if self.scenario.recovery:
            self.repair()
            self.scenario.recovery(self)


def wait(condition, what: str, deadline_s: float = DEADLINE_S):
    return until(condition, what, deadline_s, pause_s=1)


def wait_until_ok(site: Site, deadline_s: float = DEADLINE_S) -> None:
    def is_ok() -> bool:
        assert not (problems := [(member, p) for member in OBSERVERS for p in site.problems(member)]), problems
        return True
    wait(is_ok, "status says OK", deadline_s)


def tally(requests) -> dict[str, int]:
    return dict(collections.Counter(f"{r.home} at {r.edge}, from {r.server}: {r.outcome or 'in flight'}" for r in requests))


def share(requests: list[Request], condition) -> float:
    return sum(map(condition, requests)) / len(requests)


def count_swings(requests: list[Request]) -> int:
    """How often an edge's or a region's share of the users reversed direction by SWING. One failover is no swing."""
    requests = sorted(requests, key=lambda r: r.sent_at)

    def reversals(place: str) -> int:
        is_there = {(r.home, r.network): r.edge.startswith(place) for r in reversed(requests)}
        low = high = sum(is_there.values())
        step, direction, n_moves = SWING * len(is_there), 0, 0
        for request in requests:
            is_there[request.home, request.network] = request.edge.startswith(place)
            now = sum(is_there.values())
            low, high = min(low, now), max(high, now)
            if direction <= 0 and now - low >= step:
                direction, high, n_moves = 1, now, n_moves + 1
            elif direction >= 0 and high - now >= step:
                direction, low, n_moves = -1, now, n_moves + 1
        return max(n_moves - 1, 0)
    return max(map(reversals, {*PLACES, *(r.edge for r in requests)}))


# -- checks ------------------------------------------------------------------------------------

def assert_nobody_moved(run: Run, homes=PLACES) -> None:
    assert not (moved := tally(r for r in run.requests(homes) if r.moved)), f"users left their region: {moved}"


def assert_few_forwarded(run: Run) -> None:
    """Edges try other regions with a few requests."""
    assert share(run.requests(), lambda r: r.left) <= 0.05, tally(run.requests())


def assert_few_moved(run: Run) -> None:
    """Without rescue, only a move shows that other regions do no better."""
    assert share(run.requests([EU]), lambda r: r.left) <= 0.15, tally(run.requests([EU]))
    assert_nobody_moved(run, [US, AP])


def only_the_edge_leaves(run: Run) -> None:
    run.wait_until_served([OTHER_EDGE])
    assert_nobody_moved(run)


def liveness_fails(run: Run) -> None:
    run.wait_until_served([EU])
    wait(lambda: run.liveness() >= 500, f"the liveness probe of {EDGE} fails")
    wait(lambda: run.liveness(OTHER_EDGE) == 200, f"the liveness probe of {OTHER_EDGE} passes")
    assert_nobody_moved(run)


def users_leave(run: Run) -> None:
    run.wait_until_served([US, AP])
    assert_nobody_moved(run, [US, AP])


def users_stay_away(run: Run) -> None:
    """For longer than steering.errors.hold. A few users may return to test the region."""
    users_leave(run)
    requests = [r for r in run.next_rounds(12) if r.home == EU]
    assert share(requests, lambda r: r.moved) >= 0.95, tally(requests)


def nobody_moves(run: Run) -> None:
    run.next_rounds(5)
    assert_nobody_moved(run)
    assert_few_forwarded(run)


def all_suffer_and_nobody_moves(run: Run) -> None:
    nobody_moves(run)
    assert {r.home for r in run.requests() if r.outcome and (not r.served or r.took_s > 1)} == set(PLACES)


def load_is_stable(run: Run) -> None:
    """The first move may be too large, and be corrected once."""
    run.next_rounds(5)
    requests = run.next_rounds(10)
    swings, served = count_swings(requests), share(requests, lambda r: r.served)
    assert swings <= 1 and served >= 0.70, f"{swings} swings, {served:.0%} served: {tally(requests)}"


def excess_users_stay(run: Run) -> None:
    """The lossy region gets back the users that the others cannot serve."""
    wait(lambda: any("loses packets" in problem for problem in run.problems(OBSERVERS[0])), "status names the packet loss")
    wait(lambda: share(run.next_rounds(3), lambda r: r.served) >= 0.9, "90% of all requests are served")


def few_users_move(run: Run) -> None:
    """A move shows that the pages fail in other regions too, and is undone. No request is sent twice."""
    wait(lambda: any(origin.requests(path) for origin in run.origins([US, AP]) for path in LOCAL_PATHS), "users move")
    run.next_rounds(6)
    run.wait_until_home()
    assert_few_moved(run)
    serials = collections.Counter(seen.header("Serial") for origin in run.origins(PLACES) for seen in list(origin.seen))
    assert not [serial for serial, n in serials.items() if serial and n > 1], "requests reached two origins"


def no_read_fails(run: Run) -> None:
    """From the first second."""
    run.next_rounds(5)
    requests = [r for r in run.requests([EU]) if r.outcome]
    assert any(r.left for r in requests) and share(requests, lambda r: not r.served) < 0.01, tally(requests)
    assert_nobody_moved(run, [US, AP])


def users_leave_unharmed(run: Run) -> None:
    no_read_fails(run)
    users_leave(run)


def only_these_leave(run: Run, is_affected: Callable[[Request], bool] = lambda r: r.path.endswith("/order")) -> None:
    """Trials at home may fail a write now and then."""
    wait(lambda: all(r.served for r in run.next_rounds(2)), "all requests are served")
    requests = [r for r in run.next_rounds(5) if r.home == EU]
    assert share(requests, lambda r: r.served) >= 0.98, tally(requests)
    assert not (left := tally(r for r in run.requests([EU]) if r.left and not is_affected(r))), f"others left too: {left}"
    assert_nobody_moved(run)


def only_these_reads_leave(run: Run, **affected) -> None:
    no_read_fails(run)
    only_these_leave(run, **affected)


def nobody_moves_and_the_load_stays(run: Run) -> None:
    """The origins get at most a tenth more requests."""
    def count_arrivals() -> int:
        return sum(bool(seen.header("Serial")) for origin in run.origins(PLACES) for seen in list(origin.seen))
    before = count_arrivals()
    nobody_moves(run)
    assert any(r.outcome == "500" for r in run.requests([EU]))
    assert count_arrivals() - before <= 1.1 * len(run.requests())


def polls_wait_and_nobody_moves(run: Run) -> None:
    run.next_rounds(8)
    assert any(r.served and r.took_s >= 20 for r in run.requests([EU]))
    assert all(r.served for r in run.requests() if r.outcome), tally(run.requests())
    assert_nobody_moved(run)
    assert_few_forwarded(run)


def users_are_soon_home(run: Run) -> None:
    """A busy machine may stretch the failures until they move users. These then return within a minute or two."""
    no_read_fails(run)
    run.wait_until_served([EU])
    assert_nobody_moved(run, [US, AP])


def some_users_leave(run: Run) -> None:
    wait(lambda: any(r.moved for r in run.requests([EU])), "users move")
    wait(lambda: share([r for r in run.next_rounds(5) if r.home == EU], lambda r: r.served) >= 0.95, "the overload is below the threshold")
    assert_nobody_moved(run, [US, AP])


def slow_region_loses_its_users(run: Run) -> None:
    wait(lambda: any(not r.moved and r.served and r.took_s >= 3 for r in run.requests([EU])), f"{EU} serves a user slowly")
    users_leave(run)


def nothing_is_critical(run: Run) -> None:
    count = len(run.requests([EU])) + 8 * N_NETWORKS
    critical: set[str] = set()

    def has_watched() -> bool:
        critical.update(problem for problem in run.problems(OBSERVERS[0]) if problem.startswith("critical"))
        return len(run.requests([EU])) >= count
    wait(has_watched, "8 rounds are sent")
    assert not critical, critical
    assert_nobody_moved(run)
    assert_few_forwarded(run)


def all_fail(run: Run) -> None:
    wait(lambda: not any(r.served for r in run.next_rounds(2)), "every request fails")


def all_return_together(run: Run) -> None:
    """The failback delay and slow start would take 120 s. Any region may be the last to pass its checks."""
    def are_home() -> bool:
        assert not (others := tally(r for r in run.next_rounds(1) if r.left or not r.served)), others
        return True
    wait(are_home, "all users are served in their own region", 90)


def h3_is_withdrawn(run: Run) -> None:
    wait(lambda: run.offers_h3() == {False} and run.offers_h3(US) == {True}, f"DNS offers h3 except for {EU}")
    run.wait_until_served([EU], rounds=1)
    assert_nobody_moved(run)


# -- scenarios ---------------------------------------------------------------------------------

ANY = "."
loss = partial(faults.dropping, match="numgen random mod 100 < 30")
expiry = partial(faults.certificate, valid_s=10)

# These affect every service, so a cluster runs one at a time, on the service "web". Each request opens a connection.
EDGE_SCENARIOS = {
    "descriptors": Scenario(faults.stalled_uploads, only_the_edge_leaves, EDGE, max_files=256),
    "descriptor-leak": Scenario(faults.descriptor_leak, only_the_edge_leaves, EDGE, tested=False),
    "connections": Scenario(faults.stalled_uploads, only_the_edge_leaves, EDGE),
    **{f"stuck-1-of-{n}": Scenario(faults.stuck_worker, liveness_fails, EDGE, workers=n, tested=n == 4) for n in (1, 2, 4)},
    "expired": Scenario(expiry, users_leave),
    "wrong-name": Scenario(partial(faults.certificate, name="other.example"), users_leave),
    "expired-everywhere": Scenario(partial(expiry, regions=PLACES), all_suffer_and_nobody_moves, "expire"),
}
NETWORK_SCENARIOS = {
    "mtu": Scenario(partial(faults.dropping, match="meta length > 1400", both_ways=False), users_leave),
    "loss": Scenario(loss, users_leave),
    "loss-one-way": Scenario(partial(loss, both_ways=False), users_leave, tested=False),
    "loss-no-capacity": Scenario(partial(faults.loss_and_overload, rps=3), excess_users_stay, ok_within_s=2 * DEADLINE_S),
    "udp-blocked": Scenario(partial(faults.dropping, match="meta l4proto udp"), h3_is_withdrawn),
    "loss-everywhere": Scenario(partial(loss, places=PLACES), all_suffer_and_nobody_moves, ANY),
}
# Each has a service of its own name, so a cluster runs them all at once. Users keep their connections.
ORIGIN_SCENARIOS = {
    "slow-suddenly": Scenario(faults.slow_origins, users_stay_away),
    "slow-gradually": Scenario(partial(faults.slow_origins, ramp_s=20), users_stay_away),
    "edge-loses-origins": Scenario(faults.unreachable_origins, only_the_edge_leaves),
    "edge-is-refused": Scenario(partial(faults.stopped_origins, places=[EDGE]), only_the_edge_leaves),
    "edge-gets-500": Scenario(partial(faults.answering, answer=ERROR, places=[EDGE]), only_the_edge_leaves),
    "crawler": Scenario(faults.crawler, nobody_moves, None),
    "no-spare-capacity": Scenario(partial(faults.overload, rps=9), load_is_stable, other_rps=8),  # 18 of 24 is 75%
    "staggered-recovery": Scenario(faults.all_regions_down, all_fail, ANY, recovery=all_return_together),
    "always-slower": Scenario(partial(faults.slow_origins, delays_s=(1, 1.5, 2)), nobody_moves, None, from_start=True),
    "errors-everywhere": Scenario(partial(faults.answering, answer=ERROR, places=PLACES), all_suffer_and_nobody_moves, ANY),
    "slow-everywhere": Scenario(partial(faults.slow_origins, places=PLACES), all_suffer_and_nobody_moves, ANY),
}
# Likewise. In these, it matters which requests fail, and whether the same ones do better elsewhere. The numbers of
# paths and of networks are coprime, so that each network requests each path.
LOCAL_PATHS = ("/de/start", "/fr/accueil", "/it/inizio", "/es/inicio")
broken_path = partial(faults.answering, answer=ERROR, paths=["/order"])
local_pages = partial(Scenario, partial(faults.answering, answer=ERROR, places=PLACES, paths=LOCAL_PATHS),
                      eu_paths=(*PATHS, *LOCAL_PATHS[:2], *PATHS[1:], *LOCAL_PATHS[2:]))
REQUEST_SCENARIOS = {
    "path-30": Scenario(broken_path, only_these_reads_leave, paths=("/order", "/", "/cart") * 4 + ("/news",)),
    "path-90": Scenario(broken_path, users_leave_unharmed, paths=("/order",) * 10 + ("/",)),
    "grpc-trailers": Scenario(partial(faults.answering, answer=faults.grpc_answer(13)), users_leave, page=faults.grpc_answer(0)),
    "all-404": Scenario(partial(faults.answering, answer=faults.NOT_FOUND), users_leave),
    "local-pages": local_pages(nobody_moves_and_the_load_stays),
    "local-no-rescue": local_pages(few_users_move, rescue=False),
    "deploy": Scenario(faults.deployment, users_are_soon_home, None),
    "shed-fifth": Scenario(partial(faults.load_shedding, share=0.2), no_read_fails),
    "long-polls": Scenario(faults.long_polls, nothing_is_critical, None),
    "scanner": Scenario(faults.scanner, nothing_is_critical, None),
    "slow-restart": Scenario(faults.slow_origins, slow_region_loses_its_users, disruption=faults.restart_edges),
}
# Likewise. Samples of requests mislead in these. Each runs with rescue, and without it if whole regions can decide.
BROKEN_PATHS = ("/export", "/feed", "/print", "/calendar", "/archive", "/tags")
early_hang = partial(Scenario, faults.hang_soon, users_leave, from_start=True)
night_polls = partial(Scenario, faults.night, polls_wait_and_nobody_moves, None, timeout_s=60,
                      paths=("/poll", "/", "/cart", "/news") * 3 + ("/search",))
six_kinds = partial(Scenario, partial(faults.answering, answer=ERROR, places=PLACES, paths=BROKEN_PATHS),
                    nobody_moves_and_the_load_stays, ANY, eu_paths=PATHS + BROKEN_PATHS,
                    paths=(*(path for broken in BROKEN_PATHS for path in ("/", "/cart", broken)), "/news"))
some_networks = partial(Scenario, faults.failing_networks,
                        partial(only_these_reads_leave, is_affected=lambda r: faults.is_unlucky(r.network)))
MISLEADING_SCENARIOS = {
    "early-hang": early_hang(),
    "early-hang-no-rescue": early_hang(rescue=False),
    "night-polls": night_polls(),
    "night-polls-no-rescue": night_polls(rescue=False),
    "pollers": Scenario(faults.shedding_by_interval, no_read_fails),
    "pollers-no-rescue": Scenario(faults.shedding_by_interval, some_users_leave, rescue=False),
    "posts-hang": Scenario(partial(faults.answering, answer=hang, paths=["/order"]), only_these_leave,
                           paths=PATHS * 2 + ("POST /order",)),
    "some-networks": some_networks(),
    "some-networks-idle": some_networks(other_rps=0),
    "six-kinds": six_kinds(),
    "six-kinds-no-rescue": six_kinds(rescue=False),
}
SERVICE_SCENARIOS = ORIGIN_SCENARIOS | REQUEST_SCENARIOS | MISLEADING_SCENARIOS
SCENARIOS = EDGE_SCENARIOS | NETWORK_SCENARIOS | SERVICE_SCENARIOS


def names_to_test(scenarios: dict[str, Scenario]) -> list[str]:
    return [name for name, scenario in scenarios.items() if scenario.tested]


def without_rescue(names: list[str]) -> list[str]:
    return [name for name in names if not SCENARIOS[name].rescue]


def selected_names(request) -> list[str]:
    """The scenarios that pytest runs in the module of this fixture request."""
    return [item.callspec.params["name"] for item in request.session.items if item.module is request.module]


@contextlib.contextmanager
def verifying_together(folder, names: list[str], **options):
    """Runs scenarios with services of their own at the same time, in one cluster. Yields a future for each."""
    def warm_up(run: Run) -> None:
        """Edges learn what is usual."""
        if run.scenario.fault is not faults.hang_soon:
            run.wait_until_served([EU], rounds=4)

    def verify(run: Run) -> None:
        with contextlib.closing(run):
            run.verify()

    with running_site(folder, names, without_rescue=without_rescue(names), **options) as site, contextlib.ExitStack() as stack:
        runs = [stack.enter_context(Run(site, name)) for name in names]
        with concurrent.futures.ThreadPoolExecutor(len(runs)) as pool:
            list(pool.map(warm_up, runs))
            if all(run.scenario.fault is not faults.hang_soon for run in runs):
                wait_until_ok(site)
            yield {run.service: pool.submit(verify, run) for run in runs}


def verify_and_repair(site: Site, name: str) -> None:
    """Also checks that the cluster recovers, which lets the next scenario use it."""
    with Run(site, name) as run:
        run.wait_until_served([EU], rounds=1)
        wait(lambda: run.offers_h3() == {True}, "DNS offers h3")
        wait_until_ok(site)
        run.verify()
        run.repair()
        wait(lambda: {EDGE, OTHER_EDGE} <= {r.edge for r in run.requests([EU]) if r.served}, "both edges serve users again")
        wait_until_ok(site, run.scenario.ok_within_s)
