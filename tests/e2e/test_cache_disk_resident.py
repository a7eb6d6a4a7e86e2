# SPDX-License-Identifier: Apache-2.0
"""Disk hits on a segment that is already open, which a worker reads itself if they are in the page cache."""
import os

from test_cache_disk import Stored, body_of
from wait import until


def test_records_that_are_cached_damaged_evicted_or_deleted(tmp_path):
    first, cached, damaged, evicted, deleted = paths = [f"/c/{name}/4" for name in "abcde"]
    edge = Stored(tmp_path).start()
    try:
        edge.disk_is_on()
        assert not any(edge.is_hit(path) for path in paths)
        edge.written(len(paths))
        assert edge.program.stop() == 0
        edge.again()
        assert edge.is_hit(first) and edge.is_hit(cached)
        assert edge.get(cached, "Range: bytes=60000-")[2] == body_of(cached)[60000:]

        segment = max((path for path in (tmp_path / "disk").rglob("*") if path.is_file()), key=os.path.getsize)
        with open(segment, "r+b") as file:
            os.pwrite(file.fileno(), b"damage", file.read().index(body_of(damaged)) + 50_000)
            assert not edge.is_hit(damaged)
            until(lambda: edge.metric("meridian_cache_disk_gets_broken_total") == 1, "the damage is counted")
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert edge.is_hit(evicted)

        segment.read_bytes()
        segment.unlink()
        assert not edge.is_hit(deleted)
    finally:
        edge.stop()
