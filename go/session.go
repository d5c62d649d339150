package nemcon

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"time"

	"nemcon.invalid/nemcon/internal/sqltext"
)

const rollbackTimeout = 5 * time.Second

// A session is a connection of the pool in a transaction that has joined. It has all SQL that the module sends to one
// kind of server, and knows the meaning of that server's errors.
type session interface {
	// read needs no turn.
	read(text string) sqltext.Facts
	admitIsolation(wanted sql.IsolationLevel) *Failure
	// admit refuses what can't wait for the decision. It takes the start of the statement's local transaction or nil,
	// and returns the names of the statement's local settings.
	admit(facts sqltext.Facts, values []any, within *savepoint) ([]string, *Failure)

	// undoesFailedStatements reports whether a transaction goes on after an error, without a savepoint.
	undoesFailedStatements() bool
	set(ctx context.Context, point *savepoint) error
	// remember notes what a statement is about to leave behind.
	remember(ctx context.Context, within *savepoint, facts sqltext.Facts, settings []string) error
	release(ctx context.Context, point *savepoint) error
	rollBack(ctx context.Context, point *savepoint) error

	send(ctx context.Context, given statement, facts sqltext.Facts) (*answer, error)
	// sendGuarded is for a statement that overwrites rows after a read without a lock. If another transaction holds
	// such a row, the value may stem from before that transaction's write.
	sendGuarded(ctx context.Context, given statement, facts sqltext.Facts) (*answer, error)
	// isFatal reports whether the error of an application's statement fails the part, even if the handler catches it.
	isFatal(err error) bool
	// failureOf is for a fatal error, or for any error of the session's own statements. It takes the request's context.
	failureOf(ctx context.Context, err error) *Failure

	prepare(ctx context.Context) error
	// close rolls back whatever is not prepared, and gives the connection back.
	close(ctx context.Context)
	// hasCommitted asks the server for the decision, so a callee needs no coordinator, and the commit is visible by
	// then. The status is NULL while the transaction is undecided.
	hasCommitted(ctx context.Context) (status sql.NullBool, err error)
}

// A savepoint stands for a transaction of the application, and knows what would have ended with that.
type savepoint struct {
	name          string
	isReadOnly    bool
	outerSettings map[string]sql.NullString // The earlier values of its local settings.
	hasCursors    bool
}

// A dialect is the kind of a database's server.
type dialect struct {
	read func(text string) sqltext.Facts
	// begin is a part's first statement. It changes nothing, so another connection may try after any error.
	begin func(ctx context.Context, held *heldConnection, ticket string) (joiner, error)

	functionsSQL string
}

// A joiner joins on its connection, or else gives that connection back.
type joiner interface {
	session
	join(ctx context.Context, ticket string) *Failure
}

// askForDialect asks the server, since a wrapper for tracing hides the driver's type.
func askForDialect(ctx context.Context, real *sql.Conn) (*dialect, error) {
	var version, sqlMode string
	if err := real.QueryRowContext(ctx, versionSQL).Scan(&version); err != nil {
		return nil, err
	}
	// PostgreSQL begins with its name, and MySQL and MariaDB with their number.
	if strings.IndexAny(version, "0123456789") != 0 {
		return &dialect{sqltext.Read, beginOnPostgres, postgresFunctionsSQL}, nil
	}
	if err := real.QueryRowContext(ctx, "SELECT @@sql_mode").Scan(&sqlMode); err != nil {
		return nil, err
	}
	return &dialect{sqltext.MySQLIn(sqlMode).Read, beginOnMySQL, mySQLFunctionsSQL}, nil
}

func openSession(ctx context.Context, db *database, ticket string) (session, *Failure) {
	var begun joiner
	connection, err := db.borrow(ctx, func(real *sql.Conn) error {
		found, err := db.dialectOn(ctx, real)
		if err == nil {
			begun, err = found.begin(ctx, &heldConnection{db: db, connection: real}, ticket)
		}
		if err != nil && ctx.Err() == nil {
			return errors.Join(driver.ErrBadConn, err)
		}
		return err
	})
	if err != nil {
		if connection != nil {
			discard(connection)
		}
		return nil, failureByState(ctx, err)
	}
	if failure := begun.join(ctx, ticket); failure != nil {
		begun.close(ctx)
		return nil, failure
	}
	return begun, nil
}

// A heldConnection is the connection of a session.
type heldConnection struct {
	db         *database
	connection *sql.Conn
	// isSending stays true after a panic in a query, as of a driver.Valuer. Then database/sql never frees the
	// connection, and to close it would block.
	isSending bool
}

func (h *heldConnection) exec(ctx context.Context, text string, values ...any) error {
	_, err := h.connection.ExecContext(ctx, text, values...)
	return err
}

func (h *heldConnection) run(ctx context.Context, given statement) (*answer, error) {
	var (
		result answer
		err    error
	)
	if given.wantsRows {
		hasPanicked := h.isSending
		h.isSending = true
		result.rows, err = holdRows(h.connection.QueryContext(ctx, given.text, given.values...))
		h.isSending = hasPanicked
	} else {
		result.counts, err = countsOf(h.connection.ExecContext(ctx, given.text, given.values...))
	}
	return &result, err
}

// giveBack runs the statements that end the transaction. If one fails, it keeps the connection out of the pool.
func (h *heldConnection) giveBack(ctx context.Context, statements ...string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	err := h.execAll(ctx, statements)
	switch {
	case h.isSending && err != nil:
		_ = h.connection.Raw(func(real any) error {
			_ = real.(driver.Conn).Close()
			return nil
		})
	case h.isSending:
	case err != nil:
		discard(h.connection)
	default:
		_ = h.connection.Close()
	}
}

// execAll stops at the first error.
func (h *heldConnection) execAll(ctx context.Context, statements []string) error {
	for _, text := range statements {
		if err := h.exec(ctx, text); err != nil {
			return err
		}
	}
	return nil
}
