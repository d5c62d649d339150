package nemcon

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"slices"

	"nemcon.invalid/nemcon/internal/sqltext"
)

// A connection is what database/sql takes for a connection. It sends each statement to the part of its context, or over
// a real connection, which it keeps until database/sql puts this one back.
type connection struct {
	db       *database
	borrowed *sql.Conn
	local    *localTransaction // The open transaction, if it is in a part.
	plain    *plainTransaction // The open transaction, if it is not.
}

var _ interface {
	driver.Conn
	driver.ConnBeginTx
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.QueryerContext
	driver.SessionResetter
	driver.Validator
} = (*connection)(nil)

// A sender is a *sql.Conn or a *sql.Tx of the pool.
type sender interface {
	ExecContext(ctx context.Context, text string, values ...any) (sql.Result, error)
	QueryContext(ctx context.Context, text string, values ...any) (*sql.Rows, error)
	PrepareContext(ctx context.Context, text string) (*sql.Stmt, error)
}

func (c *connection) ExecContext(ctx context.Context, text string, values []driver.NamedValue) (driver.Result, error) {
	return c.exec(ctx, text, values, func(real sender, values []any) (sql.Result, error) {
		return real.ExecContext(ctx, text, values...)
	})
}

func (c *connection) QueryContext(ctx context.Context, text string, values []driver.NamedValue) (driver.Rows, error) {
	return c.query(ctx, text, values, func(real sender, values []any) (*sql.Rows, error) {
		return real.QueryContext(ctx, text, values...)
	})
}

func (c *connection) exec(ctx context.Context, text string, values []driver.NamedValue,
	sendPlainly func(sender, []any) (sql.Result, error)) (driver.Result, error) {
	given := statement{text: text, values: valuesOf(values)}
	var counts driver.Result
	joined, err := c.route(ctx, given, func(real sender) (err error) {
		counts, err = countsOf(sendPlainly(real, given.values))
		return err
	})
	if joined != nil {
		return joined.counts, nil
	}
	return counts, err
}

