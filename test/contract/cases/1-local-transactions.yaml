rule: Local transactions keep their meaning
cases:
  - case: a request reads its own writes on every connection
    steps: [a UPDATE stock SET free = 5 WHERE id = 1, b SELECT free FROM stock ORDER BY id]
  - case: a rollback undoes only its own transaction
    steps:
      [
        a INSERT INTO seen VALUES (1),
        a BEGIN,
        a INSERT INTO seen VALUES (2),
        a ROLLBACK,
        a BEGIN,
        a INSERT INTO seen VALUES (3),
        a COMMIT,
      ]
  - case: a caught error undoes only its statement
    steps: [a INSERT INTO room VALUES (8), a INSERT INTO room VALUES (7), a INSERT INTO room VALUES (9)]
  - case: a caught error undoes only its transaction
    steps:
      [
        a INSERT INTO room VALUES (8),
        a BEGIN,
        a INSERT INTO room VALUES (9),
        a UPDATE stock SET free = -1,
        a ROLLBACK,
        a SELECT id FROM room ORDER BY id,
      ]
  - case: a savepoint undoes what came after it, also an overwrite that has failed
    steps:
      [
        a BEGIN,
        a SELECT free FROM stock WHERE id = 1,
        a UPDATE stock SET free = 1,
        a SAVEPOINT s,
        a UPDATE stock SET free = -1,
        a ROLLBACK TO SAVEPOINT s,
        a UPDATE stock SET version = 2,
        a COMMIT,
      ]
  - case: data and comments are never read as SQL
    steps:
      - a BEGIN READ ONLY
      - a SELECT 'Anna''s update; COMMIT', 'SET LOCAL a = 1', 'pg_advisory_lock(1)' /* ; ROLLBACK */ FROM room
      - a COMMIT
      - a INSERT INTO seen VALUES (1)
  - case: a backslash does not end a string
    database: mysql
    steps: [a BEGIN READ ONLY, a SELECT 'Anna\'s update' FROM room, a COMMIT]
  - case: a read-only transaction does not write
    steps: [a BEGIN READ ONLY, a INSERT INTO seen VALUES (1), a ROLLBACK]
    aborts:
      request: writes in a `READ ONLY` transaction
      remedy: correct the code
      cause: READ ONLY
      in: [branch, mysql, xa]
  - case: a local setting ends with its transaction
    database: postgres
    steps: [a BEGIN, a SET LOCAL search_path = nowhere, a COMMIT, a SELECT id FROM room]
    aborts:
      request: uses `SET LOCAL` (in Spring, except for `lock_timeout`) or `set_config`
      remedy: set the value for the role or in the pool's address
      cause: SET LOCAL
      in: [spring, rails, laravel]
  - case: a COMMIT among other statements does not escape
    database: postgres
    steps: [a INSERT INTO seen VALUES (1); COMMIT; INSERT INTO seen VALUES (2)]
    aborts:
      request: has `BEGIN` or `COMMIT` among several statements in one text
      remedy: send them one by one
      cause: several statements|COMMIT
elsewhere:
  - request: "leaves a local transaction open, or in Node keeps a connection unused for 5 seconds after its response"
    remedy: "end the transaction, and release the connection, before the response"
    in: [own, branch, mysql, sqlalchemy, django, shared, spring, rails, laravel, go, xa]
    test: test/suites/node/enlist/handlers.ts
  - request: "calls a function that changes a setting, where one function of the database has `set_config(name, value, true)` and another has `false`"
    remedy: "make all functions set it in the same way, with a constant `is_local`"
    in: [sqlalchemy, django, shared]
    test: python/tests/test_session.py
  - request: "calls a service through the proxy, rolls the local transaction around that call back, and answers below 400"
    remedy: "answer with a status of 400 or more"
    in: [spring, rails, laravel, go]
    test: test/suites/php-ruby/traps.test.ts
