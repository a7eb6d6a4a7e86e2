# SPDX-License-Identifier: Apache-2.0
"""What the clients and the operator did and saw. The checker reads nothing else."""
import contextlib
import math
import time
import types
from datetime import datetime, timezone


class Event(types.SimpleNamespace):
    """Has `kind`, `start`, `end`, `error` (empty after a success), and the fields of its kind."""

    def overlaps(self, start: float, end: float) -> bool:
        return self.start <= end and start <= self.end

    def __str__(self) -> str:
        fields = {key: value for key, value in vars(self).items() if key not in ("kind", "start", "end") and value != ""}
        return f"{self.start:7.2f} {self.end:7.2f} {self.kind} " + " ".join(f"{key}={value!r}" for key, value in fields.items())


class History:
    """Times are seconds since `began_at`, a Unix time."""

    def __init__(self):
        self.events: list[Event] = []
        self._began, self.began_at = time.monotonic(), time.time()

    def __str__(self) -> str:
        """Each line begins with the time of day, as in the daemons' logs."""
        return "".join(f"{datetime.fromtimestamp(self.began_at + event.start, timezone.utc).strftime('%T.%f')[:-3]} {event}\n"
                       for event in self.events)

    def now(self) -> float:
        return time.monotonic() - self._began

    @contextlib.contextmanager
    def record(self, kind: str, **fields):
        event = Event(kind=kind, start=self.now(), end=math.inf, **{"error": "", **fields})
        self.events.append(event)
        try:
            yield event
        except Exception as error:
            event.error = f"{type(error).__name__}: {error}"
            raise
        finally:
            event.end = self.now()

    def add(self, kind: str, **fields) -> Event:
        with self.record(kind, **fields) as event:
            return event

    def of(self, *kinds: str) -> list[Event]:
        return [event for event in self.events if event.kind in kinds]

    def succeeded(self, *kinds: str) -> list[Event]:
        return [event for event in self.of(*kinds) if not event.error and event.end < math.inf]
