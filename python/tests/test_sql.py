"""The reader of SQL, on the statements that it shares with Node, and with any comments and data in them."""

import os
import random
from pathlib import Path
from typing import Any

import yaml
from psycopg.sql import SQL

from nemcon._core.sql import TOKEN, facts_of, facts_of_functions, literal, text_of

ROOT = Path(os.environ.get("PROJECT_ROOT") or Path(__file__).parents[2])
SHARED = [
    each for each in yaml.safe_load((ROOT / "test/contract/statements.yaml").read_text()) if "dialect" not in each
]

# Each fact has statements with its value.
FACTS: dict[str, dict[str, Any]] = {
    "control": {
        "START TRANSACTION": "begin",
        "END;": "commit",
        "ABORT": "rollback",
        "ROLLBACK TO s": None,
        "SET LOCAL TRANSACTION READ ONLY": "modes",
    },
    "isolation": {"BEGIN ISOLATION LEVEL REPEATABLE READ": "repeatable read", "BEGIN": None},
    "read_only": {"BEGIN READ ONLY": True, "BEGIN READ WRITE": False, "BEGIN": None},
    "is_query": {
        "(SELECT 1)": True,
        "SELECT insert, merge, t.into FROM t": True,
        "SELECT 1 INTO t": False,
        "CALL p(); SELECT 1": False,
    },
    "has_nowait": {"TABLE t FOR UPDATE NOWAIT": True, "LOCK t NOWAIT": True, "SELECT nowait FROM t": False},
    "writes": {"CALL p(); SELECT 1": True, "SET a = 1": False, "SELECT 1": False, "COMMIT": False},
    "pins": {
        "LOCK t; SELECT 1": True,
        "SELECT pg_advisory_xact_lock(1)": True,
        "SELECT set_config('b', 'a', true)": True,
        "SELECT advisory_board, pg_sleep(0), set_config": False,
        "DELETE FROM t": False,
    },
    "counts_changes": {
        "UPDATE t SET a = 1": True,
        "UPDATE t SET a = 1; TABLE t": False,
        "WITH u AS (TABLE t) TABLE u": False,
    },
    "changes_schema": {"CREATE TABLE t (); TABLE t": True, "TABLE t": False},
    "rolls_back_to_savepoint": {"ROLLBACK TO s; RELEASE s": True, "ROLLBACK": False, "SET a TO 1": False},
    "takes_lock": {"SELECT pg_advisory_xact_lock(1); TABLE t": True, "TABLE t FOR SHARE": True, "TABLE t": False},
    "locks_before_snapshot": {
        "LOCK t; TABLE t": True,
        "SELECT pg_advisory_lock(1)": True,
        "SELECT pg_advisory_xact_lock(1)": False,
    },
    "may_lock": {
        "SELECT pg_try_advisory_lock_shared(1); DO 'BEGIN END'": True,
        "DO $$ BEGIN EXECUTE 'SELECT PG_ADVISORY_LOCK(1)'; END $$": True,
        "SELECT 'a', pg_advisory_xact_lock(1)": False,
    },
    "locks": {"SELECT pg_advisory_lock(f(1, 2), '3'), pg_advisory_unlock(4)": ["f ( 1 , 2 ) 3"]},
    "unlocks": {"SELECT pg_advisory_unlock(4), pg_advisory_unlock_all()": ["4", ""]},
    "local_settings": {"SET LOCAL \"app\".b = 'a'": ["app.b"], "SELECT set_config('b'::text, f(1, 2), 't')": ["b"]},
    "session_settings": {
        "RESET TIME ZONE": ["timezone"],
        "SET CONSTRAINTS ALL DEFERRED": [],
        "SELECT set_config('b', 'a', false)": ["b"],
    },
    "possible_settings": {"DO 'SET LOCAL b = 1'; DO $x$ BEGIN SET c = 1; END $x$": {"b": True, "c": False}},
}


def test_the_tables_of_the_shared_statements() -> None:
    for entry in SHARED:
        tables = facts_of(entry["sql"]).tables
        for kind in ("reads", "locks", "writes", "overwrites"):
            assert sorted(getattr(tables, kind)) == entry.get(kind, []), (kind, entry["sql"])


def test_what_statements_do_to_their_transaction() -> None:
    for fact, values in FACTS.items():
        assert {sql: getattr(facts_of(sql), fact) for sql in values} == values, fact


