"""Tickets for urllib3 and requests. The patch lies below redirects and retries, since a ticket serves one try."""

import functools
from typing import Any

from urllib3 import HTTPConnectionPool
from urllib3._collections import HTTPHeaderDict

from .._core.patch import require_members
from .._errors import FAILURE_HEADER
from .addresses import url_of
from .answer import Answer
from .services import call_to


def intercept() -> None:
    pools: Any = HTTPConnectionPool
    require_members("urllib3", "2.8", {"HTTPConnectionPool._make_request": pools})
    plain = pools._make_request

    @functools.wraps(plain)
    def make_request(pool: Any, conn: Any, method: str, url: str, *args: Any, **options: Any) -> Any:
        given = options.get("headers") or {}
        body = args[0] if args else options.get("body")
        call = call_to(method, url_of(pool.scheme, pool.host, pool.port, url), given.items(), body)
        if call is None:
            return plain(pool, conn, method, url, *args, **options)

        def send() -> Any:
            timeout = options["timeout"].clone()
            timeout.total = call.timeout(timeout.total)
            # Only urllib3's own class holds a name twice, and only a dictionary holds bytes.
            headers = (HTTPHeaderDict if isinstance(given, HTTPHeaderDict) else dict)(call.headers(given.items()))
            return plain(pool, conn, method, url, *args, **{**options, "headers": headers, "timeout": timeout})

        return call.run(send, lambda response: Answer(response.status, response.headers.get(FAILURE_HEADER, "")))

    pools._make_request = make_request
