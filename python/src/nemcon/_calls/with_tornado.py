"""Refuses the requests of Tornado's clients to a named service, unless they have a ticket from `invite`."""

from contextlib import nullcontext
from typing import Any

from tornado.httpclient import AsyncHTTPClient, HTTPRequest
from tornado.simple_httpclient import SimpleAsyncHTTPClient

from .._core.context import without_context
from .._core.patch import replacing
from .services import call_to, is_in_transaction


def intercept() -> None:
    clients: Any = AsyncHTTPClient
    plain = clients.fetch

    @replacing(clients, "fetch")
    def fetch(client: Any, request: Any, raise_error: bool = True, **options: Any) -> Any:
        if not is_in_transaction():
            return plain(client, request, raise_error, **options)

        def send() -> Any:
            # The client for curl starts the queued requests of others too, which must not count as this scope's.
            with nullcontext() if isinstance(client, SimpleAsyncHTTPClient) else without_context():
                return plain(client, request, raise_error, **options)

        given = request if isinstance(request, HTTPRequest) else HTTPRequest(request, **options)
        call = call_to(given.method, given.url, dict(given.headers).items())
        return send() if call is None else call.refuse_on_loop("it was sent by Tornado. Use httpx.", send)
