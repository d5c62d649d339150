"""Django under WSGI."""

from typing import ClassVar
from urllib.parse import urlsplit

import django
import nemcon.django
import steps
from django import db, http, urls
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from drawn import respond, serve_wsgi

address = urlsplit(steps.DATABASE_URL)
database = {
    "ENGINE": f"django.db.backends.{'mysql' if address.scheme == 'mysql' else 'postgresql'}",
    "NAME": address.path[1:],
    "USER": address.username,
    "HOST": address.hostname,
    "PORT": address.port,
}
settings.configure(
    DATABASES={"default": database, "second": {**database}},
    MIDDLEWARE=["nemcon.django.Middleware"],
    NEMCON={"participant": steps.PARTICIPANT},
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
    ALLOWED_HOSTS=["*"],
    DATA_UPLOAD_MAX_MEMORY_SIZE=None,
)
django.setup()


class Item(db.models.Model):
    name = db.models.CharField(primary_key=True, max_length=50)

    class Meta:
        app_label, db_table = "shop", "item"


def execute(sql):
    with db.connection.cursor() as cursor:
        cursor.execute(sql)


@db.transaction.atomic
def create(name):
    Item.objects.create(name=name)


class Stack(steps.Stack):
    service = nemcon.django.service
    execute = staticmethod(execute)
    CONNECTIONS: ClassVar = {
        "a model": create,
        "SQL": lambda name: execute(f"INSERT INTO item VALUES ('{name}')"),
        "a second pool": lambda name: Item.objects.using("second").create(name=name),
    }

    def response(self, status):
        return http.HttpResponse(status=status)


def view(request, path):
    text, status = respond(Stack(), path, request.body)
    return http.HttpResponse(text, status=status)


urlpatterns = [urls.re_path("^(.*)$", view)]
serve_wsgi(get_wsgi_application())
