"""Refuses the requests of curl_cffi's sessions to a named service, unless they have a ticket from `invite`."""

from typing import Any
from urllib.parse import urljoin

from curl_cffi.requests import AsyncSession, Headers, Session

from .._core.patch import replacing
from .call import Call
from .services import call_to, is_in_transaction

WHY = "it was sent by curl_cffi. Use requests or httpx, or pass a ticket with invite."


def intercept() -> None:
    sessions: Any = Session
    async_sessions: Any = AsyncSession
    plain, plain_async = sessions.request, async_sessions.request

    @replacing(sessions, "request")
    def request(session: Any, method: str, url: str, *args: Any, **options: Any) -> Any:
        if call := _call_of(session, method, url, options):
            call.refuse(WHY)
        return plain(session, method, url, *args, **options)

    @replacing(async_sessions, "request")
    async def request_async(session: Any, method: str, url: str, *args: Any, **options: Any) -> Any:
        if call := _call_of(session, method, url, options):
            await call.refuse_async(WHY)
        return await plain_async(session, method, url, *args, **options)


def _call_of(session: Any, method: str, url: str, options: dict[str, Any]) -> Call | None:
    if not is_in_transaction():
        return None
    headers = Headers(session.headers)
    headers.update(options.get("headers"))
    whole = urljoin(session.base_url or "", url)
    return call_to(method.upper(), whole if "://" in whole else f"http://{whole}", headers.items())
