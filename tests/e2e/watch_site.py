# SPDX-License-Identifier: Apache-2.0
"""One edge and one GTM, so that a stage has no unchanged member to compare with. A rollout moves /cart to the origin
`new`, which passes its health checks."""
import contextlib

from managed_cluster import ManagedCluster
from origin import Origin
from paced_traffic import Traffic, get

EDGE, OLD, ROLLED_BACK = "eu-west-1", "eu-west-origin-1", 2
HALF = b"HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nhalf"


@contextlib.contextmanager
def small_cluster(folder, prepare=lambda cluster: None, n_edges: int = 1):
    cluster = ManagedCluster(folder)
    try:
        cluster.add_region("eu-west", n_edges)
        cluster.add_gtm("gtm-1")
        new = cluster.origins["new"] = Origin("new")
        cluster.files["regions/eu-west/edge.yaml"]["pools"].append({"name": "new", "origins": [{"address": new.address}]})
        cluster.files["edge.yaml"]["stores"] = [{"name": "main", "memory": "16MiB"}]
        prepare(cluster)
        yield cluster.deploy()
    finally:
        cluster.stop()


def move_cart(cluster, answer, **route) -> None:
    cluster.origins["new"].answers["/cart"] = answer
    cluster.routes.insert(0, {"path": {"exact": "/cart"}, "proxy": {"pool": "new"}, **route})


@contextlib.contextmanager
def shoppers(cluster, patience_s: float = 100):
    """A tenth of the requests is for /cart."""
    with Traffic() as traffic:
        traffic.add("home", 18, get, cluster.http(EDGE), "/")
        traffic.add("cart", 2, get, cluster.http(EDGE), "/cart", patience_s)
        traffic.await_results("home", 100)
        yield traffic
