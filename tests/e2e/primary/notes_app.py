# SPDX-License-Identifier: Apache-2.0
"""A small application on PostgreSQL, which follows the rules for a switchover that fails no request.

    notes_app.py PORT LOCAL_DATABASE OTHER_DATABASE...

POST /notes/KEY inserts a row, without a uniqueness constraint. GET /notes/KEY returns the number of such rows.
It has one thread, because an edge releases hundreds of held requests at once."""
import asyncio
import contextlib
import functools
import re
import sys
import time

import psycopg2
import psycopg2.errors
from psycopg2.extensions import POLL_OK, POLL_READ, TRANSACTION_STATUS_IDLE

N_CONNECTIONS = 8
RECONNECT_S = 0.05
IN_DOUBT_S = 20
REFUSED = 503, "Meridian-Read-Only: true\r\n", "read-only"
CREATED = 201, "", "created"
UNKNOWN = 500, "", "the outcome is unknown"


def connect(hosts: list[str], **options):
    return psycopg2.connect(host=",".join(hosts), user="postgres", connect_timeout=2, **options)


async def complete(connection) -> None:
    loop = asyncio.get_running_loop()
    while (state := connection.poll()) != POLL_OK:
        watch, unwatch = (loop.add_reader, loop.remove_reader) if state == POLL_READ else (loop.add_writer, loop.remove_writer)
        ready, fd = asyncio.Event(), connection.fileno()
        watch(fd, ready.set)
        await ready.wait()
        unwatch(fd)


async def execute(connection, statement: str, *values):
    """Returns the first column of the first row, if there is a result."""
    cursor = connection.cursor()
    cursor.execute(statement, values)
    await complete(connection)
    return cursor.description and cursor.fetchone()[0]


class Database:
    """A pool of connections to this region's server."""

    def __init__(self, hosts: list[str]):
        self.hosts, self.idle, self.slots, self.down_until = hosts, [], asyncio.Semaphore(N_CONNECTIONS), 0.0

    async def _connect(self):
        if time.monotonic() < self.down_until:  # a server that starts or stops forks for each attempt
            raise psycopg2.OperationalError("the last attempt has just failed")
        try:
            await complete(connection := connect(self.hosts[:1], async_=True))
        except psycopg2.OperationalError:
            self.down_until = time.monotonic() + RECONNECT_S
            raise
        return connection

    @contextlib.asynccontextmanager
    async def connection(self):
        async with self.slots:
            connection = self.idle.pop() if self.idle else await self._connect()
            try:
                yield connection
            finally:
                if connection.info.transaction_status == TRANSACTION_STATUS_IDLE:
                    self.idle.append(connection)

    async def is_primary(self) -> bool:
        with contextlib.suppress(psycopg2.Error):
            async with self.connection() as connection:
                return await execute(connection, "SELECT NOT pg_is_in_recovery()")
        return False

    async def read(self, key: str) -> tuple:
        try:
            async with self.connection() as connection:
                return 200, "", str(await execute(connection, "SELECT count(*) FROM notes WHERE key = %s", key))
        except psycopg2.Error:
            return REFUSED  # another replica could lack the client's write

    async def write(self, key: str) -> tuple:
        xid = None
        try:
            async with self.connection() as connection:
                try:
                    xid = await execute(connection, "BEGIN; INSERT INTO notes VALUES (%s, pg_current_xact_id()) RETURNING xid", key)
                except psycopg2.errors.ReadOnlySqlTransaction:
                    await execute(connection, "ROLLBACK")
                    return REFUSED
                await execute(connection, "COMMIT")
                return CREATED
        except psycopg2.Error:
            return await asyncio.to_thread(self.resolve, key, xid) if xid else REFUSED

    def resolve(self, key: str, xid: str) -> tuple:
        """The connection broke during COMMIT. Only the next primary knows whether the transaction counts."""
        end, outcome = time.monotonic() + IN_DOUBT_S, None
        while not outcome and time.monotonic() < end:
            time.sleep(RECONNECT_S)
            with contextlib.suppress(psycopg2.OperationalError), \
                    contextlib.closing(connect(self.hosts, target_session_attrs="read-write")) as connection:
                outcome = outcome_at(connection.cursor(), key, xid)
        print(f"in doubt: {key}: {(outcome or UNKNOWN)[2]}", flush=True)
        return outcome or UNKNOWN


def outcome_at(cursor, key: str, xid: str) -> tuple | None:
    """The row decides, not the status: after a crash, another transaction can get the same ID."""
    try:
        cursor.execute("SELECT pg_xact_status(%s)", [xid])
    except psycopg2.errors.InvalidParameterValue:  # the ID is in the future
        return REFUSED
    if cursor.fetchone()[0] == "in progress":
        return None
    cursor.execute("SELECT FROM notes WHERE key = %s AND xid = %s", [key, xid])
    return CREATED if cursor.rowcount else REFUSED


async def answer(database: Database, method: str, path: str) -> tuple:
    if path == "/health":  # without the database: the region still serves while that restarts
        return 200, "", "ok"
    if path == "/primary":
        return 200 if await database.is_primary() else 503, "", ""
    return await (database.write if method == "POST" else database.read)(path.removeprefix("/notes/"))


async def serve(database: Database, reader, writer) -> None:
    with contextlib.suppress(ConnectionError, EOFError), contextlib.closing(writer):
        while True:
            request = (await reader.readuntil(b"\r\n\r\n")).decode()
            if length := re.search(r"\ncontent-length: (\d+)", request, re.I):
                await reader.readexactly(int(length[1]))
            status, header, body = await answer(database, *request.split(" ", 2)[:2])
            writer.write(f"HTTP/1.1 {status} \r\n{header}Content-Length: {len(body)}\r\n\r\n{body}".encode())


async def main(port: str, *hosts: str) -> None:
    server = await asyncio.start_server(functools.partial(serve, Database(list(hosts))), "127.0.0.1", int(port), backlog=4096)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
