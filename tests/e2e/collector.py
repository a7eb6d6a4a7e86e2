# SPDX-License-Identifier: Apache-2.0
"""A collector of traces, which knows nothing of our .proto."""
import base64
import json
import subprocess

import node
from origin import Origin, plain
from wait import until

PATH = "/v1/traces"


def attributes(holder: dict) -> dict:
    return {item["key"]: item["value"].get("stringValue") or int(item["value"]["intValue"])
            for item in holder.pop("attributes")}


class Collector(Origin):
    def __init__(self):
        super().__init__("collector")
        self.answers[PATH] = plain("")
        self.url = f"http://{self.address}{PATH}"
        self.decoder = node.install("otlp") / "decode.js"

    def spans(self) -> list[dict]:
        """Each flat: its fields, its attributes and those of its sender."""
        lines = subprocess.run(["node", self.decoder], stdout=subprocess.PIPE, text=True, check=True, timeout=60,
                               input="".join(seen.body.hex() + "\n" for seen in self.requests(PATH))).stdout
        found = []
        for line in lines.splitlines():
            batch, = json.loads(line)["resourceSpans"]
            sender = attributes(batch["resource"])
            for span in batch["scopeSpans"][0]["spans"]:
                ids = {key: base64.b64decode(value).hex() for key, value in span.items() if key.endswith("Id")}
                found.append(sender | attributes(span) | span | ids)
        return found

    def span(self, path: str, edge: str = "eu-west-1") -> dict:
        """The first whose path begins so."""
        return until(lambda: [span for span in self.spans() if span["url.path"].startswith(path)
                              and span["service.instance.id"] == edge], f"{edge} has sent the span of {path}")[0]
