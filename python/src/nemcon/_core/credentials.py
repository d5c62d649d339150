"""The caller's certificate and token, from the variables that the command and the Node library read too."""

import functools
import ipaddress
import os
import re
import ssl
from urllib.parse import urlsplit

from .._errors import NemconError
from .warnings import warn

TLS_VARIABLES = ("NEMCON_TLS_AUTHORITY", "NEMCON_TLS_CERTIFICATE", "NEMCON_TLS_KEY")
UNSENT_TOKEN = (
    "NEMCON_CALLER_TOKEN is not sent to {}, since others could read it on the way. "
    "Use an https address, or set NEMCON_PLAINTEXT=allowed behind a service mesh."
)


def token_headers(url: str) -> dict[str, str]:
    token = os.environ.get("NEMCON_CALLER_TOKEN", "")
    if not token:
        return {}
    # The errors of http.client would show a value that no header can have.
    if not re.fullmatch(r"[\w.~+/=-]+", token, re.ASCII):
        raise NemconError(
            "CONFIG_INVALID", "NEMCON_CALLER_TOKEN may consist only of letters, digits and the signs - . _ ~ + / =."
        )
    address = urlsplit(url)
    if address.scheme == "https" or _is_loopback(address.hostname) or os.environ.get("NEMCON_PLAINTEXT") == "allowed":
        return {"Authorization": f"Bearer {token}"}
    warn("NEMCON_TOKEN_NOT_SENT", UNSENT_TOKEN.format(address.netloc))
    return {}


def tls_context() -> ssl.SSLContext | None:
    """Follows files that are renewed. None: no variable is set, and the system's authorities count."""
    authority, certificate, key = (os.environ.get(name, "") for name in TLS_VARIABLES)
    if not (authority or certificate or key):
        return None
    if not authority or bool(certificate) != bool(key):
        raise NemconError(
            "CONFIG_INVALID",
            "Set NEMCON_TLS_AUTHORITY, and with it both NEMCON_TLS_CERTIFICATE and NEMCON_TLS_KEY, or neither.",
        )
    return _context_of(authority, certificate, key).current()


class _Context:
    def __init__(self, authority: str, certificate: str, key: str) -> None:
        self._authority, self._certificate, self._key = authority, certificate, key
        self._files = [file for file in (authority, certificate, key) if file]
        self._loaded: tuple[list[tuple[int, int]], ssl.SSLContext] | None = None

    def current(self) -> ssl.SSLContext:
        loaded = self._loaded
        try:
            versions = [(status.st_ino, status.st_mtime_ns) for status in map(os.stat, self._files)]
            if loaded is None or loaded[0] != versions:
                loaded = self._loaded = (versions, self._load())
        except OSError as error:
            # A renewal replaces the files one after the other, and the old ones do until all are there.
            if loaded is None:
                files = ", ".join(self._files)
                raise NemconError("CONFIG_INVALID", f"The TLS files {files} can't be used: {error}") from error
        return loaded[1]

    def _load(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self._authority)
        # An authority lasts ten years, and one that 0.27.0 or earlier has made fails the strict check.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if self._certificate:
            context.load_cert_chain(self._certificate, self._key)
        return context


_context_of = functools.lru_cache(maxsize=4)(_Context)


def _is_loopback(host: str | None) -> bool:
    try:
        return host == "localhost" or ipaddress.ip_address(host or "").is_loopback
    except ValueError:
        return False
