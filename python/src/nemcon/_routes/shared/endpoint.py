"""A port on the loopback address that serves one connection of the service's own driver, which has its password."""

import importlib
import re
import secrets
import socket
import sys
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from io import BufferedIOBase
from typing import Any

from ..._errors import NemconError
from .backend import Backend
from .messages import Message, messages_from, read_body, texts
from .relay import Relay

HOST = "127.0.0.1"
LOGIN_S = 5.0
LOGIN_BYTES = 10_000
PROTOCOL = bytes([0, 3, 0, 0])
ASK_FOR_PASSWORD = Message(b"R", bytes([0, 0, 0, 3]))
LOGGED_IN = Message(b"R", bytes(4))
# Query, Sync and Flush: after these the driver waits.
FLUSHING = (b"Q", b"S", b"H")


class Endpoint:
    def __init__(self, relay: Relay, reported: dict[str, str]) -> None:
        """`reported` has the settings that a server tells its client at the login."""
        self.has_driver = False
        self._is_closed = False
        self._relay = relay
        self._reported = reported
        self._password = secrets.token_hex(16)
        listener = socket.create_server((HOST, 0))
        self._port = listener.getsockname()[1]
        # A socket of gevent belongs to the thread that has made it.
        descriptor = listener.detach()
        _start_thread(lambda: self._run(socket.socket(fileno=descriptor)))

    def redirect(self, arguments: dict[str, Any], driver: str) -> dict[str, Any]:
        """Returns the driver's arguments with this address in place of the database's."""
        address = {"host": HOST, "port": self._port, "password": self._password, "target_session_attrs": "any"}
        if driver == "asyncpg":
            return {**arguments, **address, "ssl": False, "direct_tls": False}
        kept = {name: value for name, value in arguments.items() if not re.match("ssl|require|m.._protocol", name)}
        unencrypted = dict.fromkeys(["sslmode", "gssencmode", "channel_binding"], "disable")
        return {**kept, **address, **unencrypted, "hostaddr": HOST}

    def stop_listening(self) -> None:
        """A thread that has a driver ends with that connection."""
        self._is_closed = True

    def _run(self, listener: socket.socket) -> None:
        with listener:
            listener.settimeout(LOGIN_S)
            while not (self.has_driver or self._is_closed):
                with suppress(OSError), listener.accept()[0] as client, client.makefile("rb") as stream:
                    if self._log_in(client, stream):
                        self.has_driver = True
                        listener.close()
                        self._serve(client, stream)

    def _log_in(self, client: socket.socket, stream: BufferedIOBase) -> bool:
        client.settimeout(LOGIN_S)
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        startup = read_body(stream, LOGIN_BYTES)
        if not startup.startswith(PROTOCOL):
            return False
        _send(client, [ASK_FOR_PASSWORD])
        if stream.read(1) != b"p" or not secrets.compare_digest(read_body(stream, LOGIN_BYTES), texts(self._password)):
            return False
        words = startup[len(PROTOCOL) :].decode(errors="replace").split("\0")
        given = dict(zip(words[::2], words[1::2], strict=False))
        self._relay.initial_settings.update(given, re.findall(r"(?:-c *|--)([\w.]+)=", given.get("options", "")))
        client.settimeout(None)
        return True

    def _serve(self, client: socket.socket, stream: BufferedIOBase) -> None:
        backend = Backend(self._relay)
        settings = [Message(b"S", texts(*setting)) for setting in self._reported.items()]
        _send(client, [LOGGED_IN, *settings, Message(b"K", bytes(8)), backend.ready()])
        unsent: list[Message] = []
        for message in messages_from(stream):
            if message.type == b"X":
                return
            try:
                unsent += backend.answer(message)
            except Exception as error:
                detail = f"A shared session can't take the driver's message {message.type!r}: {type(error).__name__}."
                self._relay.fail(NemconError("INVALID_REQUEST", detail))
                return
            if message.type in FLUSHING:
                _send(client, unsent)
                unsent.clear()


def _send(client: socket.socket, messages: Iterable[Message]) -> None:
    client.sendall(b"".join(message.packed() for message in messages))


def _start_thread(run: Callable[[], None]) -> None:
    """Under gevent a thread is a greenlet, which could not answer a driver that blocks in C."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        threading.Thread(target=run, name="nemcon-shared-session", daemon=True).start()
        return

    def run_with_hub() -> None:
        try:
            run()
        finally:
            importlib.import_module("gevent").get_hub().destroy(destroy_loop=True)

    monkey.get_original("_thread", "start_new_thread")(run_with_hub, ())
