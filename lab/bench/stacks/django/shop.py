"""The application in Django. ../stack.ts says what it serves."""

import os
from urllib.parse import urlsplit

import requests
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import models, transaction
from django.http import HttpRequest, HttpResponse
from django.urls import path

WAY, STOCK, DATABASE = os.environ["WAY"], os.environ["STOCK"], urlsplit(os.environ["DATABASE"])

settings.configure(
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["127.0.0.1"],
    MIDDLEWARE=[] if WAY == "plain" else ["nemcon.django.Middleware"],
    NEMCON={"services": {STOCK: "stock"}} if "NEMCON_SERVICES" in os.environ else {},
    LOGGING={"version": 1, "handlers": {"log": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["log"]}},
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.postgresql",
            "HOST": DATABASE.hostname,
            "PORT": DATABASE.port,
            "USER": DATABASE.username,
            "NAME": DATABASE.path[1:],
            "CONN_MAX_AGE": None,
        }
    },
)
application = get_wsgi_application()

calls = requests.Session()
calls.trust_env = False
calls.mount("http://", requests.adapters.HTTPAdapter(pool_maxsize=32))


class Account(models.Model):
    id = models.IntegerField(primary_key=True)
    balance = models.BigIntegerField()

    class Meta:
        app_label, db_table = "shop", "account"


class Entry(models.Model):
    pk = models.CompositePrimaryKey("transfer", "account")
    transfer = models.IntegerField()
    account = models.IntegerField()
    cents = models.IntegerField()

    class Meta:
        app_label, db_table = "shop", "entry"


@transaction.atomic
def book(request: HttpRequest, cents: int) -> None:
    for account in map(int, request.GET["accounts"].split(",")):
        Account.objects.get(id=account)
        Account.objects.filter(id=account).update(balance=models.F("balance") + cents)
        Entry.objects.create(transfer=int(request.GET["number"]), account=account, cents=cents)


def order(request: HttpRequest) -> None:
    book(request, -1)
    query = {"number": request.GET["number"], "accounts": request.GET["stock"]}
    calls.post(f"{STOCK}/stock", params=query, timeout=30).raise_for_status()
    if "fails" in request.GET:
        raise RuntimeError("This order is meant to fail.")


def orders(request: HttpRequest) -> HttpResponse:
    if WAY == "code":
        from nemcon.django import service

        key = {"key": request.GET["key"]} if "key" in request.GET else {}
        service.transact(lambda _: order(request), attempts=100, **key)
    else:
        order(request)
    return HttpResponse(status=204)


def stock(request: HttpRequest) -> HttpResponse:
    book(request, 1)
    return HttpResponse(status=204)


urlpatterns = [path("orders", orders), path("stock", stock)]
