# SPDX-License-Identifier: Apache-2.0
"""deploy/kubernetes without a Kubernetes: its objects, and its pods run by a kubelet that knows just enough."""
import os
import pathlib
import re
import shutil
import signal
import subprocess

import yaml

from machines import PATH, Switch, contained, run
from program import ROOT

REGIONS = ROOT / "deploy/kubernetes/regions"


def render(region: str) -> list[dict]:
    return list(yaml.safe_load_all(subprocess.check_output(["kubectl", "kustomize", REGIONS / region], timeout=120)))


def workloads(objects: list[dict]) -> dict[str, dict]:
    return {each["metadata"]["name"]: each["spec"] for each in objects if "template" in each.get("spec", {})}


def containerfile(program: str) -> dict[str, str]:
    """What follows each instruction, where it is used last."""
    text = (ROOT / f"deploy/container/Containerfile.{program}").read_text()
    return dict(re.findall(r"^([A-Z]+) (.*)", text, re.M))


class Pod:
    """The first pod of edges or of GTMs, alone on a node that is named as `folder` is. `roots` is what make-roots has
    made; `secrets` has a folder for each Secret."""

    def __init__(self, switch: Switch, objects: list[dict], program: str, address: str, folder: pathlib.Path,
                 roots: pathlib.Path, secrets: pathlib.Path):
        self.switch, self.address, self.folder, self.roots, self.secrets = switch, address, folder, roots, secrets
        self.at, self.image = switch.plug(address), containerfile(program)
        self.tree = shutil.copytree(roots / program, folder / "tree", symlinks=True)
        self.maps = {each["metadata"]["name"]: each["data"] for each in objects if each["kind"] == "ConfigMap"}
        workload = workloads(objects)[f"meridian-{program}"]
        self.spec = workload["template"]["spec"]
        self.main, = self.spec["containers"]
        self.fields = {"status.hostIP": address, "spec.nodeName": folder.name, "metadata.name": f"meridian-{program}-0"}
        self.process: subprocess.Popen | None = None
        for claim in workload.get("volumeClaimTemplates", []):
            self.make_volume(claim["metadata"])

    def make_volume(self, volume: dict) -> None:
        folder, mode = self.folder / volume["name"], 0o644
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        if "configMap" in volume:
            for name, text in self.maps[volume["configMap"]["name"]].items():
                (folder / name).write_text(text)
        elif "secret" in volume:
            shutil.copytree(self.secrets / volume["secret"]["secretName"], folder, dirs_exist_ok=True)
            mode = volume["secret"]["defaultMode"]
        for path in (folder, *folder.iterdir()):
            os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
            path.chmod(0o2775 if path == folder else mode)

    def words(self, container: dict, tree: pathlib.Path, env: dict, command: list[str]) -> list:
        for source in container.get("envFrom", []):
            env |= self.maps[source["configMapRef"]["name"]]
        for each in container.get("env", []):
            env[each["name"]] = (self.fields[each["valueFrom"]["fieldRef"]["fieldPath"]] if "valueFrom" in each
                                 else re.sub(r"\$\((\w+)\)", lambda found: env[found[1]], each["value"]))
        mounts = {each["mountPath"]: self.folder / each["name"] for each in container["volumeMounts"]}
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        return self.at + contained(tree, user, mounts, env, command)

    def in_main(self, command: list[str]) -> list:
        return self.words(self.main, self.tree, dict(pair.split("=") for pair in self.image["ENV"].split()), command)

    def prepare(self, status: int = 0) -> str:
        for volume in self.spec["volumes"]:
            self.make_volume(volume)
        init, = self.spec["initContainers"]
        return run(self.words(init, self.roots / "debian", {"PATH": PATH}, ["busybox", *init["command"]]), status)

    def start(self) -> None:
        """Its configuration must pass --check without a warning."""
        self.prepare()
        entry, arguments = (yaml.safe_load(self.image[word]) for word in ("ENTRYPOINT", "CMD"))
        said = run(self.in_main([*entry, "--check", *arguments]))
        assert "warning" not in said, said
        self.process = self.switch.start(self.in_main(entry + arguments))
        self.switch.callback(self.end, signal.SIGKILL)

    def end(self, how: int) -> None:
        if self.process and self.process.poll() is None:
            os.kill(int(run(["ps", "-o", "pid=", "--ppid", str(self.process.pid)])), how)
            self.process.wait(60)

    def healthcheck(self, status: int = 0) -> str:
        return run(self.in_main(yaml.safe_load(self.image["HEALTHCHECK"].partition("CMD")[2])), status)

    def port(self, name: str) -> int:
        return next(each["containerPort"] for each in self.main["ports"] if each["name"] == name)

    def probe_url(self, kind: str) -> str:
        get = self.main[f"{kind}Probe"]["httpGet"]
        return f"http://{self.address}:{self.port(get['port'])}{get['path']}"
