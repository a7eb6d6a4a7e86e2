# SPDX-License-Identifier: Apache-2.0
"""A member of the cluster that is not ours: the envelope of docs/internals/cluster-security.md from its description, so
that it says what no member of ours ever would. It speaks by TCP."""
import hashlib
import os
import pathlib
import select
import socket
import struct
import zlib

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

HELLO, WELCOME, DATA, RESET, HINT = 1, 2, 3, 4, 5
GREETING_BYTES, HEADER_BYTES, TAG_BYTES = 640, 28, 16
ALIVE, SUSPECT, DEAD, LEFT = 0, 1, 2, 3
PING, ACK, GOSSIP, EVENTS_PUSH, LETTER = 1, 3, 5, 32, 56
NODE, LOAD, DRAIN, KEYRING, SERVICES, ROSTER = 1, 2, 3, 4, 16, 32
ANSWER, GET, POST, PUT = 0, 1, 2, 4


def hkdf(secret: bytes, salt: bytes, info: bytes, length: int = 32) -> bytes:
    return HKDF(hashes.SHA256(), length, salt, info).derive(secret)


def field(number: int, value: int | bytes) -> bytes:
    """One field of a protobuf message."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def varint(value: int) -> bytes:
    out = b""
    while value > 127:
        out += bytes([value & 127 | 128])
        value >>= 7
    return out + bytes([value])


def fields(message: bytes) -> dict[int, bytes | int]:
    """The last of each; lengths and numbers alone."""
    out: dict[int, bytes | int] = {}
    at = 0

    def number() -> int:
        nonlocal at
        value = shift = 0
        while True:
            byte = message[at]
            at += 1
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value
    while at < len(message):
        key = number()
        value: bytes | int = number()
        if key & 7 == 2:
            at += value
            value = message[at - value:at]
        out[key >> 3] = value
    return out


def letter(method: int, target: str = "", body: bytes = b"") -> bytes:
    """A call that claims all rights, or an answer."""
    call = b"\x09" + bytes(8) + field(2, method) + field(3, target.encode()) + field(4, b"") + field(5, b"") + \
        field(6, 1) + field(7, 200 if method == ANSWER else 0) + field(8, 0) + field(9, 0) + field(10, len(body)) + \
        field(11, zlib.compress(body)) + field(12, bytes([127, 0, 0, 1, 0, 9]))
    return field(1, LETTER) + field(38, call)


def roster_row(member_id: bytes, name: str, node: bytes = b"", health: bytes = b"") -> bytes:
    """Of a living edge, as it stands in a page."""
    return field(2, field(1, member_id) + field(2, name.encode()) + field(3, ALIVE) +
                 field(4, bytes([127, 0, 0, 1, 0, 9])) + field(5, node) + field(6, health) + field(7, b"") + field(8, 0))


class Peer:
    def __init__(self, identity: pathlib.Path, keyring: pathlib.Path):
        lines = [line.split() for line in keyring.read_text().splitlines() if not line.startswith("#")]
        self.cluster = next(bytes.fromhex(line[1]) for line in lines if line[0] == "cluster")
        secrets = {int(line[1]): bytes.fromhex(line[2]) for line in lines if line[0] == "secret"}
        self.key_id = next(int(line[1]) for line in lines if line[0] == "use")
        self.secret = secrets[self.key_id]
        self.key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex((identity / "member.key").read_text().strip()))
        self.certificate = (identity / "member.crt").read_bytes()
        public = self.key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
        self.id = hashlib.sha256(public).digest()[:8]
        self.tag = hkdf(self.cluster, b"", b"meridian group tag", 4)
        self.socket: socket.socket | None = None
        self.counter = 0
        self.signs_transcript = True  # the promise in its HELLO

    # -- the envelope --------------------------------------------------------------------------------

    def header(self, kind: int, session: bytes, counter: int = 0, version: int = 1) -> bytes:
        return bytes([version << 4 | kind, self.key_id]) + self.tag + self.id + session + counter.to_bytes(6, "big")

    def group_seal(self, packet: bytes) -> AESGCM:
        return AESGCM(hkdf(self.secret, bytes([packet[0] & 15]) + packet[6:22], b"meridian group key 1"))

    def hello(self, versions: tuple[int, int] = (1, 1)) -> bytes:
        self.ephemeral, self.session = X25519PrivateKey.generate(), os.urandom(8)
        mine = self.ephemeral.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
        mine = mine[:31] + bytes([mine[31] | self.signs_transcript << 7])
        header = self.header(HELLO, self.session)
        signature = self.key.sign(b"meridian hello 1" + self.tag + self.id + self.session + mine +
                                  hashlib.sha256(b"").digest())
        greeting = field(1, self.certificate) + field(2, mine) + field(3, signature) + field(4, versions[0]) + \
            field(5, versions[1])
        plain = (struct.pack("!H", len(greeting)) + greeting).ljust(GREETING_BYTES - HEADER_BYTES - TAG_BYTES, b"\0")
        return header + self.group_seal(header).encrypt(bytes(6) + header[22:28], plain, header)

    def agree(self, hello: bytes, welcome: bytes) -> None:
        plain = self.group_seal(welcome).decrypt(bytes(6) + welcome[22:28], welcome[28:], welcome[:28])
        theirs = fields(plain[2:2 + struct.unpack("!H", plain[:2])[0]])[2]
        shared = self.ephemeral.exchange(X25519PublicKey.from_public_bytes(theirs))
        self.transcript = hashlib.sha256(hello + welcome).digest()
        agreed = hkdf(shared + self.secret, self.transcript, b"meridian session 1")
        other, salt = welcome[6:14], b"meridian session key 1"
        self.sending = AESGCM(hkdf(agreed, salt, self.id + other))
        self.receiving = AESGCM(hkdf(agreed, salt, other + self.id))
        self.counter = 0

    def confirmation(self) -> bytes:
        return b"\0sig" + self.key.sign(b"meridian transcript 1" + self.transcript)

    def frame(self, plain: bytes) -> bytes:
        header = self.header(DATA, self.session, self.counter)
        self.counter += 1
        return header + self.sending.encrypt(bytes(6) + header[22:28], plain, header)

    # -- a line --------------------------------------------------------------------------------------

    def dial(self, address: tuple[str, int], versions: tuple[int, int] = (1, 1), confirms: bool = True) -> int:
        """The kind of what was answered: WELCOME, or the reason of a HINT as a negative number; 0: the end."""
        self.close()
        self.socket = socket.create_connection(address, timeout=10)
        hello = self.hello(versions)
        self.write(hello)
        answer = self.read()
        if not answer:
            return 0
        if answer[0] & 15 == HINT:
            return -answer[1]
        self.agree(hello, answer)
        if confirms:
            self.say(self.confirmation())
        return answer[0] & 15

    def write(self, packet: bytes) -> None:
        self.socket.sendall(struct.pack("!I", len(packet)) + packet)

    def say(self, plain: bytes) -> None:
        self.write(self.frame(plain))

    def read(self) -> bytes:
        """The next frame; nothing: the line has ended."""
        try:
            head = self._exactly(4)
            return self._exactly(struct.unpack("!I", head)[0]) if head else b""
        except ConnectionError:
            return b""

    def _exactly(self, n: int) -> bytes:
        out = b""
        while len(out) < n:
            piece = self.socket.recv(n - len(out))
            if not piece:
                return b""
            out += piece
        return out

    def hear(self) -> bytes:
        """The content of the next frame."""
        packet = self.read()
        try:
            return self.receiving.decrypt(bytes(6) + packet[22:28], packet[28:], packet[:28]) if packet else b""
        except InvalidTag as error:
            raise AssertionError("a frame does not open") from error

    def ping(self, target: bytes) -> None:
        """Returns with the answer."""
        self.say(field(1, PING) + field(2, 7) + field(3, target))
        while fields(self.hear())[1] != ACK:
            pass

    def call(self, method: int, target: str) -> int:
        """The status of the answer."""
        self.say(letter(method, target))
        while not (message := self.hear()).startswith(field(1, LETTER)):
            assert message, "the line has ended"
        return fields(fields(message)[38][9:])[7]

    def is_ended(self, wait_s: float = 0) -> bool:
        """What still comes is read and forgotten."""
        while select.select([self.socket], [], [], wait_s)[0]:
            try:
                if not self.socket.recv(65536):
                    return True
            except ConnectionError:
                return True
        return False

    def close(self) -> None:
        if self.socket:
            self.socket.close()
        self.socket = None

    # -- what is said --------------------------------------------------------------------------------

    def alive(self, incarnation: int, address: tuple[str, int], subject: bytes | None = None) -> bytes:
        """A claim; of another: with our signature, for we have no other."""
        subject = subject or self.id
        ip, port = socket.inet_aton(address[0]), address[1]
        signed = b"meridian claim 1" + bytes([ALIVE]) + subject + struct.pack("!Q", incarnation) + subject + b"\0" + \
            bytes([len(ip)]) + ip + struct.pack("!HBBH", port, 1, 1, len(self.certificate)) + self.certificate
        return field(1, ALIVE) + field(2, subject) + field(3, incarnation) + field(6, ip + struct.pack("!H", port)) + \
            field(7, 1) + field(8, 1) + field(9, self.certificate) + field(10, self.key.sign(signed))

    def accusation(self, kind: int, subject: bytes, incarnation: int, signer: bytes | None = None) -> bytes:
        signer = signer or self.id
        signed = b"meridian claim 1" + bytes([kind]) + subject + struct.pack("!Q", incarnation) + signer + b"\0"
        return field(1, kind) + field(2, subject) + field(3, incarnation) + field(4, signer) + \
            field(10, self.key.sign(signed))

    def fact(self, key: int, content: bytes, version: int = 1, generation: int = 1,
             owner: bytes | None = None) -> bytes:
        owner = owner or self.id
        signed = b"meridian fact 1" + owner + struct.pack("!IQQI", key, generation, version, len(content)) + content
        return field(1, owner) + field(2, key) + field(3, generation) + field(4, version) + field(5, content) + \
            field(6, self.key.sign(signed))

    def purge(self, number: int) -> bytes:
        """A message with one event: everything."""
        signed = b"meridian event 1" + self.id + struct.pack("!QQI", number, 0, 1)
        event = field(1, self.id) + field(2, number) + field(4, 1) + field(5, b"") + field(6, self.key.sign(signed))
        return field(1, EVENTS_PUSH) + field(32, event)

    @staticmethod
    def gossip(claims: list[bytes] = (), facts: list[bytes] = ()) -> bytes:
        return field(1, GOSSIP) + b"".join(field(7, claim) for claim in claims) + \
            b"".join(field(8, fact) for fact in facts)
