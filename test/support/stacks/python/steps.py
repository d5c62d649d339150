"""A Django service with a shop: `steps.py URL PORT SERVICES`.

It knows the steps of test/suites/stacks/.
"""

import json
import os
import signal
import socket
import sys
import tempfile
from contextlib import suppress
from functools import partial
from urllib.parse import urlsplit

import django
import nemcon
import pymysql
import requests
import uvicorn
from django.conf import settings
from django.contrib import messages
from django.core.asgi import get_asgi_application
from django.core.management import call_command
from django.db import connection, transaction
from django.http import HttpResponse
from django.middleware.csrf import get_token
from django.shortcuts import redirect
from django.urls import path, re_path
from django.utils.deprecation import MiddlewareMixin
from django.utils.html import format_html
from django.views.decorators.csrf import csrf_exempt

STORES = {"server": "file", "database": "db", "cached": "cached_db", "cookie": "signed_cookies"}
PAGE = """<!doctype html><p id="cart">{}</p><p id="message">{}</p>
<form method="post" action="/orders/shop"><input type="hidden" name="csrfmiddlewaretoken" value="{}">
<input type="text" name="steps"><button type="submit">Order</button></form>"""

database, port, services = sys.argv[1:]
address = urlsplit(database)
# Django's own choice is mysqlclient.
if os.environ.get("MYSQL_DRIVER") == "pymysql":
    pymysql.install_as_MySQLdb()
settings.configure(
    DATABASES={
        "default": {
            "ENGINE": f"django.db.backends.{'mysql' if address.scheme == 'mysql' else 'postgresql'}",
            "NAME": address.path[1:],
            "USER": address.username,
            "HOST": address.hostname,
            "PORT": address.port,
        }
    },
    INSTALLED_APPS=["django.contrib.sessions"],
    MIDDLEWARE=[
        "nemcon.django.Middleware",
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
        "django.contrib.messages.middleware.MessageMiddleware",
        "__main__.RenderRejections",
    ],
    NEMCON={"services": json.loads(services), "participant": "django"},
    SESSION_ENGINE=f"django.contrib.sessions.backends.{STORES[os.environ.get('SESSIONS', 'server')]}",
    SESSION_FILE_PATH=tempfile.mkdtemp(dir="."),
    MESSAGE_STORAGE="django.contrib.messages.storage.session.SessionStorage",
    ROOT_URLCONF="__main__",
    ALLOWED_HOSTS=["*"],
    SECRET_KEY="test",
)
django.setup()


class RejectedError(Exception):
    pass


class RenderRejections(MiddlewareMixin):
    def process_exception(self, request, error):
        return back(request, str(error)) if isinstance(error, RejectedError) else None


def back(request, message):
    messages.info(request, message)
    return redirect("/shop")


def run(request, steps):
    """Returns the response that a step has chosen, or None."""
    for step in steps:
        word, _, rest = step.partition(" ")
        if word in ("CALL", "PUT"):
            url, _, body = rest.partition(" ")
            headers = {"Content-Type": "application/json"}
            method = "PUT" if word == "PUT" else "POST"
            requests.request(method, url, data=body, headers=headers, allow_redirects=False, timeout=200)
        elif word == "DIE":
            with suppress(FileNotFoundError):
                os.remove(rest)
                os.kill(os.getpid(), signal.SIGKILL)
        elif word == "REFUSE":
            nemcon.set_rollback_only()
            return back(request, rest)
        elif word == "REJECT":
            raise RejectedError(rest)
        elif word == "RAISE":
            raise RuntimeError("The handler has failed.")
        elif word == "HOOK":
            transaction.on_commit(partial(run, request, [rest]))
        elif word == "SEND":
            nemcon.send("events", rest)
        elif word == "EMPTY":
            request.session.pop("cart", None)
        elif word == "RENEW":
            request.session.cycle_key()
        else:
            with connection.cursor() as cursor:
                cursor.execute(step)
    return None


def add(request):
    request.session["cart"] = [*request.session.get("cart", []), "lamp"]
    return redirect("/shop")


def show(request):
    message = " ".join(str(each) for each in messages.get_messages(request))
    return HttpResponse(format_html(PAGE, len(request.session.get("cart", [])), message, get_token(request)))


def check_out(request):
    if not request.session.get("cart"):
        return back(request, "Your cart is empty.")
    return run(request, json.loads(request.POST["steps"])) or back(request, "Placed.")


@csrf_exempt
def order(request):
    return run(request, json.loads(request.body)["steps"]) or HttpResponse()


urlpatterns = [path("shop", show), path("shop/add", add), path("orders/shop", check_out), re_path("", order)]

call_command("migrate", verbosity=0)
connection.close()
application = get_asgi_application()
listener = socket.create_server(("127.0.0.1", int(port)))
print(port, flush=True)
uvicorn.Server(uvicorn.Config(application, log_config=None, lifespan="off")).run([listener])
