# SPDX-License-Identifier: Apache-2.0
"""What the edge does over a link whose delay the kernel sees too."""
import subprocess
from contextlib import ExitStack, closing

from distance import connect  # adds tests/e2e to the path
from cluster import WWW
from distance_site import Site
from rescue_site import EU, US
from wait import until


def test_a_distant_download_opens_a_spare_connection_and_a_small_response_does_not():
    with ExitStack() as stack:
        site = Site(stack, size=1 << 20, rtt_ms=40, congestion=None)
        edge = site.cluster.edges[EU]
        edge.config["workers"] = 1
        proxy = site.start_edges()["HTTP/2"]
        client = stack.enter_context(closing(connect(proxy)))

        def get(path):
            client.request("GET", path + proxy.query, headers={"Host": WWW})
            return len(client.getresponse().read())

        def n_connections():
            origin = next(pool for pool in edge.config["pools"] if pool["name"] == "http2")["origins"][0]
            assert origin.startswith(site.cluster.address[US])
            return len(subprocess.check_output(["ss", "-Htn", "state", "established", "dst", origin], text=True).splitlines())

        assert [get("/small") for _ in range(3)] == [1024] * 3
        assert n_connections() == 1
        assert get("/download") == site.size
        until(lambda: n_connections() == 2, "a spare connection is open")
