# SPDX-License-Identifier: Apache-2.0
"""A case of the differential test: a configuration file of nginx or HAProxy, and the steps to run against it.

    Case(HERE / "nginx/app.conf", [
        Request("http://app.example.com/a?b", 200),
        Request("https://app.example.com:8443/a", 413, method="POST", body=b"x" * 2000),
        Down("app.internal:8080"),
        Request("http://app.example.com/", 502),
    ])

Addresses and paths are written as in the file. placement.py says how they are replaced."""
import base64
import pathlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from origin import Seen

HERE = pathlib.Path(__file__).resolve().parent
YARDSTICK = HERE.parent / "yardstick"
USER, PASSWORD = "alice", "secret"  # in every generated password file
MODIFIED = "Wed, 01 Jan 2020 00:00:00 GMT"  # the modification time of every file in Case.files


def basic(user: str = USER, password: str = PASSWORD) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


@dataclass(frozen=True)
class Request:
    """Each request uses a new connection. The URL's host is the Host header and the TLS server name, its port selects
    the listener, and the rest is sent unchanged. The schemes are http, https, ws, wss and tcp. With ws, wss and tcp,
    `body` is sent through the tunnel, and the origin echoes it."""
    url: str
    status: int | None = None  # what nginx or HAProxy must answer last; 0 if it closes the connection instead
    headers: Mapping[str, str] = field(default_factory=dict)
    method: str = "GET"
    body: bytes = b""
    client: str = "127.0.0.1"  # the source address
    to: str = "127.0.0.1"  # the listener's address
    preamble: bytes = b""  # sent first, even before TLS: a PROXY protocol header
    http2: bool = False  # offer h2 by ALPN
    times: int = 1
    balanced: bool = False  # compare how many of the `times` requests each origin received, in any order
    until: str | None = None  # repeat until this origin is reached, and compare only that exchange


@dataclass(frozen=True)
class Down:
    """Stops an origin."""
    origin: str


@dataclass(frozen=True)
class Up:
    """Starts a stopped origin again."""
    origin: str


Answer = bytes | Callable[[Seen], bytes]
NO_ANSWER = b"no answer"  # the origin keeps the connection open and sends nothing


@dataclass(frozen=True)
class Case:
    file: pathlib.Path  # NAME.conf or NAME.cfg; the directory NAME beside it holds the files that it includes
    steps: Sequence[Request | Down | Up]
    answers: Mapping[str, Answer] = field(default_factory=dict)  # by "PATH" or "ORIGIN PATH"; the default is a 200
    files: Mapping[str, str] = field(default_factory=dict)  # documents and lists, by path
    certificates: Mapping[str, Sequence[str]] = field(default_factory=dict)  # host names by path, if not the default
    pools: Sequence[Sequence[str]] = ()  # origins among which a single request may go to any
    health_path: str | None = None  # requests for it are health checks, and belong to no step

    @property
    def name(self) -> str:
        return self.file.stem

    @property
    def dialect(self) -> str:
        return "haproxy" if self.file.suffix == ".cfg" else "nginx"
