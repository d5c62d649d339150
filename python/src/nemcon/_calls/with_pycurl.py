"""
Refuses pycurl's requests to a named service, unless they have a ticket from `invite`. Its classes are written in C and
can't be patched, so subclasses take their place.
"""

import sys
from types import ModuleType
from typing import Any

import pycurl

from .services import call_to, is_in_transaction, text_of

BODY_NAMES = ("POST", "POSTFIELDS", "COPYPOSTFIELDS", "HTTPPOST", "MIMEPOST", "UPLOAD", "PUT")
BODY_OPTIONS = {getattr(pycurl, name) for name in BODY_NAMES if hasattr(pycurl, name)}


class Curl(pycurl.Curl):  # type: ignore[misc]
    # libcurl does not tell which options a handle has. In pycurl, a default in the class would hide a handle's value.
    _nemcon_url: str
    _nemcon_headers: tuple[str, ...]
    _nemcon_method: str
    _nemcon_has_body: bool

    def setopt(self, option: int, value: Any, *args: Any, **options: Any) -> None:
        super().setopt(option, value, *args, **options)
        self._note(option, value)

    def setopt_string(self, option: int, value: Any) -> None:
        super().setopt_string(option, value)
        self._note(option, value)

    def unsetopt(self, option: int) -> None:
        super().unsetopt(option)
        self._note(option, None)

    def reset(self) -> None:
        super().reset()
        self._note(pycurl.URL, None)
        self._note(pycurl.HTTPHEADER, None)
        self._note(pycurl.CUSTOMREQUEST, None)
        self._note(pycurl.HTTPGET, True)

    def perform(self) -> None:
        _check_request(self)
        super().perform()

    def perform_rb(self) -> Any:
        _check_request(self)
        return super().perform_rb()

    def perform_rs(self) -> Any:
        _check_request(self)
        return super().perform_rs()

    def _note(self, option: int, value: Any) -> None:
        if option == pycurl.URL:
            self._nemcon_url = text_of(value) if isinstance(value, str | bytes) else ""
        elif option == pycurl.HTTPHEADER:
            self._nemcon_headers = tuple(map(text_of, value or ()))
        elif option == pycurl.CUSTOMREQUEST:
            self._nemcon_method = text_of(value or "")
        elif option in BODY_OPTIONS and value not in (None, 0):
            self._nemcon_has_body = True
        elif option in (pycurl.HTTPGET, pycurl.NOBODY) and value:
            self._nemcon_has_body = False


class CurlMulti(pycurl.CurlMulti):  # type: ignore[misc]
    def add_handle(self, curl: Any) -> None:
        if isinstance(curl, Curl):
            _check_request(curl)
        super().add_handle(curl)


def intercept() -> None:
    # Modules may have imported the classes by name already.
    namespaces = [_namespace_of(each) for each in list(sys.modules.values()) if issubclass(type(each), ModuleType)]
    for checked in (Curl, CurlMulti):
        for namespace in namespaces:
            if namespace.get(checked.__name__) is checked.__base__:
                namespace[checked.__name__] = checked


def _namespace_of(module: ModuleType) -> Any:
    """`vars` would load a module that is imported lazily."""
    return object.__getattribute__(module, "__dict__")


def _check_request(curl: Curl) -> None:
    if not is_in_transaction():
        return
    url = getattr(curl, "_nemcon_url", "")
    lines = getattr(curl, "_nemcon_headers", ())
    headers = [(name, value.strip()) for name, _, value in (line.partition(":") for line in lines)]
    method = getattr(curl, "_nemcon_method", "") or ("POST" if getattr(curl, "_nemcon_has_body", False) else "GET")
    if call := call_to(method, url if "://" in url else f"http://{url}", headers):
        call.refuse("it was sent by pycurl. Use requests, httpx or urllib, or pass a ticket with invite.")
