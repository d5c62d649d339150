"""Reads the origin of a request under WSGI and ASGI, and names its transaction in the response."""

import functools
from importlib import import_module
from typing import Any
from urllib.parse import quote

from .._core.exchange import TRANSACTION_HEADER, Exchange
from .._core.patch import replacing
from .keyed_middleware import asgi_header, wsgi_path

# The entry of an ASGI scope with the request's Exchange.
EXCHANGE = "nemcon.exchange"


def wsgi_exchange(environ: dict[str, Any]) -> Exchange:
    return Exchange(f"{environ.get('REQUEST_METHOD', 'GET')} {wsgi_path(environ)}", environ.get("HTTP_TRACEPARENT"))


def naming_wsgi(exchange: Exchange, start_response: Any) -> Any:
    def start(status: str, headers: Any, *exc_info: Any) -> Any:
        if transaction := exchange.named_transaction():
            headers = _replacing(headers, TRANSACTION_HEADER, transaction)
        return start_response(status, headers, *exc_info)

    return start


def asgi_exchange(request: Any) -> Exchange:
    path = quote(request.get("path", ""), errors="replace")
    request[EXCHANGE] = exchange = Exchange(
        f"{request.get('method', 'GET')} {path}", asgi_header(request, b"traceparent")
    )
    return exchange


def naming_asgi(request: Any, send: Any) -> Any:
    async def named(message: Any) -> None:
        exchange = request.get(EXCHANGE)
        if exchange and message["type"] == "http.response.start" and (transaction := exchange.named_transaction()):
            headers = _replacing(message.get("headers", []), TRANSACTION_HEADER.lower().encode(), transaction.encode())
            message = {**message, "headers": headers}
        await send(message)

    return named


@functools.cache
def name_in_starlettes_error_page() -> None:
    """Starlette sends that page from outside all middleware of the application."""
    middleware = import_module("starlette.middleware.errors").ServerErrorMiddleware
    call = middleware.__call__

    @replacing(middleware, "__call__")
    async def call_naming(self: Any, scope: Any, receive: Any, send: Any) -> None:
        await call(self, scope, receive, naming_asgi(scope, send))


def _replacing[Text: (str, bytes)](headers: Any, name: Text, value: Text) -> list[tuple[Text, Text]]:
    return [*(each for each in headers if each[0].lower() != name.lower()), (name, value)]
