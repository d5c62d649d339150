"""Refuses grpclib's calls to a named service, unless they have a ticket from `invite`."""

import functools
from typing import Any

from grpclib.client import Stream

from .._core.patch import require_members
from .addresses import url_of
from .services import call_to, is_in_transaction

MEMBERS = ("Stream._channel._host", "Stream._channel._port", "Stream._method_name", "Stream._metadata")


def intercept() -> None:
    streams: Any = Stream
    plain = streams.send_request

    @functools.wraps(plain)
    async def send_request(stream: Any, **options: Any) -> None:
        if is_in_transaction():
            require_members("grpclib", "0.4", dict.fromkeys(MEMBERS, stream))
            # A channel to a Unix socket has no host.
            url = url_of("grpc", stream._channel._host or "", stream._channel._port, stream._method_name)
            if call := call_to("", url, stream._metadata.items()):
                await call.refuse_async("it was sent by grpclib. Use grpcio.")
        await plain(stream, **options)

    streams.send_request = send_request
