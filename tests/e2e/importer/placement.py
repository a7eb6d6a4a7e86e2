# SPDX-License-Identifier: Apache-2.0
"""Copies a case into a temporary directory, and changes only its addresses and paths.

| in the file                                          | becomes                                          |
| the port of `listen` or `bind`                       | a free port; a wildcard address becomes loopback |
| NAME.internal:PORT, 127.0.0.1:PORT, localhost:PORT   | a recording origin on a free port                |
| a path that ends in .sock                            | a recording origin on a Unix socket              |
| 192.168.X.Y                                          | 127.168.X.Y, which a client can use as well      |
| /etc/nginx/X, /etc/haproxy/X                         | X, beside the main file                          |
| /etc/X, /opt/X, /run/X, /srv/X, /usr/X, /var/X       | the same path under the temporary directory      |

The certificates, CA files and password files that the configuration names are created."""
import email.utils
import os
import pathlib
import re
import shutil
import urllib.parse

from pki import Pki
from ports import free_port
from scenario import MODIFIED, PASSWORD, USER, Case, Request

LISTENER = re.compile(r"^([ \t]*(?:listen|bind)[ \t]+)(?:(\S*):)?(\d+)(?=[\s;])", re.M)
ORIGIN = re.compile(r"(?<![\w.-])(?:[\w.-]+\.internal|127\.0\.0\.1|localhost):(\d+)\b")
SOCKET = re.compile(r"(?<!stats socket )(?<![\w./-])/[\w./-]+\.sock\b")
PATH = re.compile(r"(?<![\w./$}-])/(?:etc/(?:nginx|haproxy)(?=/)|(?=(?:etc|opt|run|srv|usr|var)/))")
LOOPBACK = {None: "127.0.0.1", "": "127.0.0.1", "*": "127.0.0.1", "0.0.0.0": "127.0.0.1", "[::]": "[::1]", "::": "::1"}
WRAPPER = "events {}\nhttp {\n\tinclude mime.types;\n\tdefault_type application/octet-stream;\n\tinclude %s;\n}\n"


def arguments(directives: str, text: str) -> list[str]:
    """The first argument of each of these directives."""
    return re.findall(rf"(?<![\w-])(?:{directives})[ \t]+([^\s;]+)", re.sub(r"(?m)^\s*#.*", "", text))


def loopback(text: str) -> str:
    return text.replace("192.168.", "127.168.")


class Placement:
    def __init__(self, case: Case, folder: pathlib.Path):
        self.case, self.root, self._pristine = case, folder / "site", folder / "pristine"
        self.pki = Pki(folder / "pki")
        included = case.file.with_suffix("")
        sources = {case.file.name: case.file.read_text()}
        sources |= {str(path.relative_to(included)): path.read_text() for path in included.rglob("*") if path.is_file()}
        text = "\n".join(sources.values())
        self.ports = {port: free_port() for port in {int(found[3]) for found in LISTENER.finditer(text)}}
        self.origins = {name: str(self.path(name)) for name in SOCKET.findall(text)}
        for found in ORIGIN.finditer(text):
            is_listener = ".internal" not in found[0] and int(found[1]) in self.ports
            if not is_listener and found[0] not in self.origins:
                self.origins[found[0]] = f"127.0.0.1:{free_port()}"
        self.origin_certificate = self.pki.issue(
            "origin", "localhost", *(name.split(":")[0] for name in self.origins if ".internal" in name))

        for name, source in sources.items():
            self.write(name, self.place(source))
        for name, content in case.files.items():
            self.write(name, loopback(content))
        self.main = self.root / case.file.name
        if case.dialect == "nginx":
            shutil.copy("/etc/nginx/mime.types", self.root)
            if not re.search(r"^events\b", sources[case.file.name], re.M):
                self.main = self.write("nginx.conf", WRAPPER % case.file.name)
        self._create_certificates(text)
        self._create_other_files(text)
        shutil.copytree(self.root, self._pristine)

    def reset(self) -> None:
        """Removes what a proxy has written, such as its cache."""
        shutil.rmtree(self.root)
        shutil.copytree(self._pristine, self.root)

    def path(self, name: str) -> pathlib.Path:
        return self.root / re.sub(r"^/(etc/(nginx|haproxy)/)?", "", name)

    def write(self, name: str, content: str) -> pathlib.Path:
        path = self.path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content)
        modified_s = email.utils.parsedate_to_datetime(MODIFIED).timestamp()
        os.utime(path, (modified_s, modified_s))
        return path

    def place_origins(self, text: str) -> str:
        def address(found: re.Match[str]) -> str:
            port = self.ports.get(int(found[1]))
            return self.origins.get(found[0], f"127.0.0.1:{port}" if port else found[0])
        return ORIGIN.sub(address, text)

    def place(self, text: str) -> str:
        def listener(found: re.Match[str]) -> str:
            return f"{found[1]}{LOOPBACK.get(found[2], found[2])}:{self.ports[int(found[3])]}"
        text = self.place_origins(LISTENER.sub(listener, text))
        return loopback(PATH.sub(lambda found: str(self.root) + ("/" if found[0] == "/" else ""), text))

    def _create_certificates(self, text: str) -> None:
        """By default, a certificate has the names of its server blocks, or else the hosts of the case's requests."""
        requested = [urllib.parse.urlsplit(step.url).hostname or "" for step in self.case.steps
                     if isinstance(step, Request)]
        names: dict[str, list[str]] = {path: [] for path in arguments("crt", text) if not path.endswith("/")}
        for block in re.split(r"\bserver\s*\{", text):
            hosts = " ".join(re.findall(r"\bserver_name\s+([^;]+)", block)).split()
            for path in arguments("ssl_certificate", block):
                names.setdefault(path, []).extend(host for host in hosts if re.fullmatch(r"(\*\.)?\w[\w.-]+", host))
        keys = dict(zip(arguments("ssl_certificate", text), arguments("ssl_certificate_key", text)))
        names |= {path: list(hosts) for path, hosts in self.case.certificates.items()}
        kind = "rsa" if "RSA" in text else "ec"  # a cipher list may need it
        for number, (path, hosts) in enumerate(names.items()):
            issued = self.pki.issue(str(number), *dict.fromkeys(hosts or requested), kind=kind)
            certificate, key = (pathlib.Path(issued[part]).read_text() for part in ("certificate", "key"))
            self.write(path, certificate if path in keys else certificate + key).chmod(0o600)
            if path in keys:
                self.write(keys[path], key).chmod(0o600)

    def _create_other_files(self, text: str) -> None:
        for path in arguments(r"ca-file|\w*ssl_trusted_certificate|ssl_client_certificate", text):
            self.write(path, self.pki.ca.read_text())
        for path in arguments("ssl_dhparam", text):
            self.write(path, self.pki.openssl(*"genpkey -genparam -algorithm DH -pkeyopt group:ffdhe2048".split()))
        for path in arguments("auth_basic_user_file", text):
            self.write(path, f"{USER}:{self.pki.openssl('passwd', '-6', PASSWORD)}")
        for path in arguments("access_log|error_log|proxy_cache_path|pid|stats socket", text) + SOCKET.findall(text):
            self.path(path).parent.mkdir(parents=True, exist_ok=True)
