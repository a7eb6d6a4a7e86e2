# SPDX-License-Identifier: Apache-2.0
"""An edge with several discovered pools, for tests that look at the server lists and send no traffic."""
import json
import pathlib
import urllib.request

from one_edge import OneEdge
from wait import until

DEADLINE_S = 90


class DiscoverEdge(OneEdge):
    def __init__(self, folder: pathlib.Path, sources: dict[str, dict], **sections: dict):
        """`sources`: the `discover` section of each pool."""
        super().__init__(folder, **sections)
        self.program.config["pools"] += [{"name": name, "discover": source} for name, source in sources.items()]
        self.program.write_config()

    def state(self, name: str) -> tuple[list[str], str]:
        """A pool's sorted addresses, and its discovery error."""
        with urllib.request.urlopen(f"http://{self.cluster.admin('eu-west-1')}/status", timeout=60) as response:
            pool = next(pool for pool in json.load(response)["pools"] if pool["name"] == name)
        return sorted(origin["address"] for origin in pool["origins"]), pool["discover"]["trouble"]

    def wait_for(self, name: str, *addresses: str, error: str = "") -> None:
        """Waits until the pool has these addresses, and an error that contains `error`, or none."""
        def matches() -> bool:
            found, trouble = self.state(name)
            assert found == sorted(addresses) and (error in trouble if error else not trouble), (found, trouble)
            return True
        until(matches, f"the pool {name} has {addresses} and the error {error!r}", DEADLINE_S)
