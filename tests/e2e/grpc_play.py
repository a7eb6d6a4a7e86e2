# SPDX-License-Identifier: Apache-2.0
"""gRPC's own library for node, and the servers that tests/e2e/grpc makes of it."""
import pathlib
import subprocess

import node


def install() -> pathlib.Path:
    return node.install("grpc") / "play.js"


class Server:
    def __init__(self, script: pathlib.Path, *words: object):
        self.process = subprocess.Popen(["node", script, *map(str, words)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)
        self.port = int(self.process.stdout.readline())

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    def tell(self, line: str) -> None:
        self.process.stdin.write(line.encode() + b"\n")
        self.process.stdin.flush()

    def stop(self) -> None:
        self.process.stdin.close()
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.process.stdout.close()
