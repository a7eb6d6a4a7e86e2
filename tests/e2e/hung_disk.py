# SPDX-License-Identifier: Apache-2.0
"""A directory whose I/O can be made to fail, block or return nonsense. Needs root and /dev/fuse.

    with HungDisk(tmp_path / "state") as disk:
        disk.set("hang")
        until(disk.n_blocked, "a system call blocks")
        disk.set("ok")

A child process mounts a FUSE file system over the directory, in the mount namespace of run_isolated, and passes each
request on to the files underneath. Nothing is cached. A blocked call completes when the mode changes. As on a hard NFS
mount, its process can be killed. If the child ends for any reason, the kernel fails all blocked calls.

The test's own I/O in the directory blocks too: use `stored` instead."""
import ctypes
import errno
import os
import pathlib
import resource
import select
import stat
import struct
import subprocess
import sys
import time

LIBC = ctypes.CDLL(None, use_errno=True)
MNT_DETACH = 2
MODES = {
    "ok": "works",
    "refuse": "every call fails with EIO",
    "read-only": "every change fails with EROFS",
    "hang": "every call blocks, including open() and stat()",
    "hang-write": "write() and fsync() block",
    "hang-fsync": "fsync() blocks",
    "hang-rename": "rename() blocks",
    "nonsense": "read() returns garbage",
    "slow": "each fsync() takes SLOW_S",
}
SLOW_S = 1.3


