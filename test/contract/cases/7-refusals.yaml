rule: What can't wait for the decision aborts with its cause
cases:
  - case: a notification
    database: postgres
    steps: [a INSERT INTO seen VALUES (1), a NOTIFY jobs]
    aborts:
      request: uses `NOTIFY` or a temporary table in a transaction that has to be prepared
      remedy: send a [message](../use/messaging.md), or run it in `outside`
      cause: NOTIFY
      in: [own, branch, sqlalchemy, django, spring]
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
