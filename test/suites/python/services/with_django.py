"""Django as a service that joins by SQL alone, without the package: see test/support/programs.ts."""

import sys
from contextlib import contextmanager, suppress
from types import SimpleNamespace
from urllib.parse import urlparse

import django
from django.conf import settings
from django.db import connection, models, transaction


@contextmanager
def joined(ticket):
    with transaction.atomic(durable=True), connection.cursor() as cursor:
        cursor.execute("SELECT nemcon.join(%s)", [ticket])
        (last,) = cursor.fetchone()
        yield
        cursor.execute(last)


url = urlparse(sys.argv[1])
database = {
    "NAME": url.path[1:],
    "USER": url.username,
    "PASSWORD": url.password,
    "HOST": url.hostname,
    "PORT": url.port,
}
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", **database}})
django.setup()


class Sale(models.Model):
    id = models.TextField(primary_key=True)

    class Meta:
        app_label, db_table = "stock", "sale"


def handle(request, id, fault):
    with joined(request.headers.get("Nemcon-Ticket")):
        Sale.objects.create(id=id)
        if fault == "throw":
            raise Exception("sold out")
        if fault == "swallow":
            with suppress(Exception):
                connection.cursor().execute("SELECT 1 / 0")


def write_late(execute, sql, *rest):
    result = execute(sql, *rest)
    if fault == "late" and "PREPARE" in sql:
        Sale.objects.create(id="late")
    return result


for line in sys.stdin:
    _, ticket, id, fault = line.rstrip("\n").split("\t")
    try:
        with connection.execute_wrapper(write_late):
            handle(SimpleNamespace(headers={"Nemcon-Ticket": ticket or None}), id, fault)
        print("ok", flush=True)
    except Exception as error:
        print(repr(error), flush=True)
