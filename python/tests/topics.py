"""A topic of its own for each test."""

import json
import os
import uuid
from typing import Any

from stacks import urlopen

import nemcon


class Topic:
    def __init__(self, at: str = "stock") -> None:
        self.name = f"t{uuid.uuid4().hex}"
        self.at = at
        self._after = 0

    def send(self, body: object) -> None:
        nemcon.send(self.name, body)

    def publish(self, *bodies: object, key: str = "") -> None:
        def work(tx: nemcon.Transaction) -> None:
            for body in bodies:
                tx.on(self.at).send(self.name, body, key=key or str(body))

        nemcon.transact(work)

    def news(self) -> list[Any]:
        """The bodies that have been committed since the last call."""
        url = f"{os.environ['NEMCON_URL']}/v1/messages/{self.name}?at={self.at}&after={self._after}&limit=1000"
        messages = json.load(urlopen(url))["messages"]
        self._after += len(messages)
        return [each["body"] for each in messages]
