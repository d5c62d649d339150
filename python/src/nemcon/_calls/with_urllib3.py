"""Tickets for urllib3 and requests. The patch lies below redirects and retries, since a ticket serves one try."""

from typing import Any

from urllib3 import HTTPConnectionPool
from urllib3._collections import HTTPHeaderDict

from .._core.context import without_context
from .._core.patch import replacing, require_members
from .addresses import url_of
from .call import http_answer
from .services import call_to


def intercept() -> None:
    pools: Any = HTTPConnectionPool
    require_members("urllib3", "2.8", {"HTTPConnectionPool._make_request": pools})
    plain = pools._make_request

    @replacing(pools, "_make_request")
    def make_request(pool: Any, conn: Any, method: str, url: str, *args: Any, **options: Any) -> Any:
        given = options.get("headers") or {}
        call = call_to(method, url_of(pool.scheme, pool.host, pool.port, url), given.items())
        if call is None:
            return plain(pool, conn, method, url, *args, **options)

        def send(method: str, *args: Any, **changes: Any) -> Any:
            timeout = options["timeout"].clone()
            timeout.total = call.timeout(timeout.total)
            # Only urllib3's own class holds a name twice, and only a dictionary holds bytes.
            headers = (HTTPHeaderDict if isinstance(given, HTTPHeaderDict) else dict)(call.headers(given.items()))
            with without_context():
                return plain(
                    pool, conn, method, url, *args, **{**options, **changes, "headers": headers, "timeout": timeout}
                )

        probes: list[Any] = []

        def probe() -> Any:
            # The call goes on to use this connection, so the probe's response must not return it to the pool.
            probes.append(send("HEAD", body=None, chunked=False, response_conn=None, preload_content=True))
            return probes[0]

        response = call.run(lambda: send(method, *args), probe, lambda got: http_answer(got.status, got.headers))
        if response in probes:
            # It stands for the call's response, and nobody reads it to its end again.
            response._connection = options.get("response_conn")
            response.release_conn()
        return response
