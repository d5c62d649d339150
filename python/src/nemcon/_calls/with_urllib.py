"""Tickets for urllib. Any other request by http.client is refused, since nothing tells when such a call has failed."""

import copy
from http.client import HTTPS_PORT, HTTPConnection
from typing import Any
from urllib.request import AbstractHTTPHandler

from .._core.client import _opener
from .._core.context import place, without_context
from .._core.patch import replacing
from .._errors import FAILURE_HEADER
from .addresses import url_of
from .call import http_answer
from .marks import CONTEXT_HEADER, mark_of, note_answer
from .services import call_to


def intercept() -> None:
    _carry_tickets(AbstractHTTPHandler)
    _watch_connections(HTTPConnection)


def _carry_tickets(handlers: Any) -> None:
    plain = handlers.do_open

    @replacing(handlers, "do_open")
    def do_open(handler: Any, http_class: Any, req: Any, **options: Any) -> Any:
        if getattr(handler, "parent", None) is _opener and not req.has_header("Nemcon-call"):
            # This is the probe of `fetch`.
            with without_context():
                return plain(handler, http_class, req, **options)
        call = call_to(req.get_method(), req.full_url, req.header_items())
        if call is None:
            return plain(handler, http_class, req, **options)

        def send(is_probe: bool) -> Any:
            # A redirect copies the headers of the application's request, so that one must not get the ticket.
            own = copy.copy(req)
            own.headers = dict(call.headers({**req.headers, **req.unredirected_hdrs}.items()))
            own.unredirected_hdrs = {}
            own.timeout = call.timeout(req.timeout)
            if is_probe:
                own.data, own.get_method = None, lambda: "HEAD"
            with without_context():
                return plain(handler, http_class, own, **options)

        return call.run(lambda: send(False), lambda: send(True), lambda got: http_answer(got.status, got.headers))


def _watch_connections(connections: Any) -> None:
    """urllib3 and requests pass here too."""
    plain, plain_response = connections.endheaders, connections.getresponse

    @replacing(connections, "endheaders")
    def endheaders(connection: Any, *args: Any, **kwargs: Any) -> None:
        connection._nemcon_mark = _check_request(connection) if place.get() and connection._buffer else None
        plain(connection, *args, **kwargs)

    @replacing(connections, "getresponse")
    def getresponse(connection: Any) -> Any:
        response = plain_response(connection)
        note_answer(getattr(connection, "_nemcon_mark", None), response.getheader(FAILURE_HEADER))
        return response


def _check_request(connection: Any) -> str | None:
    """Returns the mark that it has given the request."""
    first, *lines = (line.decode("latin-1") for line in connection._buffer)
    method, path, *_ = first.split(" ")
    scheme = "https" if connection.default_port == HTTPS_PORT else "http"
    url = url_of(scheme, connection._tunnel_host or connection.host, connection._tunnel_port or connection.port, path)
    headers = [line.partition(": ")[::2] for line in lines]
    try:
        if call := call_to(method, url, headers):
            call.refuse("it was sent by http.client. Use requests, httpx or urllib, or pass a ticket with invite.")
    except BaseException:
        # The connection's next request would send these headers first.
        connection._buffer.clear()
        connection.close()
        raise
    if mark := mark_of(method, url, headers):
        kept = [line for line in connection._buffer if not line.lower().startswith(f"{CONTEXT_HEADER}:".encode())]
        connection._buffer[:] = [*kept, f"{CONTEXT_HEADER}: {mark}".encode()]
    return mark
