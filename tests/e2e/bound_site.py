# SPDX-License-Identifier: Apache-2.0
"""A standalone edge with several HTTP listeners and one scripted origin, for tests of hosts and routes."""
import contextlib
import http.client
import pathlib
import signal
import subprocess

import yaml

from clients import admin_get
from cluster import WWW, Authority
from http3_bridge import Bridge
from origin import Origin
from ports import free_port
from program import BIN, Program, run_tool
from wait import until


def says(word: str, path: str | dict = "/", **keys) -> dict:
    """A route that responds with a text."""
    return {"path": {"prefix": path} if isinstance(path, str) else path, "respond": {"body": word}, **keys}


def proxies(path: str | dict = "/", **keys) -> dict:
    return {"path": {"prefix": path} if isinstance(path, str) else path, "proxy": {"pool": "app"}, **keys}


def service(name: str, hosts: list[str], *routes: dict, **keys) -> dict:
    """Without routes, it responds with its name."""
    return {"name": name, "hosts": hosts, "routes": list(routes) or [says(name)], **keys}


def fetch(at: str, target: str = "/", host: str = WWW, method: str = "GET", source: str = "127.0.0.1",
          **headers: str) -> http.client.HTTPResponse:
    """Sends the target exactly as it is written. The response has its body in `text`."""
    with contextlib.closing(http.client.HTTPConnection(at, timeout=20, source_address=(source, 0))) as connection:
        connection.request(method, target, headers={"Host": host} | {
            name.replace("_", "-"): value for name, value in headers.items()})
        response = connection.getresponse()
        response.text = response.read().decode(errors="replace")
    return response


class Site:
    def __init__(self, folder: pathlib.Path, services: list[dict], listeners: tuple[str, ...] = ("public",),
                 transport: str = "tcp", **sections):
        self.origin = Origin("app")
        self.at = {name: f"127.0.0.1:{free_port()}" for name in listeners}
        self.admin, self.socket = f"127.0.0.1:{free_port()}", folder / "admin.sock"
        self.config = {
            "node": {"name": "edge", "region": "here"}, "workers": 1,
            "admin": {"listen": self.admin, "socket": str(self.socket)},
            "process": {"upgrade_socket": str(folder / "takeover.sock")}, "timeouts": {"drain_notice": "0s"},
            "listeners": [{"name": name, "address": at} for name, at in self.at.items()],
            "pools": [{"name": "app", "origins": [self.origin.address]}], "services": services, **sections}
        self.scheme, self.bridges = "http", []
        if transport == "h3":
            self.scheme, certificate = "https", Authority(folder / "ca").issue(WWW)
            for listener in self.config["listeners"]:
                listener |= {"http3": True, "tls": {"certificates": [certificate]}}
                self.bridges.append(Bridge(listener["address"]))
                self.at[listener["name"]] = self.bridges[-1].at
        self.program = Program("edge", "meridian-edge", self.config, folder)

    def __enter__(self) -> "Site":
        self.program.start()
        return self

    def __exit__(self, *_) -> None:
        self.program.shut_down()
        for server in (self.origin, *self.bridges):
            server.stop()

    def get(self, target: str = "/", on: str = "public", **more) -> str | int:
        """The body of a 200, or else the status."""
        response = fetch(self.at[on], target, **more)
        return response.text if response.status == 200 else response.status

    def purge(self, url: str) -> None:
        run_tool("meridianctl", "--admin", f"unix:{self.socket}", "purge", url)

    def n_reloads(self) -> str:
        return next(line for line in admin_get(self.admin, "/metrics").splitlines()
                    if line.startswith("meridian_config_reloads_total"))

    def reload(self) -> None:
        before = self.n_reloads()
        self.program.write_config()
        self.program.signal(signal.SIGHUP)
        until(lambda: self.n_reloads() != before, "the configuration is loaded")


def check(folder: pathlib.Path, services: list[dict], **sections) -> tuple[int, str]:
    """The exit status and the messages of --check."""
    path = folder / "check.yaml"
    path.write_text(yaml.safe_dump({
        "node": {"name": "edge", "region": "here"}, "listeners": [{"name": "public", "address": "127.0.0.1:8080"}],
        "services": services, **sections}, sort_keys=False))
    done = subprocess.run([BIN / "meridian-edge", "--check", path], capture_output=True, text=True, timeout=30)
    return done.returncode, done.stderr