func (c *connection) query(ctx context.Context, text string, values []driver.NamedValue,
	sendPlainly func(sender, []any) (*sql.Rows, error)) (driver.Rows, error) {
	given := statement{text: text, values: valuesOf(values), wantsRows: true}
	var rows *streamedRows
	joined, err := c.route(ctx, given, func(real sender) (err error) {
		rows, err = streamRows(sendPlainly(real, given.values))
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case joined != nil:
		return joined.rows, nil
	}
	return rows, nil
}

// route returns the answer of a part, or else calls sendPlainly. Within a transaction, the context that began it counts.
func (c *connection) route(ctx context.Context, given statement, sendPlainly func(sender) error) (*answer, error) {
	switch {
	case c.local != nil:
		return c.local.part.run(ctx, c.local, given)
	case c.plain != nil:
		if err := c.admitPlainly(ctx, c.plain.scope, given.text); err != nil {
			return nil, err
		}
		return nil, sendPlainly(c.plain.real)
	// GORM asks MySQL for its version when it connects. The answer is the same for every request.
	case scopeOf(ctx) == nil && given.text != versionSQL:
		return nil, refuseUnknownContext(ctx, given.text)
	}
	joined := partOf(ctx)
	if joined != nil && joined.db == c.db {
		if result, err := joined.run(ctx, nil, given); err != errPartEnded {
			return result, err
		}
	}
	if err := c.admitPlainly(ctx, scopeOf(ctx), given.text); err != nil {
		return nil, err
	}
	return nil, c.onRealConnection(ctx, func(real *sql.Conn) error { return sendPlainly(real) })
}

// admitPlainly decides on a statement that runs in no part: its request has none, or it is for another database, or it
// follows the response.
func (c *connection) admitPlainly(ctx context.Context, current *scope, text string) error {
	if err := current.checkIsNotLent(); err != nil {
		return err
	}
	if current == nil || !current.limitsPlainStatements() {
		return nil
	}
	facts, err := c.readPlain(ctx, text)
	if err != nil {
		return err
	}
	if current.readOnly != nil {
		return current.readOnly.admit(facts)
	}
	if err := current.part.admitElsewhere(facts); err != errPartEnded {
		return err
	}
	return current.part.awaitCommit(ctx)
}

// readPlain counts the functions that may write among the text's writes.
func (c *connection) readPlain(ctx context.Context, text string) (facts sqltext.Facts, err error) {
	if err := c.learnDialect(ctx); err != nil {
		return facts, err
	}
	known := c.db.dialect.Load()
	facts = known.read(text)
	addFunctions := func(real sender) error {
		functions, err := known.writingFunctions(ctx, real, facts.Calls)
		facts.Writes = slices.Concat(facts.Writes, functions)
		return err
	}
	switch {
	case len(facts.Calls) == 0:
	case c.plain != nil:
		err = addFunctions(c.plain.real)
	default:
		err = c.onRealConnection(ctx, func(real *sql.Conn) error { return addFunctions(real) })
	}
	return facts, err
}

func (c *connection) learnDialect(ctx context.Context) error {
	if c.db.dialect.Load() != nil {
		return nil
	}
	return c.onRealConnection(ctx, func(real *sql.Conn) error {
		_, err := c.db.dialectOn(ctx, real)
		return err
	})
}

func (c *connection) onRealConnection(ctx context.Context, use func(*sql.Conn) error) (err error) {
	if c.borrowed != nil {
		return use(c.borrowed)
	}
	c.borrowed, err = c.db.borrow(ctx, func(borrowed *sql.Conn) error {
		// Close has to find the connection after a panic of a Valuer too.
		c.borrowed = borrowed
		return use(borrowed)
	})
	return err
}

func (c *connection) BeginTx(ctx context.Context, given driver.TxOptions) (driver.Tx, error) {
	if scopeOf(ctx) == nil {
		return nil, refuseUnknownContext(ctx, "BEGIN")
	}
	options := sql.TxOptions{Isolation: sql.IsolationLevel(given.Isolation), ReadOnly: given.ReadOnly}
	joined := partOf(ctx)
	if joined != nil && joined.db == c.db {
		local, err := joined.begin(ctx, options)
		if err == nil {
			c.local = local
			return transactionEnd{c, local}, nil
		}
		if err != errPartEnded {
			return nil, err
		}
		if err := joined.awaitCommit(ctx); err != nil {
			return nil, err
		}
	}
	if scopeOf(ctx).limitsPlainStatements() {
		if err := c.learnDialect(ctx); err != nil {
			return nil, err
		}
	}
	plain := &plainTransaction{scope: scopeOf(ctx)}
	err := c.onRealConnection(ctx, func(real *sql.Conn) (err error) {
		plain.real, err = real.BeginTx(ctx, &options)
		return err
	})
	if err != nil {
		return nil, err
	}
	c.plain = plain
	return transactionEnd{c, plain.real}, nil
}

func (c *connection) Begin() (driver.Tx, error) {
	return c.BeginTx(context.Background(), driver.TxOptions{})
}

// Ping needs no context of a request, since GORM and sqlx call it when they connect.
func (c *connection) Ping(ctx context.Context) error {
	if joined := partOf(ctx); joined != nil && joined.holdsConnectionOf(c.db) {
		_, err := c.ExecContext(ctx, "SELECT 1", nil)
		return err
	}
	return c.onRealConnection(ctx, func(real *sql.Conn) error { return real.PingContext(ctx) })
}

// CheckNamedValue leaves all conversions to the real driver.
func (c *connection) CheckNamedValue(*driver.NamedValue) error { return nil }

func (c *connection) ResetSession(context.Context) error {
	c.db.moveLimitToPool()
	return nil
}

// IsValid is called whenever database/sql puts the connection back.
func (c *connection) IsValid() bool { return c.Close() == nil }

func (c *connection) Close() error {
	borrowed := c.borrowed
	c.borrowed = nil
	if borrowed == nil {
		return nil
	}
	if err := borrowed.Close(); !errors.Is(err, sql.ErrConnDone) {
		return err
	}
	return nil
}

// A plainTransaction is a real transaction of the pool.
type plainTransaction struct {
	real  *sql.Tx
	scope *scope // The scope of the context that began it.
}

// A transactionEnd frees its connection for statements outside of a transaction.
type transactionEnd struct {
	connection *connection
	inner      driver.Tx
}

func (end transactionEnd) Commit() error {
	end.connection.local, end.connection.plain = nil, nil
	return end.inner.Commit()
}

func (end transactionEnd) Rollback() error {
	end.connection.local, end.connection.plain = nil, nil
	return end.inner.Rollback()
}

func valuesOf(named []driver.NamedValue) []any {
	values := make([]any, len(named))
	for index, each := range named {
		values[index] = each.Value
		if each.Name != "" {
			values[index] = sql.Named(each.Name, each.Value)
		}
	}
	return values
}
