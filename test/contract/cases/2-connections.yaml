rule: The connections of a request do not act on each other's uncommitted work
cases:
  - case: a rolled-back write is never acted on
    steps:
      - a BEGIN
      - a UPDATE stock SET free = 1 WHERE id = 1
      - b SELECT free FROM stock WHERE id = 1
      - a ROLLBACK
      - b INSERT INTO seen VALUES ({read})
    aborts:
      request: rolls back writes that another of its connections has read
      remedy: run that read in the transaction, or before it
      cause: stock|REQUIRES_NEW|second connection
  - case: a read of another table passes an open transaction
    steps: [a BEGIN, a UPDATE stock SET free = 1, b SELECT id FROM room, a ROLLBACK, b INSERT INTO seen VALUES (1)]
    aborts:
      request: uses a second connection while a transaction is open, as `REQUIRES_NEW` does
      remedy: run the statement in that transaction, or after it
      cause: REQUIRES_NEW|second connection
      in: [spring, rails, laravel]
  - case: a rollback does not take another connection's write with it
    steps: [a BEGIN, a UPDATE stock SET free = 1, b INSERT INTO seen VALUES (1), a ROLLBACK]
    aborts:
      request: writes on one connection while its transaction on another stays idle, in Node for 2 seconds
      remedy: run the write in that transaction or after it, or raise `waitMs` (`wait_s`)
      cause: local transaction|REQUIRES_NEW|second connection
elsewhere:
  - request: "sets a session's setting differently on two connections, or lets them compete for a session's advisory lock"
    remedy: "use `SET LOCAL` and `pg_advisory_xact_lock`"
    in: [own, sqlalchemy, django, shared]
    test: test/suites/node/enlist/handlers.ts
  - request: "asks for `lastval()`, `LAST_INSERT_ID()` or `ROW_COUNT()` after another connection's statement"
    remedy: "use `RETURNING`, or the statement's own result"
    in: [own, branch, mysql]
    test: test/suites/node/enlist/mysql.test.ts
  - request: "rolls back a local transaction during which another connection has called a function that may write"
    remedy: "call the function outside the local transaction"
    in: [branch, mysql]
    test: test/suites/node/enlist/branch.test.ts
  - request: "uses its database through another thread or connection, loses its connection, or writes to another database"
    remedy: "use the request's own connection, or move the work after the commit"
    in: [rails, laravel]
    test: test/suites/php-ruby/traps.test.ts
  - request: "is open while the process sends a statement without a context, as by `db.Exec`"
    remedy: "pass the request's context, or that of `Outside`"
    in: [go]
    test: test/suites/go/traps.test.ts
  - request: "writes to a second enlisted database"
    remedy: "move the write into `AfterCommit`"
    in: [go]
    test: test/suites/go/traps.test.ts
