"""One call by each HTTP client that the package knows. Each returns the status."""

import asyncio
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request

import aiohttp
import curl_cffi
import httpx
import httpx2
import pycurl
import requests
from stacks import urlopen
from tornado.curl_httpclient import CurlAsyncHTTPClient
from tornado.httpclient import HTTPClient


def by_requests(url: str, headers: Any = None, body: Any = None, retries: Any = 0, method: str = "POST") -> int:
    with requests.Session() as session:
        session.trust_env = False
        session.mount("http://", requests.adapters.HTTPAdapter(max_retries=retries))
        return session.request(method, url, headers=headers, data=body).status_code


# Loading the certificates would take longer than the call.
HTTPX: dict[str, Any] = {"trust_env": False, "verify": False, "follow_redirects": True, "timeout": None}


def by_httpx(url: str, headers: Any = None, body: Any = b"body") -> int:
    with httpx.Client(**HTTPX) as client:
        return client.request("POST", url, headers=headers, content=body).status_code


async def get_async(url: str, headers: Any = None) -> int:
    async with httpx.AsyncClient(**HTTPX) as client:
        return (await client.post(url, headers=headers, content=b"body")).status_code


def by_httpx2(url: str, headers: Any = None) -> int:
    with httpx2.Client(**HTTPX) as client:
        return client.post(url, headers=headers, content=b"body").status_code


def by_async_httpx(url: str, headers: Any = None) -> int:
    return asyncio.run(get_async(url, headers))


def by_urllib(url: str, headers: Any = None, body: Any = b"body") -> int:
    try:
        with urlopen(Request(url, body, headers or {})) as response:
            return int(response.status)
    except HTTPError as error:
        return error.code


def by_http_client(url: str, headers: Any = None) -> int:
    _, _, host, path = url.split("/", 3)
    with closing(HTTPConnection(host)) as connection:
        connection.request("GET", f"/{path}", headers=headers or {})
        return connection.getresponse().status


def by_aiohttp(url: str, headers: Any = None) -> int:
    async def get() -> int:
        async with aiohttp.request("GET", url, headers=headers) as response:
            return response.status

    return asyncio.run(get())


def by_tornado(url: str, headers: Any = None) -> int:
    with closing(HTTPClient()) as client:
        return client.fetch(url, headers=headers).code


def by_tornado_with_curl(url: str, headers: Any = None) -> int:
    with closing(HTTPClient(CurlAsyncHTTPClient)) as client:
        return client.fetch(url, headers=headers, prepare_curl_callback=lambda curl: curl.setopt(pycurl.PROXY, "")).code


def by_pycurl(url: str, headers: Any = None, perform: Callable[[Any], object] = lambda curl: curl.perform()) -> int:
    with closing(pycurl.Curl()) as curl:
        curl.setopt(pycurl.PROXY, "")
        curl.setopt(pycurl.URL, url)
        curl.setopt(pycurl.HTTPHEADER, [f"{name}: {value}" for name, value in (headers or {}).items()])
        perform(curl)
        return int(curl.getinfo(pycurl.RESPONSE_CODE))


def by_curl_cffi(url: str, headers: Any = None) -> int:
    return curl_cffi.get(url, headers=headers, proxies={"all": ""}).status_code


def by_async_curl_cffi(url: str, headers: Any = None) -> int:
    async def get() -> int:
        base, _, path = url.rpartition("/")
        session: Any = curl_cffi.AsyncSession(base_url=f"{base}/", headers=headers, proxies={"all": ""})
        async with session:
            return int((await session.get(path)).status_code)

    return asyncio.run(get())


def by_async_pycurl(url: str, headers: Any = None) -> int:
    async def perform(curl: Any) -> None:
        async with pycurl.AsyncCurlMulti() as multi:
            await multi.perform(curl)

    return by_pycurl(url.removeprefix("http://"), headers, lambda curl: asyncio.run(perform(curl)))
