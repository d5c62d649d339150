"""Finds the keywords that a statement uses as names, and quotes them, so that no reader takes one for a clause."""

from itertools import takewhile

BEFORE_TABLE = {"from", "join", "into", "update", "only", "table", "truncate"}
BEFORE_OPERAND = {*BEFORE_TABLE, "select", "distinct", "set", "where", "on", "and", "or", "not", *",=<+-|"}
VERBS = {"delete", "insert", "merge", "perform", "set", "truncate", "update", "values", "with"}
# Only their neighbours show whether these words begin a statement or a clause.
AMBIGUOUS = {*VERBS, "matched", "nowait", "share"}
# The most tokens from UPDATE to SET, as in UPDATE ONLY database.schema.table * AS alias SET.
LONGEST_TARGET = 10


def with_names_quoted(words: list[str]) -> list[str]:
    marked = ["", "", *words, "", ""]
    earlier: set[str] = set()
    for at, word in enumerate(words, 2):
        # PostgreSQL's own functions are no keywords, and the readers know them without quotes.
        if not word.isidentifier() or word.startswith("pg_"):
            continue
        if not earlier or _is_keyword(marked, at, earlier):
            earlier.add(word)
        else:
            marked[at] = f'"{word}"'
    return marked[2:-2]


def _is_keyword(words: list[str], at: int, earlier: set[str]) -> bool:
    second_before, before, word, after, second_after = words[at - 2 : at + 3]
    # The dots in 1. and .5 qualify nothing.
    if (before == "." and not second_before[:1].isdigit()) or (after == "." and not second_after[:1].isdigit()):
        return False
    if before == "as" and earlier.isdisjoint(("create", "alter", "prepare")):
        return False
    if word not in AMBIGUOUS:
        return True
    is_operand = before in BEFORE_OPERAND
    return {
        "delete": after == "from" and not is_operand,
        "insert": after == "into" or before == "then",
        "matched": "merge" in earlier,
        "merge": after == "into",
        "nowait": not earlier.isdisjoint(("for", "lock")),
        "perform": before in ("begin", "then", "else", "loop") and "join" not in earlier,
        "set": not is_operand or (before == "update" and second_before in ("do", "then")),
        "share": "for" in (before, second_before),
        "truncate": not is_operand,
        "update": _is_update(words, at),
        "values": after == "(" and before != "into",
        "with": after == "recursive" or (after != "ordinality" and second_after in ("as", "(")),
    }[word]


def _is_update(words: list[str], at: int) -> bool:
    before = words[at - 1]
    if before == "for" or words[at - 2 : at] == ["no", "key"] or (before in ("do", "then") and words[at + 1] == "set"):
        return True
    target = takewhile(lambda word: word not in ("(", ")", ",", "="), words[at + 1 : at + 1 + LONGEST_TARGET])
    return before not in BEFORE_OPERAND and "set" in list(target)[1:]
