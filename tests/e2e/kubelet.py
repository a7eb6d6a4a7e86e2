# SPDX-License-Identifier: Apache-2.0
"""Stands in for the kubelets of a KubeApiserver. Nodes and pods are network namespaces, which the real CNI plugins
connect. A pod's one container runs in the edge image's root. Resource limits and liveness probes are not enforced."""
import base64
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import re
import signal
import subprocess
import threading
import time
import urllib.error

from kube_apiserver import API_ADDRESS, KubeApiserver
from machines import PATH, Switch, contained, run
from manifests import containerfile

CNI = "/usr/lib/cni"
RESTART_DELAY_S = 3


class Pod:
    def __init__(self, kubelet: "Kubelet", pod: dict):
        self.kubelet, self.api, self.metadata, self.spec = kubelet, kubelet.api, pod["metadata"], pod["spec"]
        self.container, = self.spec["containers"]
        self.name, self.host_ip = self.metadata["name"], kubelet.addresses[self.spec["nodeName"]]
        self.ip = f"10.244.1.{next(kubelet.numbers)}"
        self.core = f"/api/v1/namespaces/{self.metadata['namespace']}"
        self.path = f"{self.core}/pods/{self.name}"
        self.folder = kubelet.folder / f"{self.name}-{self.ip}"
        self.folder.mkdir()
        (self.folder / "log").touch()
        self.fields = {"metadata.name": self.name, "metadata.namespace": self.metadata["namespace"],
                       "status.podIP": self.ip, "status.hostIP": self.host_ip,
                       **{f"metadata.annotations['{key}']": text for key, text in self.metadata["annotations"].items()}}
        self.env = dict(pair.split("=") for pair in containerfile("edge")["ENV"].split())
        self.env |= {"KUBERNETES_SERVICE_HOST": API_ADDRESS, "KUBERNETES_SERVICE_PORT": self.api.port}
        for each in self.container["env"]:
            self.env[each["name"]] = (self.expand(each["value"]) if "value" in each
                                      else self.fields[each["valueFrom"]["fieldRef"]["fieldPath"]])
        self.process = self.is_ready = self.kill_at = None
        self.start_at, self.exits, self.volumes = 0.0, [], {}
        self.network = kubelet.switch.new_namespace()
        self.at = ["nsenter", f"--net={self.network}"]
        self.run_cni("ADD")
        run([*self.at, "ip", "link", "set", "lo", "up"])
        for sysctl in self.spec["securityContext"].get("sysctls", []):
            run([*self.at, "sysctl", "{name}={value}".format(**sysctl)])

    def expand(self, text: str) -> str:
        return re.sub(r"\$\((\w+)\)", lambda found: self.env[found[1]], text)

    def run_cni(self, command: str) -> None:
        config = {"cniVersion": "0.4.0", "name": "pods", "ipMasq": True,
                  "ipam": {"type": "static", "addresses": [{"address": f"{self.ip}/16", "gateway": "10.244.0.1"}],
                           "routes": [{"dst": "0.0.0.0/0"}]},
                  "runtimeConfig": {"portMappings": [port | {"protocol": port["protocol"].lower()}
                                                     for port in self.container["ports"] if "hostPort" in port]}}
        for plugin in ("ptp", "portmap") if command == "ADD" else ("portmap", "ptp"):
            done = subprocess.run(
                [*self.kubelet.nodes[self.spec["nodeName"]], f"{CNI}/{plugin}"], input=json.dumps(config | {"type": plugin}),
                capture_output=True, text=True, timeout=120,
                env={"PATH": PATH, "CNI_PATH": CNI, "CNI_COMMAND": command, "CNI_NETNS": self.network,
                     "CNI_IFNAME": "eth0", "CNI_CONTAINERID": self.metadata["uid"]})
            assert done.returncode == 0, done.stdout + done.stderr
            config["prevResult"] = json.loads(done.stdout or "null")

    def files_of(self, volume: dict) -> dict[str, str]:
        if secret := volume.get("secret"):
            data = json.loads(self.api.request("GET", f"{self.core}/secrets/{secret['secretName']}"))["data"]
            return {item["path"]: base64.b64decode(data[item["key"]]).decode() for item in secret["items"]}
        if "downwardAPI" in volume:
            return {item["path"]: self.fields[item["fieldRef"]["fieldPath"]] for item in volume["downwardAPI"]["items"]}
        if "projected" in volume:  # added by the API server's ServiceAccount admission
            answer = self.api.request("POST", f"{self.core}/serviceaccounts/{self.spec['serviceAccountName']}/token", {"spec": {}})
            return {"token": json.loads(answer)["status"]["token"], "ca.crt": self.api.ca.read_text(),
                    "namespace": self.metadata["namespace"]}
        return {}

    def mount(self, volume: dict) -> None:
        claim, security = volume.get("persistentVolumeClaim"), self.spec["securityContext"]
        folder = self.kubelet.folder / claim["claimName"] if claim else self.folder / f"{volume['name']}.d"
        folder.mkdir(exist_ok=True)
        root_matches = folder.stat().st_gid == security["fsGroup"] and folder.stat().st_mode & 0o2770 == 0o2770
        if volume["name"] not in self.volumes and not (root_matches and security.get("fsGroupChangePolicy") == "OnRootMismatch"):
            for path in (folder, *folder.rglob("*")):
                os.chown(path, -1, security["fsGroup"])
                path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))
        for name, text in self.files_of(volume).items():
            (folder / name).write_text(text)
            (folder / name).chmod(volume.get("secret", {}).get("defaultMode", 0o644))
        self.volumes[volume["name"]] = folder

    def inside(self, *command: str) -> list:
        mounts = {each["mountPath"]: self.volumes[each["name"]] for each in self.container["volumeMounts"]}
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        return self.at + contained(self.kubelet.image, user, mounts, self.env, list(command))

    def start(self) -> None:
        for volume in self.spec["volumes"]:
            self.mount(volume)
        with open(self.folder / "log", "ab") as log:
            os.fchown(log.fileno(), self.spec["securityContext"]["runAsUser"], -1)  # as runc does
            self.process = subprocess.Popen(self.inside(*map(self.expand, self.container["command"] + self.container["args"])),
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def log(self) -> str:
        return (self.folder / "log").read_text()

    def probe(self, kind: str) -> bool:
        get = self.container[f"{kind}Probe"]["httpGet"]
        port, = (each["containerPort"] for each in self.container["ports"] if each["name"] == get["port"])
        connection = http.client.HTTPConnection(self.ip, port, timeout=2, source_address=(Kubelet.PROBE_SOURCE, 0))
        with contextlib.suppress(OSError), contextlib.closing(connection):
            connection.request("GET", get["path"])
            return connection.getresponse().status == 200
        return False

    def sync(self, is_deleted: bool) -> bool:
        """False once the pod is gone."""
        now = time.monotonic()
        if self.process and self.process.poll() is not None:
            self.exits.append(self.process.returncode)
            self.process, self.start_at = None, now + RESTART_DELAY_S
        if is_deleted and not self.process:
            self.run_cni("DEL")
            self.api.request("DELETE", f"{self.path}?gracePeriodSeconds=0")
            return False
        if is_deleted and not self.kill_at:
            self.kill_at = now + self.spec["terminationGracePeriodSeconds"]
            signal_container(self.process, signal.SIGTERM)
        elif is_deleted and now > self.kill_at:
            signal_container(self.process, signal.SIGKILL)
        elif not self.process and now > self.start_at:
            self.start()
        if (is_ready := self.probe("readiness")) != self.is_ready:
            self.api.request("PATCH", f"{self.path}/status", {"status": {
                "phase": "Running", "podIP": self.ip, "podIPs": [{"ip": self.ip}],
                "conditions": [{"type": "Ready", "status": str(is_ready),
                                "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}]}})
            self.is_ready = is_ready
        return True


def signal_container(process: subprocess.Popen | None, number: int) -> None:
    """Signals the process 1 of a command from contained()."""
    if process and process.poll() is None:
        for pid in subprocess.run(["ps", "-o", "pid=", "--ppid", str(process.pid)], capture_output=True).stdout.split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), number)


class Kubelet(threading.Thread):
    """Runs the pods that Helm manages. The caller's network namespace must be on the switch, with PROBE_SOURCE."""
    PROBE_SOURCE = "10.0.0.1"

    def __init__(self, api: KubeApiserver, switch: Switch, image: pathlib.Path, folder: pathlib.Path):
        super().__init__()
        self.api, self.switch, self.image, self.folder = api, switch, image, folder
        self.nodes, self.addresses, self.pods = {}, {}, {}
        self.numbers, self.stopping = itertools.count(1), threading.Event()

    def add_node(self, name: str, address: str, labels: dict) -> None:
        """4 CPUs and 8 GiB, less a share for the system and its pods."""
        self.nodes[name], self.addresses[name] = self.switch.plug(address), address
        run([*self.nodes[name], "sysctl", "net.ipv4.conf.eth0.proxy_arp=1", "net.ipv4.neigh.eth0.proxy_delay=0"])
        self.api.create("/api/v1/nodes", name, labels, status={
            "capacity": {"cpu": "4", "memory": "8Gi", "pods": "110"},
            "allocatable": {"cpu": "3300m", "memory": "6Gi", "pods": "110"}})
        self.api.request("PATCH", f"/api/v1/nodes/{name}", {"spec": {"taints": None}})

    def run(self) -> None:
        while not self.stopping.wait(0.5):
            for pod in self.api.items("/api/v1/pods?labelSelector=app.kubernetes.io/managed-by=Helm&fieldSelector=spec.nodeName!="):
                name = pod["metadata"]["name"]
                if name not in self.pods:
                    self.pods[name] = Pod(self, pod)
                try:
                    if not self.pods[name].sync("deletionTimestamp" in pod["metadata"]):
                        del self.pods[name]
                except urllib.error.HTTPError as error:
                    if error.code != 404:  # a pod waits for its Secret
                        raise

    def stop(self) -> None:
        self.stopping.set()
        self.join()
        for pod in self.pods.values():
            signal_container(pod.process, signal.SIGKILL)
