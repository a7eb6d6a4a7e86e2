# SPDX-License-Identifier: Apache-2.0
"""A managed cluster is upgraded from the previous release one member at a time, under traffic, and is rolled back in
the same way. Its revision has former key names, which only the release accepts in a directory."""
from load import Load
from managed_cluster import ManagedCluster
from origin import plain
from program import Program
from test_binary_upgrade import await_answers
from test_change import DnsOverTcp, DnsOverUdp
from versions import CURRENT, RELEASE, RELEASED, Version
from wait import until


class Site(ManagedCluster):
    def __init__(self, folder):
        super().__init__(folder)
        for region in "eu-west", "us-east":
            self.add_region(region, 1)
            self.files[f"regions/{region}/edge.yaml"]["pools"][0].update(breaker={}, panic_below=30)
        for name in "gtm-1", "gtm-2":
            self.add_gtm(name)
        self.files["edge.yaml"]["limits"] = {"request_fields": 90}
        self.files["gtm.yaml"]["dns"]["zones"][0]["steer"][0]["needs"] = ["web"]
        for origin in self.origins.values():
            origin.answers["/load"] = plain("loaded")
        self.runs, self.drift = dict.fromkeys(self.managed, RELEASED), []
        for member in self.programs:
            RELEASED.assign(member)

    def apply(self, *words: object, **_) -> str:
        return RELEASED.ctl(self.gtms["gtm-1"], "rollout", "apply", self.write_directory(), "--wait", *words,
                            "--operator-key", self.operator_key)

    def replace(self, member: Program, version: Version) -> None:
        """A binary upgrade."""
        old = member.process
        version.start(member)
        assert old.wait(60) == 0, member.log()[-3000:]
        self.runs[member.name] = version

    def is_settled_at(self, member: Program) -> bool:
        """Fails the test on drift, also while the other members are still learning of the new process."""
        status = CURRENT.json(member, "status")
        members = status["view"]["members"]
        drift = [problem for problem in status["problems"] if problem["kind"] == "drift"]
        if drift or any(seen.get("drift") for seen in members):
            self.drift.append((member.name, dict(self.runs), drift, members))
        return len(members) == len(self.runs) and all(
            seen["state"] == "alive" and seen.get("config_hash") and seen.get("revision") == 1
            and (seen["version"] == RELEASE) == (self.runs[seen["name"]] is RELEASED) for seen in members)

    def check_status(self) -> None:
        n_released = list(self.runs.values()).count(RELEASED)
        expected = [f"Members on {RELEASE}: {n_released} of {len(self.runs)}."] if 0 < n_released < len(self.runs) else []

        def has_note(member: Program) -> bool:
            notes = [line for line in CURRENT.ctl(member, "status").splitlines() if "mixed releases" in line]
            assert [note[note.index("Members"):] for note in notes] == expected
            return True

        for member in self.programs:
            until(lambda: self.is_settled_at(member) and has_note(member),
                  f"{member.name} knows each member's version and revision", 60, 0.1)
        assert not self.drift


def test_no_request_fails_and_no_drift_appears(tmp_path):
    site, loads = Site(tmp_path), {}
    try:
        site.deploy().check_status()
        loads |= {name: Load(site.http(name), 2) for name in site.edges}
        loads |= {f"{name} {kind.__name__}": kind(site.dns(name), 1) for name in site.gtms for kind in (DnsOverUdp, DnsOverTcp)}
        order = [*site.gtms.values(), *site.edges.values()]
        for version, members in (CURRENT, order), (RELEASED, order[::-1]):
            for member in members:
                site.replace(member, version)
                site.check_status()
                await_answers(loads)
                site.settle()
        assert site.versions() == {"1"}
    finally:
        failures = {name: load.end()[1] for name, load in loads.items()}
        site.stop()
    assert not any(failures.values()), failures
