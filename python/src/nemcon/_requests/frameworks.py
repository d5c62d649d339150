"""The package imports no framework. An application has imported its own before it asks for the middleware."""

import sys
from importlib import import_module

from .before_middleware import guard_asgi, guard_flask
from .naming import name_in_starlettes_error_page
from .rendered_exceptions import watch_flask, watch_starlette


def patch_loaded_frameworks() -> None:
    if "flask" in sys.modules:
        watch_flask()
        guard_flask()
    # With lazy imports, only the top module of a framework is sure to be loaded.
    if "starlette" in sys.modules:
        watch_starlette()
        name_in_starlettes_error_page()
        guard_asgi(import_module("starlette.applications").Starlette)
        guard_asgi(import_module("starlette.routing").Router)
