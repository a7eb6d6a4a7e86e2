# SPDX-License-Identifier: Apache-2.0
"""The list of attacks and innocent requests of tests/e2e/waf/, and how they are sent."""
import http.client
import pathlib

import yaml

FOLDER = pathlib.Path(__file__).parent / "waf"
BROWSER = {"User-Agent": "Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0",
           "Accept": "text/html,application/xhtml+xml,*/*;q=0.8", "Accept-Language": "en-GB,en;q=0.5"}
TYPES = {"form": "application/x-www-form-urlencoded", "json": "application/json", "xml": "application/xml",
         "text": "text/plain;charset=UTF-8", "csp-report": "application/csp-report",
         "merge-patch": "application/merge-patch+json", "multipart": "multipart/form-data; boundary=b0undary"}


def read(name: str) -> list[dict]:
    """Each with `kind` and `is`."""
    lists = yaml.safe_load((FOLDER / f"{name}.yaml").read_text())
    return [{"kind": kind} | request for kind, requests in lists.items() for request in requests]


def body_of(request: dict) -> bytes | None:
    body = request.get("body")
    if isinstance(body, dict):
        return (f'--b0undary\r\nContent-Disposition: form-data; name="file"; filename="{body["name"]}"\r\n'
                f'Content-Type: application/octet-stream\r\n\r\n{body["text"]}\r\n--b0undary--\r\n').encode()
    return body.encode() if body else None


def passes(request: dict) -> bool:
    """Whether the default rules allow it."""
    return (request["kind"] == "innocents") != ("but" in request)


def send(connection: http.client.HTTPConnection, host: str, request: dict) -> None:
    method, target = request["ask"].split(" ", 1)
    headers = BROWSER | {"Host": host} | request.get("headers", {})
    if "type" in request:
        headers["Content-Type"] = TYPES[request["type"]]
    connection.request(method, target, body_of(request), headers)


def receive(connection: http.client.HTTPConnection) -> int:
    answer = connection.getresponse()
    answer.read()
    return answer.status


def status(connection: http.client.HTTPConnection, host: str, request: dict) -> int:
    send(connection, host, request)
    return receive(connection)
