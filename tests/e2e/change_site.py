# SPDX-License-Identifier: Apache-2.0
"""An edge and a GTM, each alone, with the same handles: for what both do alike when things change."""
import copy
import json
import pathlib
import socket

import dns.message
import dns.query
import yaml

from clients import metric
from cluster import ZONE_NAME, Cluster
from load import reach
from one_edge import HOST, rest
from origin import Peer
from ports import free_port
from program import Program, run_tool


def config_tool(program: Program, *words: object, status: int = 0) -> str:
    return run_tool("meridianctl", "config", *words, "--admin", "unix:" + program.config["admin"]["socket"],
                    status=status, deadline_s=60)


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"


def refuses(at: str) -> bool:
    with socket.socket() as sock:
        return sock.connect_ex(reach(at)) != 0


class Member:
    def __init__(self, folder: pathlib.Path, kind: str):
        self.cluster, self.is_edge = Cluster(folder), kind == "edge"
        self.cluster.add_region("eu-west", 1)
        self.program = self.cluster.edges["eu-west-1"] if self.is_edge else self.cluster.add_gtm("gtm-1")
        self.config = self.program.config
        del self.config["cluster"]
        if self.is_edge:
            self.config["timeouts"]["drain_notice"] = "0s"
            self.config["services"][0]["routes"].append({"path": {"exact": "/here"}, "respond": {"body": "here"}})
        else:
            del self.config["geography"]
            self.config["regions"] = [{"name": "eu-west", "static_addresses": ["127.0.0.1"]}]
            self.config["steering"]["default_probe"] = False
        self.at = self.cluster.http("eu-west-1") if self.is_edge else self.cluster.dns("gtm-1")
        self.program.write_config()

    def tool(self, *words: object, status: int = 0) -> str:
        return config_tool(self.program, *words, status=status)

    def running(self) -> dict:
        return json.loads(self.tool("show", "--json"))["config"]

    def metric(self, name: str) -> float:
        return metric(self.config["admin"]["listen"], "meridian_config_" + name)

    def text(self, *more_addresses: str, workers: int = 2) -> str:
        config = copy.deepcopy(self.config)
        (config if self.is_edge else config["dns"])["workers"] = workers
        for at in more_addresses:
            if self.is_edge:
                config["listeners"].append({"name": f"port-{reach(at)[1]}", "address": at})
            else:
                config["dns"]["listen"].append(at)
        return yaml.safe_dump(config, sort_keys=False)

    def draft(self, text: str) -> pathlib.Path:
        path = self.cluster.folder / "draft.yaml"
        path.write_text(text)
        return path

    def answers(self, at: str, times: int = 8) -> bool:
        """Often enough to meet each worker."""
        return all(self._answers(*reach(at)) for _ in range(times))

    def _answers(self, host: str, port: int) -> bool:
        if not self.is_edge:
            query = dns.message.make_query(f"mail.{ZONE_NAME}", "A")
            return all(way(query, host, port=port, timeout=30).answer for way in (dns.query.tcp, dns.query.udp))
        with socket.create_connection((host, port), timeout=30) as sock:
            sock.sendall(b"GET /here HTTP/1.0\r\n" + HOST + b"\r\n")
            return rest(Peer(sock)).endswith(b"here")