def test_what_can_not_run_under_a_ticket() -> None:
    for sql in [
        "UNLISTEN a",
        "LISTEN a",
        "RESET ALL",
        "SELECT 1; END",
        "SELECT set_config(a, 'b', true)",
        "SELECT set_config('a', 'b', c)",
        "SELECT set_config('a' || b, 'b', true)",
        "SELECT set_config('a'::text || b, 'b', true)",
    ]:
        assert facts_of(sql).refusal is not None, sql
    for sql in ["COMMIT", "SELECT 1; SELECT 2", ""]:
        assert facts_of(sql).refusal is None, sql


def test_the_placeholders_of_each_driver() -> None:
    for marks, values in [
        ("%s, %s, %s", ["B", 1, True]),
        ("$2, $3, $1", [True, "B", 1]),
        ("%(N)s, 1, %(l)s", {"N": "B", "l": True}),
    ]:
        assert facts_of(f"SELECT set_config({marks})", values).local_settings == ["b"]
    for mark in ["%s", "$1", "%(free)s"]:
        assert facts_of(f"UPDATE stock SET free = {mark}").tables.overwrites == {"stock"}


def test_the_settings_of_functions() -> None:
    code = "SET LOCAL a = 1; SET a = 2; SET transaction_read_only = on; "
    code += "set_config('b', f(1), false); set_config('c', '', t.x); set_config('d', '', true)"
    assert facts_of_functions(code).possible_settings == {"a": None, "b": False, "c": None, "d": True}


def test_comments_and_data_change_no_fact() -> None:
    chance = random.Random(int(os.environ.get("SEED", "1")))
    fragments = [
        *"'\"\\;()é \n",
        "--",
        "/*",
        "*/",
        "$$",
        " COMMIT ",
        " FOR UPDATE ",
        " FROM t ",
        " pg_advisory_lock(1)",
        " free ",
    ]

    def noise(without: str = "") -> str:
        return "".join(chance.choices(fragments, k=6)).replace(without, "")

    def disguised(token: str) -> str:
        comment = chance.choice([f"/* /* {noise('*')} */ ' */", "--" + noise("\n") + "\n"])
        data = chance.choice([literal(noise()), f"$q${noise()}$q$", "'" + noise().replace("'", "''") + "'"])
        word = data if token in ("'a'", "'sold'") else token
        return f"{comment} {word}\n"

    for sql in [*(entry["sql"] for entry in SHARED), *(sql for values in FACTS.values() for sql in values)] * 3:
        text = "".join(disguised(token[0]) for token in TOKEN.finditer(sql))
        assert facts_of(text) == facts_of(sql), text


def test_each_assignment_of_an_update_is_judged_by_itself() -> None:
    for assignments, overwrites in {
        "name = lower('a'), free = free - 1": True,
        "updated_at = lower('a'), free = free - 1": False,
        "free = abs(1) WHERE free > 0": True,
        "sold = name IS DISTINCT FROM 'a'": True,
        "free = CASE WHEN id = 1 THEN 5 ELSE stock.free END": True,
        "free = 1 + stock": True,
        "sold = matched AND true": True,
        "sold = CASE WHEN a AND matched THEN true END": True,
        "free": False,
    }.items():
        assert bool(facts_of(f"UPDATE stock SET {assignments}").tables.overwrites) == overwrites, assignments


def test_tables_in_unusual_places() -> None:
    for sql, reads in {
        "SELECT (TABLE stock), (TABLE room FOR UPDATE)": {"stock"},
        "SELECT 1 FROM stock, room FOR UPDATE": set(),
        "SELECT 1 FROM shop.order, t$1": {"order", "t$1"},
        "DO 'PERFORM FROM stock'": {"stock"},
        "SELECT 1) FROM stock": {"stock"},
    }.items():
        assert facts_of(sql).tables.reads == reads, sql


def test_a_number_in_the_key_of_a_lock_is_no_placeholder() -> None:
    assert facts_of("SELECT pg_advisory_lock(21, $1)", [7]).locks == ["21 7"]


def test_a_value_is_quoted_and_a_query_is_decoded() -> None:
    assert literal("a\\'") == "E'a\\\\'''"
    assert text_of(b"TABLE t", None) == text_of("TABLE t", None) == text_of(SQL("TABLE t"), None) == "TABLE t"


def test_a_computed_value_is_relative_only_if_it_uses_the_old_one() -> None:
    overwrites = {
        "excluded.free + 1": True,
        "CASE WHEN id = 1 THEN 2 + 3 ELSE free END": True,
        "CASE WHEN id = 1 THEN 2 + 3 ELSE t.free END": True,
        "1 + 2::free": True,
        "free(1)": True,
        "coalesce(free, 1)": True,
        "coalesce((1), free)": True,
        "t.free + 1": False,
    }
    upsert = "INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET free = "
    assert {value: bool(facts_of(upsert + value).tables.overwrites) for value in overwrites} == overwrites
