"""Refuses aiohttp's requests to a named service, unless they have a ticket from `invite`."""

from typing import Any

from aiohttp import BaseConnector, ClientResponse

from .._core.patch import replacing
from .._errors import FAILURE_HEADER
from .marks import CONTEXT_HEADER, mark_of, note_answer
from .services import call_to


def intercept() -> None:
    connectors: Any = BaseConnector
    plain = connectors.connect

    @replacing(connectors, "connect")
    async def connect(connector: Any, req: Any, *args: Any, **kwargs: Any) -> Any:
        if call := call_to(req.method, str(req.url), req.headers.items()):
            await call.refuse_async("it was sent by aiohttp. Use httpx.")
        if mark := mark_of(req.method, str(req.url), req.headers.items()):
            req.headers[CONTEXT_HEADER] = mark
        return await plain(connector, req, *args, **kwargs)

    responses: Any = ClientResponse
    plain_start = responses.start

    @replacing(responses, "start")
    async def start(response: Any, *args: Any, **kwargs: Any) -> Any:
        started = await plain_start(response, *args, **kwargs)
        note_answer(response.request_info.headers.get(CONTEXT_HEADER), response.headers.get(FAILURE_HEADER))
        return started
