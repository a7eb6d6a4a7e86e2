# SPDX-License-Identifier: Apache-2.0
"""A relay in front of a real server, which can fail in the ways that a server does."""
import asyncio
import contextlib
import functools
import socket
import ssl
import threading

from ports import free_port

WORKS, REFUSES, NO_CONNECT, STALLS, NONSENSE = "works", "refuses", "hangs-connecting", "hangs-responding", "nonsense"
FAULTS = [REFUSES, NO_CONNECT, STALLS, NONSENSE]
PAGE = b"<html>Sign in to this network</html>\n"
PAGE_RESPONSE = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s" % (len(PAGE), PAGE)


@functools.cache
def event_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


class FaultyRelay:
    """Relays TCP, and UDP too if it is given a DNS server's address to `listen` on. With `tls`, a context for each
    side, the faults occur inside TLS. `is_one_way`: the server never responds, so it stalls by not reading."""

    def __init__(self, server: str, listen: str = "", tls: tuple[ssl.SSLContext, ssl.SSLContext] | None = None,
                 is_one_way: bool = False):
        host, port = server.rsplit(":", 1)
        self.server, self.listen = (host, int(port)), (listen, 53) if listen else ("127.0.0.1", free_port())
        self.address, self.port = "%s:%d" % self.listen, self.listen[1]
        self.is_dns, self.is_one_way, self.tls = bool(listen), is_one_way, tls or (None, None)
        self.opened, self.tasks = contextlib.ExitStack(), set()
        self.set(WORKS)

    def set(self, mode: str) -> None:
        """Also resets the open connections."""
        asyncio.run_coroutine_threadsafe(self._set(mode), event_loop()).result()

    async def _set(self, mode: str) -> None:
        self.opened.close()
        for task in self.tasks:
            task.cancel()
        await asyncio.gather(*self.tasks, return_exceptions=True)
        self.mode = mode
        if mode == REFUSES:
            return
        if self.is_dns:
            udp = self.opened.enter_context(socket.socket(type=socket.SOCK_DGRAM))
            udp.bind(self.listen)
            event_loop().add_reader(udp, self._on_query, udp)
            self.opened.callback(event_loop().remove_reader, udp)
        listener = self.opened.enter_context(socket.socket())
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if mode == STALLS:  # before any client can connect
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
        listener.bind(self.listen)
        listener.listen(0)
        if mode == NO_CONNECT:  # the kernel drops each SYN while the backlog is full
            filler = self.opened.enter_context(socket.socket())
            filler.setblocking(False)
            filler.connect_ex(self.listen)
            return
        on_connection = functools.partial(self._on_connection, listener)
        self.opened.callback((await asyncio.start_server(on_connection, sock=listener, ssl=self.tls[0])).close)

    def _on_query(self, udp: socket.socket) -> None:
        query, client = udp.recvfrom(4096)
        if self.mode == STALLS:  # TC: the client continues over TCP
            udp.sendto(query[:2] + b"\x83\x80" + query[4:], client)
        elif self.mode == NONSENSE:  # an answer record that is a web page
            udp.sendto(query[:2] + b"\x81\x80\0\1\0\1\0\0\0\0" + query[12:query.index(0, 12) + 5] + PAGE, client)
        elif self.mode == WORKS:
            with socket.socket(type=socket.SOCK_DGRAM) as upstream:
                upstream.sendto(query, self.server)
                udp.sendto(upstream.recv(4096), client)

    async def _on_connection(self, listener: socket.socket, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        self.tasks.add(task)
        with contextlib.ExitStack() as stack, contextlib.suppress(OSError, asyncio.CancelledError):
            stack.callback(self.tasks.discard, task)
            stack.callback(writer.transport.abort)
            if listener.fileno() < 0:  # it was accepted just before set()
                return
            if self.mode == NONSENSE:
                await reader.read(65536)
                writer.write(PAGE_RESPONSE)
                await reader.read()
            elif self.mode == STALLS and self.is_one_way:
                writer.transport.pause_reading()
                await asyncio.Future()
            else:
                from_server, to_server = await asyncio.open_connection(
                    *self.server, ssl=self.tls[1], server_hostname=self.tls[1] and "localhost")
                stack.callback(to_server.transport.abort)
                stack.callback(asyncio.create_task(self._respond(from_server, writer)).cancel)
                await self._copy(reader, to_server)

    async def _respond(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError):
            if self.mode == STALLS:
                writer.write((await reader.read(65536))[:-3])
            else:
                await self._copy(reader, writer)
                writer.close()

    @staticmethod
    async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(65536):
            writer.write(data)
