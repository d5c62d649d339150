"""Models, ATOMIC_REQUESTS, on_commit, async views and further aliases."""

import asyncio
import threading
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request

import pytest
from django import db, http, urls
from django.core.asgi import get_asgi_application
from django.core.signals import request_finished
from django.core.wsgi import get_wsgi_application
from django.db import models, transaction
from django.test import RequestFactory, override_settings
from stacks import Django, Regret, alias, serve_asgi, serve_wsgi, sold, urlopen, urlpatterns

import nemcon
import nemcon.django


class Sale(models.Model):  # type: ignore[misc]
    id = models.TextField(primary_key=True)

    class Meta:
        app_label, db_table = "stock", "sale"


@pytest.mark.parametrize("atomic_requests", [False, True])
def test_models(site: Django, atomic_requests: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    def handler() -> Any:
        Sale.objects.bulk_create([Sale(id="a"), Sale(id="b")])
        with pytest.raises(db.IntegrityError), transaction.atomic(durable=not atomic_requests):
            Sale.objects.create(id="undone")
            Sale.objects.create(id="a")
        for sale in Sale.objects.iterator(chunk_size=1):
            Sale.objects.update_or_create(id=sale.id * 2)
        return [db.connection.in_atomic_block, db.connection.ops.compose_sql("%s", [Sale.objects.count()])]

    def missing() -> None:
        Sale.objects.create(id="a")
        raise http.Http404

    monkeypatch.setitem(alias, "ATOMIC_REQUESTS", atomic_requests)
    site.keeps_meaning(handler, ["a", "aa", "b", "bb"])
    site.keeps_meaning(missing, [] if atomic_requests else ["a"], 404)


def test_on_commit_waits_for_the_caller(site: Django) -> None:
    ran = threading.Event()
    seen: list[object] = []

    def handler() -> None:
        with transaction.atomic():
            Sale.objects.create(id="a")
            transaction.on_commit(lambda: seen.append(Sale.objects.count()))
            with suppress(Regret), transaction.atomic():
                transaction.on_commit(lambda: seen.append("rolled back"))
                raise Regret
        transaction.on_commit(ran.set)

    site.order(handler, commits=False)
    site.order(handler)
    site.wait(ran)
    assert (seen, sold()) == ([1], ["a"])


def test_on_commit_does_not_follow_another_threads_rollback(site: Django) -> None:
    ran = threading.Event()

    def handler() -> None:
        with suppress(Regret), transaction.atomic():
            site.start(lambda: transaction.on_commit(ran.set))()
            raise Regret

    assert site.order(handler)[0] == 200
    site.wait(ran)


def test_async_views_and_streams(site: Django) -> None:
    async def chunks() -> AsyncIterator[str]:
        yield (await Sale.objects.acreate(id="b")).id

    async def view(_: Any) -> Any:
        await Sale.objects.acreate(id="a")
        return http.StreamingHttpResponse(chunks())

    urlpatterns.append(urls.path("async", view))
    site.configure(strict=True)
    site.keeps_meaning("/async", ["a", "b"])


def test_a_pool_of_one_serves_threads_and_is_named_when_exhausted(
    site: Django, monkeypatch: pytest.MonkeyPatch
) -> None:
    def handler() -> None:
        Sale.objects.create(id="a")
        db.connection.close()
        site.start(lambda: Sale.objects.create(id="b"))()

    monkeypatch.setitem(alias, "OPTIONS", {"pool": {"min_size": 1, "max_size": 1}})
    try:
        site.keeps_meaning(handler, ["a", "b"])
        with db.connection.pool.connection():
            db.connection.pool.timeout = 0.01
            assert site.order(handler)[1].startswith("OVERLOADED The pool")
    finally:
        db.connection.close_pool()


def test_another_alias_may_only_read(site: Django) -> None:
    site.keeps_meaning(lambda: [Sale.objects.using("other").count()], [])
    site.aborts(lambda: Sale.objects.using("other").create(id="a").id, "another engine or alias")


def test_receivers_of_request_finished_join(site: Django) -> None:
    ran = threading.Semaphore(0)

    def receiver(**_: Any) -> None:
        Sale.objects.create(id=str(Sale.objects.count()))
        ran.release()

    def handler() -> None:
        request_finished.connect(receiver)

    try:
        assert (site.order(handler, commits=False, then=ran.acquire)[0], sold()) == (200, [])
        assert (site.order(handler, then=ran.acquire)[0], sold()) == (200, ["0"])
    finally:
        request_finished.disconnect(receiver)


def test_request_finished_does_not_write_for_a_caller_that_has_gone() -> None:
    def receiver(**_: Any) -> None:
        Sale.objects.get_or_create(id="a")

    async def call(ticket: str) -> None:
        messages: asyncio.Queue[object] = asyncio.Queue()
        messages.put_nowait({"type": "http.request"})

        async def view(_: Any) -> None:
            request_finished.connect(receiver)
            messages.put_nowait({"type": "http.disconnect"})
            await asyncio.Event().wait()

        urlpatterns.append(urls.path("gone", view))
        request = {"type": "http", "method": "POST", "path": "/gone", "headers": [(b"nemcon-ticket", ticket.encode())]}
        await get_asgi_application()(request, messages.get, messages.put)

    try:
        with pytest.raises(nemcon.TransactionAborted):
            nemcon.transact(lambda tx: tx.on("stock").invite(lambda ticket: asyncio.run(call(ticket))))
    finally:
        request_finished.disconnect(receiver)
    assert sold() == []


def test_a_queryset_that_join_returns_has_seen_its_writes() -> None:
    def work() -> Any:
        Sale.objects.create(id="a")
        return Sale.objects.values_list("id", flat=True)

    ids = nemcon.transact(lambda tx: tx.on("stock").invite(lambda ticket: list(nemcon.django.join(ticket, work))))
    db.connection.close()
    assert (ids, sold()) == (["a"], ["a"])


class Line(models.Model):  # type: ignore[misc]
    place = models.IntegerField(primary_key=True)
    sale = models.TextField(null=True)

    class Meta:
        app_label, db_table = "stock", "sale_line"


@pytest.mark.parametrize("application", [get_wsgi_application, get_asgi_application])
def test_a_probe_is_answered_before_other_middleware_refuses_it(application: Any) -> None:
    usual = ["django.middleware.security.SecurityMiddleware", "django.middleware.csrf.CsrfViewMiddleware"]
    with override_settings(MIDDLEWARE=["nemcon.django.Middleware", *usual], SECURE_SSL_REDIRECT=True):
        url = (serve_wsgi if application is get_wsgi_application else serve_asgi)(application())
    with pytest.raises(HTTPError) as refusal:
        urlopen(Request(f"{url}/no-such-route", method="HEAD", headers={"Nemcon-Ticket": "probe"}))
    assert refusal.value.headers["Nemcon-Failure"].startswith("TICKET_REFUSED")


def test_a_view_does_not_get_its_clients_nemcon_accept(site: Django) -> None:
    request = RequestFactory().post("/", headers={"Nemcon-Accept": "409"})
    assert "Nemcon-Accept" in request.headers
    response = nemcon.django.Middleware(lambda given: http.JsonResponse(dict(given.headers)))(request)
    assert b"Nemcon-Accept" not in response.content
