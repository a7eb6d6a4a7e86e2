# SPDX-License-Identifier: Apache-2.0
"""Issues member certificates with an issuer key, following docs/internals/cluster-security.md."""
import hashlib
import pathlib
import shutil
import time

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from member_peer import field, fields

NOT_BEFORE, NOT_AFTER, SERIAL, FORGET_AFTER = 5, 6, 7, 8


def certificate_body(identity: pathlib.Path) -> dict:
    return fields(fields((identity / "member.crt").read_bytes())[1])


class Issuer:
    def __init__(self, ca: pathlib.Path):
        self.file = ca / "issuer.key"
        values = dict(line.split() for line in self.file.read_text().splitlines() if not line.startswith("#"))
        self.key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex(values["key"]))
        self.certificate = bytes.fromhex(values["certificate"])
        self.id = hashlib.sha256(self.certificate[64:96]).hexdigest()[:16]

    def certify(self, identity: pathlib.Path, lifetime_s: int, age_s: int = 0) -> dict:
        """Replaces the certificate from `cluster admit`, and returns the new one's body."""
        start = int(time.time()) - age_s
        body = certificate_body(identity) | {NOT_BEFORE: start, NOT_AFTER: start + lifetime_s, SERIAL: 0,
                                             FORGET_AFTER: 7200}
        packed = b"".join(field(*item) for item in body.items())
        signature = self.key.sign(b"meridian certificate 1" + packed)
        (identity / "member.crt").write_bytes(field(1, packed) + field(2, signature) + field(3, self.certificate))
        return body

    def install(self, identity: pathlib.Path) -> None:
        shutil.copy(self.file, identity / "issuer.new").rename(identity / "issuer.key")
