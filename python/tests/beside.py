"""A program for test_beside.py. It sets up the tools that its arguments name, in that order, and serves requests."""

import sys


def with_sentry() -> None:
    import sentry_sdk
    from stacks import Alchemy, Django, Stack, sell

    from nemcon.django import Middleware

    for tool in sys.argv[1:]:
        if tool == "sentry":
            sentry_sdk.init(dsn="", spotlight=False, traces_sample_rate=1.0)
        else:
            Middleware(None)

    def check(stack: Stack) -> None:
        stack.keeps_meaning(lambda: stack.start(lambda: stack.auto(sell("a")))(), ["a"])

    for stack in [*map(Alchemy, ["psycopg", "psycopg2", "asyncpg"]), Django("wsgi"), Django("asgi")]:
        check(stack)


def with_gevent() -> None:
    import gevent.monkey

    gevent.monkey.patch_all()

    import gevent.pool
    from stacks import Alchemy, Django, Stack, sell, sold
    from test_load import busy, metric

    def check(stack: Stack) -> None:
        def handler() -> None:
            gevent.spawn(stack.auto, sell("a")).get()
            gevent.spawn_later(0.001, stack.auto, sell("b")).get()
            gevent.pool.Pool(2).map(stack.auto, map(sell, "cde"))
            stack.start(lambda: stack.auto(sell("f")))()

        stack.keeps_meaning(handler, [*"abcdef"])

    check(Alchemy("psycopg2"))
    check(Django("wsgi"))
    sharing = Alchemy("psycopg2")
    sharing.shared = ("stock",)
    assert (sharing.order(lambda: sharing.auto(sell("a")))[0], sold()) == (200, ["a"])
    small = Alchemy("psycopg2", pool_size=2, max_overflow=0)
    with busy(small, 3):
        assert (metric(small, "waiting"), small.call(lambda: small.auto("SELECT 1"))) == (2, (200, "[1]"))


if sys.argv[1] == "gevent":
    with_gevent()
else:
    with_sentry()
