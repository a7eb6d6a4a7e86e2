# SPDX-License-Identifier: Apache-2.0
"""Two regions with request IDs, a cache, a guard and rescue, and an operator's workstation."""
import contextlib
import http.client
import json
import subprocess

from cluster import WWW, ZONE_NAME
from origin import plain
from program import BIN, run_tool
from rescue_site import EU, US, Rescuing
from wait import until

PRIVATE = f"private.{ZONE_NAME}"
TOKEN = "a-token-for-the-requests-panel"


class Site(Rescuing):
    def __init__(self, folder):
        super().__init__(folder, {"eu-west": 1, "us-east": 1})
        (folder / "token").write_text(TOKEN)
        (folder / "token").chmod(0o600)
        for program in self.programs:
            program.config["admin"]["token_file"] = str(folder / "token")
        for edge in self.edges.values():
            edge.config["forwarded"] = {"request_id": True, "request_id_response": True}
            edge.config["stores"] = [{"name": "main", "memory": "16MiB"}]
            edge.config["guards"] = [{"name": "staff", "access": [{"name": "others", "action": "deny"}]}]
            edge.config["services"][0]["routes"][0]["proxy"]["repeat"] = False  # each failure has one record
            edge.config["services"][0]["routes"] += [
                {"path": {"prefix": "/static/"}, "proxy": {"pool": "app"}, "cache": {"store": "main", "valid": {"200": "1h"}}},
                {"path": {"prefix": "/shielded/"}, "proxy": {"pool": "app"},
                 "cache": {"store": "main", "valid": {"200": "1h"}, "shield": "us-east"}},
                {"path": {"prefix": "/admin/"}, "guards": ["staff"], "proxy": {"pool": "app"}},
                {"path": {"prefix": "/local/"}, "respond": {"status": 200}}]
            edge.config["services"].append({"name": "private", "hosts": [PRIVATE], "routes": [{"respond": {"status": 200}}]})
        self.serve("/broken", plain("no", "500 Internal Server Error"))

    def __enter__(self) -> "Site":
        try:
            return self.start().settle().knows(EU, "us-east").knows(US, "eu-west")
        except BaseException:
            self.stop()
            raise

    def __exit__(self, *_) -> None:
        self.stop()

    def serve(self, path: str, answer) -> None:
        for origin in self.origins.values():
            origin.answers[path] = answer

    def key(self, scope: str) -> str:
        path = self.folder / f"{scope}.key"
        if not path.exists():
            run_tool("meridianctl", "cluster", "operator", self.keys, "--name", scope.replace(",", "-"), "--scope", scope, "--out", path)
        return str(path)

    def words(self, *words: object, scope: str = "read,requests", member: str = EU) -> list[str]:
        """A command from the workstation, which by default is connected to an edge."""
        return [str(BIN / "meridianctl"), *map(str, words), "--admin", self.admin(member), "--operator-key", self.key(scope)]

    def run(self, *words: object, status: int = 0, **how) -> subprocess.CompletedProcess:
        done = subprocess.run(self.words(*words, **how), capture_output=True, text=True, timeout=60)
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def json(self, *words: object, **how) -> dict:
        return json.loads(self.run(*words, "--json", **how).stdout)

    def top(self, by: str, *words: object) -> list[tuple[str, int]]:
        rows = self.json("top", "--by", by, "--since", "10m", "--count", 1, *words)["rows"]
        return [(row["key"], row["requests"]) for row in rows]

    def recorded(self, *words: object) -> list[dict]:
        return [json.loads(line) for line in self.run("tail", "--since", "10m", "--for", "0s", "--json", *words).stdout.splitlines()]

    def send(self, edge: str, *paths: str, source: str = "127.0.0.1", host: str = WWW, **headers: str) -> http.client.HTTPResponse:
        """Returns the last response."""
        with contextlib.closing(http.client.HTTPConnection(self.http(edge), timeout=30, source_address=(source, 0))) as conn:
            for path in paths:
                conn.request("GET", path, headers={"Host": host} | headers)
                response = conn.getresponse()
                response.body = response.read()
        return response

    def hops(self, response: http.client.HTTPResponse, n: int = 1) -> list[dict]:
        def found() -> list[dict] | None:
            records = self.json("tail", "--id", response.getheader("X-Request-Id"))["records"]
            return records if len(records) == n else None
        return until(found, f"{n} edges have the request")
