# SPDX-License-Identifier: Apache-2.0
"""What the API of Kubernetes says of EndpointSlices, good days and bad ones: a stand-in, not a cluster."""
import http.server
import json
import queue
import select
import threading
import urllib.parse

TOKEN = "a-token-of-this-test"


def endpoint_slice(name: str, version: int, *addresses: str, ready: bool = True) -> dict:
    """All of one port."""
    port = int(addresses[0].rsplit(":", 1)[1]) if addresses else 1
    return {"metadata": {"name": name, "resourceVersion": str(version)}, "addressType": "IPv4",
            "endpoints": [{"addresses": [address.rsplit(":", 1)[0]], "conditions": {"ready": ready}}
                          for address in addresses],
            "ports": [{"name": "http", "port": port, "protocol": "TCP"}]}


class Kubernetes:
    """`slices` is what a list says; `send()` gives text to who watches, `end()` ends the watch."""

    def __init__(self):
        self.slices: dict[str, dict] = {}
        self.version, self.lists = 100, 0
        self.watched_from: list[str] = []
        self.forgotten = False  # the next watch gets 410
        self.down = False  # every request gets 503
        self.may_watch = True  # otherwise a watch gets 403
        self.may_list = threading.Event()  # while it is clear, a list is delayed
        self.may_list.set()
        self.events: queue.Queue[str | None] = queue.Queue()
        api = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                query = urllib.parse.parse_qs(urllib.parse.urlsplit(self.path).query)
                assert query["labelSelector"] == ["kubernetes.io/service-name=app"], self.path
                if self.headers["Authorization"] != f"Bearer {TOKEN}":
                    self.say(401, {"kind": "Status", "code": 401, "message": "Unauthorized"})
                elif api.down:
                    self.say(503, {"kind": "Status", "code": 503, "message": "unavailable"})
                elif "watch" not in query:
                    api.may_list.wait(60)
                    api.lists += 1
                    self.say(200, {"metadata": {"resourceVersion": str(api.version)},
                                   "items": list(api.slices.values())})
                elif not api.may_watch:
                    self.say(403, {"kind": "Status", "code": 403, "message": "cannot watch"})
                elif api.forgotten:
                    api.forgotten = False
                    self.say(410, {"kind": "Status", "code": 410, "message": "too old resource version"})
                else:
                    events = api.events
                    api.watched_from += query["resourceVersion"]
                    self.stream(events)

            def say(self, status, answer):
                body = json.dumps(answer).encode()
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def stream(self, events):
                self.send_response(200)
                self.end_headers()
                while (text := events.get()) is not None:
                    if select.select([self.connection], [], [], 0)[0]:  # closed: the event belongs to the next watch
                        with events.not_empty:
                            events.queue.appendleft(text)
                            events.not_empty.notify()
                        return
                    self.wfile.write(text.encode())
                    self.wfile.flush()
                    if '"ERROR"' in text:  # the last that a watch says
                        return

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.url = "http://127.0.0.1:%d" % self.server.server_port
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def event(self, kind: str, thing: dict) -> str:
        """Its text; what it says is so in the next list, too."""
        self.version += 1
        if kind in ("ADDED", "MODIFIED"):
            self.slices[thing["metadata"]["name"]] = thing
        elif kind == "DELETED":
            self.slices.pop(thing["metadata"]["name"], None)
        return json.dumps({"type": kind, "object": thing}) + "\n"

    def send(self, text: str) -> None:
        self.events.put(text)

    def end(self) -> None:
        self.events.put(None)

    def abandon_watch(self) -> None:
        """The open watch stays silent from now on; `send()` goes to the next one."""
        self.events = queue.Queue()

    def stop(self) -> None:
        self.end()
        self.server.shutdown()
        self.server.server_close()
