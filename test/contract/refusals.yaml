# A handler under an Idempotency-Key takes these steps and answers with the status. Does a repeat get that response?
# ROWS is a table with the text column id, and WRITE() a function that inserts there. The handler catches errors.
- { status: 409, stored: false, steps: [] }
- {
    status: 409,
    stored: false,
    steps: ["SELECT count(*) FROM ROWS WHERE (id IN ('a'))", SELECT id FROM ROWS FOR UPDATE],
  }
- {
    status: 409,
    stored: false,
    steps: ["UPDATE ROWS SET id = 'b' WHERE id = 'none'", SELECT pg_try_advisory_xact_lock(7)],
  }
- { status: 409, stored: false, steps: [INSERT INTO ROWS VALUES (NULL)] }
- { status: 409, stored: false, steps: [BEGIN, INSERT INTO ROWS VALUES ('a'), SEND, ROLLBACK] }
- { status: 429, stored: false, steps: [BEGIN, SET LOCAL app.tenant = a, COMMIT] }
- { status: 409, stored: true, steps: [INSERT INTO ROWS VALUES ('a')] }
- { status: 408, stored: true, steps: [BEGIN, INSERT INTO ROWS VALUES ('a'), COMMIT] }
- { status: 425, stored: true, steps: [SELECT WRITE('a')] }
- { status: 429, stored: true, steps: [SEND] }
- { status: 409, stored: true, steps: [CALL] }
- { status: 401, stored: false, steps: [INSERT INTO ROWS VALUES ('a')] }
- { status: 403, stored: false, steps: [INSERT INTO ROWS VALUES ('a')] }
- { status: 401, stored: true, steps: [SEND] }
- { status: 403, stored: true, steps: [CALL] }
- { status: 404, stored: true, steps: [] }
