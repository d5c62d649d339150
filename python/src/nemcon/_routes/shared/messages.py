"""Reads and writes the messages of PostgreSQL's protocol, version 3.0."""

import struct
from collections.abc import Iterator
from io import BufferedIOBase, BytesIO
from typing import NamedTuple


class Message(NamedTuple):
    type: bytes
    body: bytes = b""

    def packed(self) -> bytes:
        return self.type + struct.pack("!I", len(self.body) + 4) + self.body


class Fields:
    """The fields of one message, in their order."""

    def __init__(self, body: bytes) -> None:
        self._body = body
        self._at = 0

    def take(self, count: int) -> bytes:
        self._at += count
        return self._body[self._at - count : self._at]

    def text(self) -> str:
        return self.take(self._body.index(0, self._at) + 1 - self._at)[:-1].decode()

    def number(self, size: int) -> int:
        return int.from_bytes(self.take(size), "big")

    def numbers(self, size: int) -> list[int]:
        return [self.number(size) for _ in range(self.number(2))]

    def value(self) -> bytes | None:
        length = int.from_bytes(self.take(4), "big", signed=True)
        return None if length < 0 else self.take(length)


def read_body(stream: BufferedIOBase, most_bytes: int = 1 << 30) -> bytes:
    length = int.from_bytes(stream.read(4), "big") - 4
    body = stream.read(length) if 0 <= length <= most_bytes else b""
    if len(body) != length:
        raise ConnectionError("A message is cut off, or too long.")
    return body


def messages_from(stream: BufferedIOBase) -> Iterator[Message]:
    while type := stream.read(1):
        yield Message(type, read_body(stream))


def messages_in(data: bytes) -> list[Message]:
    return list(messages_from(BytesIO(data)))


def has_error(reply: list[Message]) -> bool:
    return any(message.type == b"E" for message in reply)


def texts(*all: str) -> bytes:
    return b"".join(each.encode() + b"\0" for each in all)


def error(sql_state: str, text: str, *more_fields: str) -> list[Message]:
    return [Message(b"E", texts("SERROR", "VERROR", f"C{sql_state}", f"M{text}", *more_fields, ""))]


def completion(tag: str) -> list[Message]:
    return [Message(b"n"), Message(b"C", texts(tag))]


def column_types(reply: list[Message]) -> list[int]:
    fields = Fields(next((message.body for message in reply if message.type == b"T"), b""))
    types = []
    for _ in range(fields.number(2)):
        # A column's name, table and number precede its type. Its size, modifier and format follow.
        fields.text()
        fields.take(6)
        types.append(fields.number(4))
        fields.take(8)
    return types
