# SPDX-License-Identifier: Apache-2.0
"""Sharing edges that tell the origin their names, so that a test sees which edge owns each key."""
import signal

from cache_origin import ok
from share_site import Sharing
from wait import until


class Owning(Sharing):
    def __init__(self, folder, sizes: dict[str, int], cache: dict):
        super().__init__(folder, sizes, cache)
        self.paths = [self.serve(ok(Vary="X-Round")) for _ in range(32)]
        for name, edge in self.edges.items():
            edge.config["timeouts"]["drain_notice"] = "0s"
            self.route(name)["request_headers"] = {"set": {"X-Edge": name}}

    def sharing(self, edge: str, region: str) -> dict:
        return next(row for row in self.status(edge)["shared_cache"] if row["region"] == region)

    def lists(self, region: str, owners, *edges: str, state: str = "active") -> None:
        """Waits until these edges, by default all that run, have these owners in the region."""
        def check(edge: str) -> bool:
            row = self.sharing(edge, region)
            assert (row["state"], set(row["owners"])) == (state, set(owners))
            return True

        for edge in edges or self.running():
            until(lambda: check(edge), f"{edge} lists {owners}", 90, 0.1)

    def fetcher(self, asker: str, path: str | None = None) -> str:
        """The edge that contacts an origin for a new variant of the path, by default of a new one."""
        path, variant = path or self.serve(ok()), str(next(self.numbers))
        assert self.get(asker, path, X_Round=variant).status == 200
        seen, = (seen for seen in self.requests(path) if seen.header("X-Round") == variant)
        return seen.header("X-Edge")

    def placement(self, asker: str) -> list[str]:
        return [self.fetcher(asker, path) for path in self.paths]

    def places(self, asker: str, expected: list[str]) -> None:
        until(lambda: self.placement(asker) == expected, f"{asker} agrees on the owners", 60, 0.3)

    def spread(self, asker: str, owners) -> list[str]:
        """Waits for a stable placement on exactly these owners, and returns it."""
        def check() -> list[str]:
            found = self.placement(asker)
            assert set(found) == set(owners) and found == self.placement(asker)
            return found

        return until(check, f"{asker} uses {owners}", 60, 0.3)

    def moves_only(self, asker: str, usual: list[str], absent: str) -> None:
        moved = self.spread(asker, set(usual) - {absent})
        assert all(now == before for now, before in zip(moved, usual) if before != absent)

    def route(self, edge: str) -> dict:
        return self.edges[edge].config["services"][0]["routes"][0]

    def fence(self, *regions: str) -> None:
        """Reloads the GTM with a geofence around the regions, or with none."""
        gtm = self.gtms["gtm-1"]
        gtm.config["dns"]["zones"][0]["steer"][0]["overrides"] = [
            {"countries": ["IE"], "regions": list(regions), "strict": True}] if regions else []
        gtm.write_config()
        gtm.signal(signal.SIGHUP)

    def reports(self, text: str, member: str = "gtm-1") -> None:
        until(lambda: text in " ".join(self.ctl(member, "status", "--all").split()), f"a problem has '{text}'", 60, 0.5)
