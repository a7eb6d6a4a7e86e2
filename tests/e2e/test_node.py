# SPDX-License-Identifier: Apache-2.0
"""What several suites stand on at once."""
import concurrent.futures
import subprocess

import node


def test_suites_that_begin_together_all_find_their_library(tmp_path):
    def begin(_):
        return subprocess.run(["node", "-e", "require('@grpc/grpc-js')"], cwd=node.install("grpc", tmp_path), timeout=60).returncode

    with concurrent.futures.ThreadPoolExecutor(4) as suites:
        assert list(suites.map(begin, range(4))) == [0] * 4
