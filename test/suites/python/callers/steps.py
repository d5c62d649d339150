"""What the programs of test/contract/callers.ts share. Each is `with_STACK.py URL PORT`, and defines a `Stack`."""

import json
import os
import sys
import traceback
from contextlib import contextmanager, suppress
from urllib.request import Request

import nemcon
import requests

DATABASE_URL, PORT = sys.argv[1], int(sys.argv[2])
# The variable would also give nemcon.transact a place for its keys, which the cases expect it to lack.
PARTICIPANT = os.environ.pop("NEMCON_PARTICIPANT", None)
SERVICES = dict(entry.split("=") for entry in os.environ["NEMCON_SERVICES"].split(","))


class Panic(BaseException):
    pass


class Stack:
    """A subclass adds `service` and `execute(sql)`, and for drawn.py `CONNECTIONS` and `response(status)`."""

    def transact(self, work, **options):
        return self.service.transact(work, **options)

    def atomic(self, work):
        return self.service.atomic(work)

    def blocking(self, work):
        return work()

    def call(self, method, url, body):
        requests.request(method, url, data=body)


@contextmanager
def noting(answer):
    try:
        yield
    except nemcon.OutcomeUnknown as error:
        answer.update(ended="OUTCOME_UNKNOWN", detail=error.detail)
    except nemcon.NemconError as error:
        answer.update(ended=error.reason, detail=error.detail)
    except Exception:
        answer.update(ended="own error", detail=traceback.format_exc())
    except Panic:
        answer.update(ended="panicked")


class Steps:
    def __init__(self, stack, body):
        self.stack = stack
        self.asked = json.loads(body)
        self.status = 200
        self.answer = {"runs": 0, "hooks": "", "ended": "committed", "detail": ""}
        # That of work without a database, whose calls take their tickets explicitly.
        self.explicit = None

    def serve(self):
        for text in self.asked["steps"]:
            self.step(text)
        return None, self.status

    def transact(self):
        asked = self.asked
        names = {"key": "key", "fingerprint": "fingerprint", "keyAt": "key_at", "attempts": "attempts"}
        options = {own: asked[name] for name, own in names.items() if name in asked}
        options["timeout_s"] = asked["timeoutMs"] / 1000
        with noting(self.answer):
            if asked["hasDatabase"]:
                self.answer["value"] = self.stack.transact(self.work, **options)
            else:
                del options["attempts"]
                self.answer["value"] = self.stack.blocking(lambda: nemcon.transact(self.work, **options))
        return dict(self.answer), 200

    def work(self, tx):
        self.explicit = None if self.asked["hasDatabase"] else tx
        self.answer["runs"] += 1
        self.serve()
        return self.asked.get("value")

    def step(self, text):
        match text.partition(" ")[::2]:
            case ("CALL" | "GET") as word, target:
                self.call("GET" if word == "GET" else "POST", *target.partition(" ")[::2])
            case "OUTSIDE", rest:
                with nemcon.outside():
                    self.step(rest)
            case "INNER", rest:
                self.stack.atomic(lambda: self.step(rest))
            case "STATUS", status:
                self.status = int(status)
            case "RAISE", _:
                raise ValueError
            case "PANIC", _:
                raise Panic
            case "TRY", rest:
                with suppress(Exception):
                    self.step(rest)
            case "FIRST", rest:
                if self.answer["runs"] == 1:
                    self.step(rest)
            case "HOOKS", _:
                self.stack.service.after_commit(lambda: self.note_hook("committed;"))
                self.stack.service.on_abort(lambda: self.note_hook("aborted;"))
            case _:
                self.stack.execute(text)

    def note_hook(self, text):
        self.answer["hooks"] += text

    def call(self, method, url, body):
        if self.explicit is None:
            self.stack.call(method, url, body)
        else:
            self.explicit.on(SERVICES[url.rstrip("/")]).fetch(Request(url, body.encode(), method=method))
