rule: What can't wait for the decision aborts with its cause
cases:
  - case: a notification
    database: postgres
    steps: [a INSERT INTO seen VALUES (1), a NOTIFY jobs, "a SELECT 1 FROM pg_notify('jobs', 'a')"]
    aborts:
      request: uses `NOTIFY` or `pg_notify`
      remedy: send a [message](../use/messaging.md)
      cause: NOTIFY|pg_notify
      in: [spring, rails, laravel, go]
  - case: a notification that can't be recorded
    database: postgres
    steps: [a INSERT INTO seen VALUES (1), "a SELECT 1 FROM pg_catalog.pg_notify('jobs', 'a')"]
    aborts:
      request: uses a temporary table, or a [notification that can't be recorded](../use/brokers.md#what-cant-be-recorded), and has to be prepared
      remedy: use an ordinary table, or call `nemcon_notify.pg_notify`
      cause: NOTIFY|pg_notify
      in: [own, branch, sqlalchemy, django, shared, spring, rails, laravel, go]
  - case: a statement that runs only outside of transactions
    database: postgres
    steps: [a INSERT INTO seen VALUES (1), a VACUUM seen]
    aborts: &alone
      request: sends a statement that can't run inside a transaction, such as `VACUUM`, or `CREATE TABLE` on MySQL
      remedy: run it in `outside`, or in a request without a ticket
      cause: VACUUM|25001|TRUNCATE
  - case: a statement that commits by itself
    database: mysql
    steps: [a INSERT INTO seen VALUES (1), a TRUNCATE booking]
    aborts: *alone
  - case: a change of the session on MySQL
    database: xa
    steps: [a INSERT INTO seen VALUES (1), a SET foreign_key_checks = 0]
    aborts: &unlisted
      request: sends `SET`, `USE`, `XA`, `LOCK TABLES` or [another statement that a part can't take](../internals/packages.md#what-a-handler-may-send)
      remedy: set the value where the pool connects, or do that in a request without a ticket
      cause: SET|CREATE
      in: [xa]
  - case: a temporary table in a comment that MySQL runs
    database: xa
    steps: [a INSERT INTO seen VALUES (1), a /*!50000 CREATE TEMPORARY TABLE kept (n int) */]
    aborts: *unlisted
elsewhere:
  - request: "waits for a connection while Node's pool gives none to any joined request for 3 seconds, or until the timeout of Python's pool"
    remedy: "enlarge the pool: a request keeps its connection while it calls other services"
    in: [own, sqlalchemy, django, shared]
    test: test/suites/node/enlist/statements.test.ts
  - request: "streams a response of more than 1 MiB, or uses `COPY` or a driver's streaming cursor"
    remedy: "serve it without a ticket"
    in: [own, branch, mysql, sqlalchemy, django, shared]
    test: test/suites/node/enlist/handlers.ts
  - request: "calls `service.transact`"
    remedy: "use `service.atomic`"
    in: [own, branch, mysql]
    test: test/node/enlist/scope.test.ts
  - request: "uses a connection from before the request, or writes through another engine or alias"
    remedy: "open the session in the request, or use `nemcon.outside()`"
    in: [sqlalchemy, django, shared]
    test: python/tests/test_sqlalchemy.py
  - request: "on SQLite does [what a part can't capture](../use/sqlite.md#parts), writes in `nemcon.outside()`, or uses `executescript` or `OR ROLLBACK`"
    remedy: "do that in a request without a ticket, or in `after_decision`"
    in: [sqlalchemy, django, shared]
    test: python/tests/test_sqlite.py
  - request: "gets a result over 1 MiB, or from PostgreSQL or SQLite over 10,000 rows"
    remedy: "read with `LIMIT`"
    in: [branch, mysql, shared]
    test: test/suites/node/enlist/branch.test.ts
  - request: "sends several statements in one text"
    remedy: "send each one alone"
    in: [branch, mysql]
    test: test/suites/node/enlist/branch.test.ts
  - request: "changes the session by `SET`, `changeUser` or `reset`"
    remedy: "use the participant's address, or `SET LOCAL`"
    in: [branch, mysql]
    test: test/suites/node/enlist/mysql.test.ts
  - request: "sends [what a branch refuses](../use/databases.md), such as `LISTEN` or `LOAD DATA`"
    remedy: "do that in a request without a ticket"
    in: [branch, mysql, shared]
    test: test/suites/node/enlist/branch.test.ts
  - request: "uses node-postgres's `binary` or pg-native, or mysql2's `attributes` or a `charset` other than utf8mb4"
    remedy: "leave the option out"
    in: [branch, mysql]
    test: test/suites/node/enlist/mysql.test.ts
  - request: "returns an Observable or a generator to `join` or `transact`"
    remedy: "[consume it within the work](../../node/enlist/README.md#lazy-results)"
    in: [own, branch, mysql]
    test: test/suites/node/enlist/frameworks.test.ts
  - request: "borrows through a wrapper of Knex or Sequelize that returns a connection from elsewhere"
    remedy: "let the wrapper return what the original method returns"
    in: [own, branch, mysql]
    test: test/suites/node/enlist/packages.test.ts
  - request: "returns a `StreamedResponse`"
    remedy: "serve it without a ticket"
    in: [laravel]
    test: test/suites/php-ruby/traps.test.ts
  - request: "uses `COPY`, or sends `BEGIN` or `COMMIT` as text"
    remedy: "use `INSERT`, and `BeginTx`"
    in: [go]
    test: test/suites/go/traps.test.ts
  - request: "has a statement that goes on for a second after its context has ended"
    remedy: "limit it by `SET LOCAL statement_timeout`"
    in: [go]
    test: test/suites/go/traps.test.ts
  - request: "waits 3 seconds for a second connection in `Outside`"
    remedy: "enlarge the pool, or move the statement into `AfterCommit`"
    in: [go]
    test: test/suites/go/traps.test.ts
