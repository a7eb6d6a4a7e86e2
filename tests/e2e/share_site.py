# SPDX-License-Identifier: Apache-2.0
"""Edges that share their cache, in front of origins that count their requests."""
import itertools

from cache_origin import ok, validated
from cache_site import Got
from origin import Answer, Seen
from rescue_site import Rescuing
from wait import until

PEER_REQUESTS = "meridian_edge_cache_peer_requests_total"


class Sharing(Rescuing):
    """`Sharing(folder, {"eu-west": 3}).start().shares()`. The caller must stop() it."""

    def __init__(self, folder, sizes: dict[str, int], cache: dict | None = None, memory: str = "16MiB",
                 disk: str | None = None):
        super().__init__(folder, sizes)
        self.cache = {"store": "main"} | ({"share": "region"} if cache is None else cache)
        self.numbers = itertools.count()
        for edge in self.edges.values():
            edge.config["workers"] = 1
            edge.config["pools"][0]["health_check"]["interval"] = "1s"
            edge.config["stores"] = [{"name": "main", "memory": memory} | (
                {"disk": {"path": str(edge.folder / "cache"), "size": disk}} if disk else {})]
            edge.config["services"][0]["routes"][0]["cache"] = dict(self.cache)

    def serve(self, answer: Answer, path: str | None = None) -> str:
        """Sets every origin's response for the path, by default a new one. Returns the path."""
        path = path or f"/object/{next(self.numbers)}/"
        for origin in self.origins.values():
            origin.answers[path] = answer
        return path

    def publish(self, body: str, path: str | None = None, **headers: str) -> str:
        """Like serve(), for a response that is fresh for an hour and has its body as the ETag."""
        answer = validated(body, **({"ETag": f'"{body}"', "Cache_Control": "max-age=3600"} | headers))
        return self.serve(answer, path)

    def requests(self, path: str) -> list[Seen]:
        return [seen for origin in self.origins.values() for seen in origin.requests(path)]

    def fetches(self, *paths: str) -> int:
        return sum(len(self.requests(path)) for path in paths)

    def get(self, edge: str, path: str, **headers: str) -> Got:
        response = self.ask(path, edge, **headers)
        return Got(response.status, response.getheaders(), response.body)

    def running(self) -> list[str]:
        return [name for name, edge in self.edges.items() if edge.alive()]

    def shares(self, *edges: str) -> "Sharing":
        """Waits until these edges, by default all that run, agree on the owners of a series of new objects."""
        names = edges or self.running()
        expected = 1 if "shield" in self.cache else len({name.rpartition("-")[0] for name in names})

        def is_shared() -> bool:
            path = self.serve(ok())
            return all(self.get(name, path).status == 200 for name in names) and self.fetches(path) == expected

        until(lambda: all(is_shared() for _ in range(4 * len(names))), "the edges share their cache", 60, 0.2)
        return self

    def owned_by(self, owner: str, asker: str, body: str = "old", **headers: str) -> str:
        """Publishes new objects until `asker` fills one from `owner`. Both have then cached it. Returns its path."""
        def attempt() -> str | None:
            path, before = self.publish(body, **headers), self.metric(owner, PEER_REQUESTS)
            self.get(asker, path)
            is_asked = self.metric(owner, PEER_REQUESTS) > before
            return path if is_asked and self.get(owner, path, Cache_Control="only-if-cached").status == 200 else None

        return until(attempt, f"{asker} fills an object from {owner}", 60, 0)
