# SPDX-License-Identifier: Apache-2.0
"""An edge that owns no key: it fills its cache from a shield with the same routes and origins. No GTM is running."""
import copy
import itertools

from cache_origin import ok
from cache_site import CacheEdge, request_bytes
from clients import raw
from cluster import Cluster
from ports import free_port
from rescue_site import EU, US
from wait import until

FILLS = "meridian_edge_cache_peer_fills_total"
NO_GEOFENCES = b"\0"  # what an edge saves when it has seen a GTM without any
_numbers = itertools.count()


def add_shield(cluster: Cluster) -> None:
    """Adds us-east-1 to the cluster of a OneEdge, whose configuration must be complete."""
    cluster.add_region("us-east", 1)
    front, shield = cluster.edges[EU].config, cluster.edges[US].config
    front["pools"].append({"name": "ready", "origins": [cluster.origins["us-east-origin-1"].address]})
    routes = front["services"][0]["routes"]
    routes.append({"path": {"exact": "/ready"}, "proxy": "ready", "cache": {"store": "main"}})
    for route in routes:
        if "cache" in route:
            route["cache"] = route["cache"] | {"shield": "us-east"}
    shield |= copy.deepcopy({key: front[key] for key in front.keys() - {"node", "admin", "process", "listeners"}})
    shield["access_log"]["file"] = "access.log"
    gossip = [f"{cluster.address[name]}:{cluster.ports.gossip}" for name in (EU, US)]
    shield["cluster"]["join"] = gossip
    front["cluster"] = shield["cluster"] | {"listen": gossip[0], "identity": str(cluster.folder / EU / "identity")}
    cluster.origins["us-east-origin-1"].answers["/ready"] = ok()
    for name, edge in cluster.edges.items():
        (cluster.folder / name / "identity" / "geofences").write_bytes(NO_GEOFENCES)
        edge.config["services"][0]["error_steering"] = False  # the tests make origins fail
        edge.config["listeners"].append({"name": "rescue", "address": f"{cluster.address[name]}:{free_port()}", "rescue": True})
        edge.write_config()


def await_shield(cluster: Cluster) -> None:
    until(lambda: raw(cluster.http(EU), request_bytes(f"/ready?{next(_numbers)}", fields={"Connection": "close"}))
          .count(b"meridian; fwd=miss") == 2, "the edge fills from its shield", 60)


class ShieldedEdge(CacheEdge):
    def start(self) -> "ShieldedEdge":
        if US not in self.cluster.edges:
            add_shield(self.cluster)
        self.cluster.edges[US].start()
        super().start()
        await_shield(self.cluster)
        return self
