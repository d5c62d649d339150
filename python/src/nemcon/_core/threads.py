"""Threads, executors and greenlets start with an empty context, in which a request's writes would commit alone."""

import functools
import importlib
import threading
from concurrent.futures import ThreadPoolExecutor
from contextvars import Context
from types import MethodType
from typing import Any

from .context import bind, current_request, place, within
from .patch import replacing


@functools.cache
def follow_threads() -> None:
    _patch_threads()
    _follow_greenlets()


def _follow_greenlets() -> None:
    # A handler may be the first to import gevent. The import alone patches nothing.
    try:
        gevent = importlib.import_module("gevent")
    except ImportError:
        return

    def pass_on(greenlet: Any) -> None:
        if place.get() is not None:
            context = (greenlet.gr_context or Context()).copy()
            context.run(place.set, place.get())
            greenlet.gr_context = context

    gevent.Greenlet.add_spawn_callback(pass_on)


def _patch_threads() -> None:
    start: Any = threading.Thread.start
    submit: Any = ThreadPoolExecutor.submit

    @replacing(threading.Thread, "start")
    def start_bound(thread: Any) -> None:
        if place.get() is not None:
            run = bind(thread.run)

            def run_once(_: object) -> None:
                try:
                    run()
                finally:
                    # The cycle would keep the thread and its scope alive until the next collection.
                    vars(thread).pop("run", None)

            # Sentry takes `run` for a method, and calls its function with the thread.
            thread.run = MethodType(run_once, thread)
        start(thread)

    @replacing(ThreadPoolExecutor, "submit")
    def submit_bound(executor: ThreadPoolExecutor, job: Any, /, *args: Any, **kwargs: Any) -> Any:
        # Jobs for another interpreter are pickled.
        if place.get() is None or type(executor).__name__ == "InterpreterPoolExecutor":
            return submit(executor, job, *args, **kwargs)
        job = bind(job)
        # A worker that starts now goes on to serve other requests.
        with within(None):
            future: Any = submit(executor, job, *args, **kwargs)
        if current_request() is not None:
            add = future.add_done_callback
            future.add_done_callback = lambda callback: add(bind(callback))
        return future
