"""Refuses grpclib's calls to a named service, unless they have a ticket from `invite`."""

from typing import Any

from grpclib.client import Stream

from .._core.patch import replacing, require_members
from .addresses import url_of
from .marks import CONTEXT_HEADER, mark_of, note_answer
from .services import call_to, is_in_transaction

MEMBERS = ("Stream._channel._host", "Stream._channel._port", "Stream._method_name", "Stream._metadata")


def intercept() -> None:
    streams: Any = Stream
    require_members("grpclib", "0.4", {"Stream._raise_for_grpc_status": streams})
    plain, plain_raise = streams.send_request, streams._raise_for_grpc_status

    @replacing(streams, "send_request")
    async def send_request(stream: Any, **options: Any) -> None:
        if is_in_transaction():
            require_members("grpclib", "0.4", dict.fromkeys(MEMBERS, stream))
            # A channel to a Unix socket has no host.
            url = url_of("grpc", stream._channel._host or "", stream._channel._port, stream._method_name)
            if call := call_to("", url, stream._metadata.items()):
                await call.refuse_async("it was sent by grpclib. Use grpcio.")
            if mark := mark_of("", url, stream._metadata.items()):
                stream._metadata[CONTEXT_HEADER] = mark
        await plain(stream, **options)

    @replacing(streams, "_raise_for_grpc_status")
    def raise_for_status(stream: Any, status: Any, message: str | None, *rest: Any) -> None:
        note_answer(stream._metadata.get(CONTEXT_HEADER), message)
        plain_raise(stream, status, message, *rest)
