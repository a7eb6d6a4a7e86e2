# SPDX-License-Identifier: Apache-2.0
"""Prints what the API of Kubernetes does not allow in a JSON list of objects. The schema is the one that its official
client is generated from. Run it with `python3 -I`: the stand-in beside this file has that client's name."""
import json
import re
import sys

from kubernetes import client

GROUPS = {"v1": client.CoreV1Api, "apps/v1": client.AppsV1Api, "policy/v1": client.PolicyV1Api,
          "networking.k8s.io/v1": client.NetworkingV1Api}
SCALARS = {"str": (str,), "int": (int,), "bool": (bool,), "object": (int, str)}


def faults(value, kind: str, where: str):
    if type(value) not in SCALARS.get(kind, (list,) if kind.startswith("list") else (dict,)):
        yield f"{where}: expected {kind}"
    elif found := re.fullmatch(r"list\[(.*)\]|dict\(str, (.*)\)", kind):
        for key, item in enumerate(value) if found[1] else value.items():
            yield from faults(item, found[1] or found[2], f"{where}[{key}]")
    elif kind not in SCALARS:
        model = getattr(client, kind)
        names = {key: name for name, key in model.attribute_map.items()}
        for key, item in value.items():
            if key in names:
                yield from faults(item, model.openapi_types[names[key]], f"{where}.{key}")
            else:
                yield f"{where}.{key}: unknown"
        try:
            model(**{name: value.get(key) for key, name in names.items()})
        except ValueError as missing:
            yield f"{where}: {missing}"


def main() -> None:
    for each in json.load(sys.stdin):
        kind = each["kind"]
        if not hasattr(GROUPS.get(each["apiVersion"]), "create_namespaced" + re.sub("([A-Z])", r"_\1", kind).lower()):
            print(f"{kind}: not in {each['apiVersion']}")
        for fault in faults(each, f"V1{kind}", kind):
            print(fault)


if __name__ == "__main__":
    main()
