"""The addresses in the option `services`, and which of them a call's URL belongs to."""

import posixpath
import re
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

from .._errors import NemconError

LOOPBACK = {"localhost", "127.0.0.1", "0.0.0.0", "::1"}
ANY_PORT = 0
DEFAULT_PORTS = {"http": 80, "https": 443, "grpc": 443}


class Address(NamedTuple):
    scheme: str
    host: str
    port: int
    # It begins and ends with a slash, so that a prefix matches only whole segments.
    path: str

    def __str__(self) -> str:
        return url_of(self.scheme, self.host, self.port, self.path[:-1])

    def covers(self, called: Address) -> bool:
        """A gRPC target does not say whether it has TLS, so only its host and port count."""
        is_same_scheme = self.scheme == called.scheme or "grpc" in (self.scheme, called.scheme)
        return (
            is_same_scheme
            and self.host == called.host
            and self.port in (ANY_PORT, called.port)
            and called.path.startswith(self.path)
        )

    def resembles(self, called: Address) -> bool:
        """Whether the call may reach this service, under another spelling or path."""
        is_same_host = self.host == called.host or {self.host, called.host} <= LOOPBACK
        is_same_port = self.port == called.port or {self.port, called.port} == {80, 443}
        return is_same_host and is_same_port


def url_of(scheme: str, host: str, port: int | None, path: str) -> str:
    # A request to a forward proxy has the whole URL as its path.
    if re.match(r"https?://", path):
        return path
    host = f"[{host.strip('[]')}]" if ":" in host else host
    return f"{scheme}://{host}:{port or ''}{path}"


def address_of(url: str) -> Address | None:
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        return None
    if parts.scheme not in DEFAULT_PORTS or not parts.hostname:
        return None
    # Gateways decode a path, and resolve its dots and slashes, before they choose a service.
    path = posixpath.normpath("/" + unquote(parts.path).lstrip("/")).rstrip("/") + "/"
    return Address(parts.scheme, parts.hostname, port or DEFAULT_PORTS[parts.scheme], path)


def checked_address(text: str) -> Address:
    address = address_of(text)
    if address is not None and not re.search(r"[*?#]|//[^/]*@", text):
        return address
    given = re.sub(r"(?<=//).*(?=@)|(?<=\?).*", "...", text)
    raise NemconError(
        "INVALID_REQUEST",
        'The option services takes origins such as "http://stock:3000" or "grpc://stock:50051", with an optional path, '
        f'without a query, a wildcard or credentials, and not "{given}".',
    )


def listed_address(text: str) -> Address:
    """An entry of NEMCON_SERVICES may also be HOST:PORT, or a host with any port."""
    if "://" in text:
        return checked_address(text)
    address = checked_address(f"grpc://{text}")
    return address if re.search(r":\d+(/|$)", text) else address._replace(port=ANY_PORT)