class HungDisk:
    def __init__(self, path: pathlib.Path):
        """Creates the directory if it is missing. Its files stay."""
        path.mkdir(parents=True, exist_ok=True)
        self.path = path
        self._server = subprocess.Popen([sys.executable, "-I", __file__, path], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        self.stored = pathlib.Path(f"/proc/{self._server.pid}/cwd")  # the same files, in every mode
        self.set("ok")

    def _ask(self, command: str) -> int:
        print(command, file=self._server.stdin, flush=True)
        answer = self._server.stdout.readline()
        assert answer, f"the FUSE server for {self.path} has ended"
        return int(answer)

    def set(self, mode: str) -> None:
        assert mode in MODES
        self._ask(mode)

    def n_blocked(self) -> int:
        return self._ask("count")

    def close(self) -> None:
        """Completes the blocked calls, and unmounts. Files that are still open fail from here on."""
        self._server.communicate("ok\n", timeout=60)

    def __enter__(self) -> "HungDisk":
        return self

    def __exit__(self, *_) -> None:
        self.close()


# ---- the server; the structures are those of <linux/fuse.h>, protocol 7.31 ----

OPCODES = {1: "lookup", 2: "forget", 3: "getattr", 4: "setattr", 5: "readlink", 6: "symlink", 8: "mknod", 9: "mkdir",
           10: "unlink", 11: "rmdir", 12: "rename", 13: "link", 14: "open", 15: "read", 16: "write", 17: "statfs",
           18: "release", 20: "fsync", 26: "init", 27: "opendir", 28: "readdir", 29: "releasedir", 30: "fsyncdir",
           35: "create", 36: "interrupt", 42: "forget", 51: "tmpfile"}
CHANGES = {"setattr", "symlink", "mknod", "mkdir", "unlink", "rmdir", "rename", "link", "write", "create", "tmpfile"}
SYNCS = {"fsync", "fsyncdir"}
FAULTY = set(OPCODES.values()) - {"init", "forget", "interrupt", "release", "releasedir"}
BLOCKED = {"hang": FAULTY, "hang-write": SYNCS | {"write"}, "hang-fsync": SYNCS, "hang-rename": {"rename"}, "slow": SYNCS}
MAX_WRITE = 128 << 10
BIG_WRITES, PARALLEL_DIROPS, DIRECT_IO = 1 << 5, 1 << 18, 1


class Request:
    def __init__(self, data: bytes):
        _, opcode, self.unique, self.node, self.uid, self.gid = struct.unpack_from("<IIQQII", data)
        self.name, self.body, self.at = OPCODES.get(opcode, "unknown"), data[40:], time.monotonic()

    def numbers(self, layout: str) -> tuple:
        return struct.unpack_from("<" + layout, self.body)

    def names(self, offset: int = 0) -> list[str]:
        return [os.fsdecode(name) for name in self.body[offset:].split(b"\0")]


class Files:
    """One method for each request. A node is an O_PATH descriptor, which also keeps its inode number from being reused."""

    def __init__(self):
        self.nodes = {1: os.open(".", os.O_PATH)}
        self.listings: dict[int, list] = {}

    def path(self, node: int, name: str = "") -> str:
        return f"/proc/self/fd/{self.nodes[node]}" + (name and f"/{name}")

    def attributes(self, node: int) -> bytes:
        s = os.fstat(self.nodes[node])
        seconds, nanoseconds = zip(*(divmod(t, 10**9) for t in (s.st_atime_ns, s.st_mtime_ns, s.st_ctime_ns)))
        return struct.pack("<6Q10I", s.st_ino, s.st_size, s.st_blocks, *seconds, *nanoseconds, s.st_mode, s.st_nlink,
                           s.st_uid, s.st_gid, 0, 4096, 0)

    def entry(self, path: str) -> bytes:
        node = os.lstat(path).st_ino + 1
        if node not in self.nodes:
            self.nodes[node] = os.open(path, os.O_PATH | os.O_NOFOLLOW)
        return struct.pack("<Q32x", node) + self.attributes(node)

    def make(self, r: Request, offset: int, create) -> bytes:
        path = self.path(r.node, r.names(offset)[0])
        create(path)
        os.lchown(path, r.uid, r.gid)
        return self.entry(path)

    def init(self, r):
        return struct.pack("<4I2H2I36x", 7, 31, 0, BIG_WRITES | PARALLEL_DIROPS, 64, 48, MAX_WRITE, 1)

    def lookup(self, r):
        return self.entry(self.path(r.node, r.names()[0]))

    def getattr(self, r):
        return bytes(16) + self.attributes(r.node)

    def setattr(self, r):
        valid, size, mtime, mtime_ns, mode, uid, gid = r.numbers("I12xQ16xQ12xI4xI4xII")
        path = self.path(r.node)
        if valid & 1:
            os.chmod(path, stat.S_IMODE(mode))
        if valid & 6:
            os.chown(path, uid if valid & 2 else -1, gid if valid & 4 else -1)
        if valid & 8:
            os.truncate(path, size)
        if valid & 32:
            os.utime(path, ns=(mtime * 10**9 + mtime_ns,) * 2)
        return self.getattr(r)

    def readlink(self, r):
        return os.fsencode(os.readlink("", dir_fd=self.nodes[r.node]))

    def symlink(self, r):
        return self.make(r, 0, lambda path: os.symlink(r.names()[1], path))

    def mknod(self, r):
        return self.make(r, 16, lambda path: os.mknod(path, *r.numbers("I")))

    def mkdir(self, r):
        return self.make(r, 8, lambda path: os.mkdir(path, *r.numbers("I")))

    def create(self, r):
        flags, mode = r.numbers("II")
        entry = self.make(r, 16, lambda path: os.mknod(path, mode))
        return entry + self.handle(self.path(r.node, r.names(16)[0]), flags)

    def tmpfile(self, r):
        fd = os.open(self.path(r.node), os.O_TMPFILE | os.O_RDWR, 0o600)
        node = r.unique | 1 << 63  # unused once the file is closed
        self.nodes[node] = fd
        attributes = bytearray(self.attributes(node))
        struct.pack_into("<I", attributes, 64, 1)  # the link count, which the kernel decrements
        return struct.pack("<Q32x", node) + attributes + struct.pack("<QI4x", fd, DIRECT_IO)

    def unlink(self, r):
        os.unlink(self.path(r.node, r.names()[0]))

    def rmdir(self, r):
        os.rmdir(self.path(r.node, r.names()[0]))

    def rename(self, r):
        os.rename(self.path(r.node, r.names(8)[0]), self.path(*r.numbers("Q"), r.names(8)[1]))

    def link(self, r):
        name = r.names(8)[0]
        os.link(self.path(*r.numbers("Q")), name, dst_dir_fd=self.nodes[r.node])
        return self.entry(self.path(r.node, name))

    def handle(self, path: str, flags: int) -> bytes:
        return struct.pack("<QI4x", os.open(path, flags & (os.O_ACCMODE | os.O_APPEND)), DIRECT_IO)

    def open(self, r):
        return self.handle(self.path(r.node), *r.numbers("I"))

    def read(self, r):
        fd, offset, size = r.numbers("QQI")
        return os.pread(fd, size, offset)

    def write(self, r):
        fd, offset = r.numbers("QQ")
        return struct.pack("<I4x", os.pwrite(fd, r.body[40:], offset))

    def release(self, r):
        os.close(*r.numbers("Q"))

    def fsync(self, r):
        pass

    fsyncdir = fsync

    def statfs(self, r):
        s = os.statvfs(".")
        return struct.pack("<5Q3I28x", s.f_blocks, s.f_bfree, s.f_bavail, s.f_files, s.f_ffree, s.f_bsize, 255, s.f_frsize)

    def opendir(self, r):
        self.listings[r.unique] = [(os.fsencode(entry.name), entry.stat(follow_symlinks=False))
                                   for entry in os.scandir(self.path(r.node))]
        return struct.pack("<Q8x", r.unique)

    def readdir(self, r):
        listing, offset, size = r.numbers("QQI")
        out = b""
        for index, (name, s) in enumerate(self.listings[listing][offset:], offset + 1):
            entry = struct.pack("<QQII", s.st_ino, index, len(name), s.st_mode >> 12) + name + bytes(-len(name) % 8)
            if len(out) + len(entry) > size:
                break
            out += entry
        return out

    def releasedir(self, r):
        del self.listings[r.numbers("Q")[0]]

    def unknown(self, r):
        raise OSError(errno.ENOSYS, "")


class Server:
    def __init__(self, device: int):
        self.device, self.files, self.mode = device, Files(), "ok"
        self.blocked: dict[int, Request] = {}

    def reply(self, r: Request, error: int, body: bytes = b"") -> None:
        os.write(self.device, struct.pack("<IiQ", 16 + len(body), -error, r.unique) + body)

    def answer(self, r: Request) -> None:
        if self.mode == "refuse" and r.name in FAULTY:
            return self.reply(r, errno.EIO)
        if self.mode == "read-only" and (r.name in CHANGES or (r.name == "open" and r.numbers("I")[0] & os.O_ACCMODE)):
            return self.reply(r, errno.EROFS)
        try:
            body = getattr(self.files, r.name)(r) or b""
        except OSError as error:
            return self.reply(r, error.errno)
        self.reply(r, 0, bytes(byte ^ 0xA5 for byte in body) if (self.mode, r.name) == ("nonsense", "read") else body)

    def receive(self) -> None:
        try:
            r = Request(os.read(self.device, MAX_WRITE + 4096))
        except (BlockingIOError, FileNotFoundError):  # the caller was killed first
            return
        if r.name == "interrupt":
            if interrupted := self.blocked.pop(*r.numbers("Q"), None):
                self.reply(interrupted, errno.EINTR)
        elif r.name != "forget":
            self.blocked[r.unique] = r

    def run(self) -> None:
        while True:
            ready = select.select([0, self.device], [], [], 0.1 if self.blocked else None)[0]
            command = os.read(0, 64).decode().strip() if 0 in ready else None
            if command == "":
                return
            if command in MODES:
                self.mode = command
            if self.device in ready:
                self.receive()
            for r in list(self.blocked.values()):
                if r.name not in BLOCKED.get(self.mode, ()) or (self.mode == "slow" and time.monotonic() > r.at + SLOW_S):
                    self.answer(self.blocked.pop(r.unique))
            if command:
                print(len(self.blocked), flush=True)


def serve(path: bytes) -> None:
    os.chdir(path)
    os.umask(0)
    device = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
    server = Server(device)
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other,default_permissions"
    assert LIBC.mount(b"hung_disk", path, b"fuse", 0, options.encode()) == 0, os.strerror(ctypes.get_errno())
    try:
        server.run()
    finally:
        os.close(device)
        LIBC.umount2(path, MNT_DETACH)


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    serve(os.fsencode(os.path.abspath(sys.argv[1])))
