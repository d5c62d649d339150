package nemcon

import (
	"context"
	"database/sql"
	"database/sql/driver"
)

// PrepareContext only keeps the text, since each execution may belong to another request, with another real connection.
func (c *connection) PrepareContext(_ context.Context, text string) (driver.Stmt, error) {
	return &preparedStatement{connection: c, text: text}, nil
}

func (c *connection) Prepare(text string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), text)
}

// A preparedStatement is prepared for real at its first execution in each plain transaction. That saves round trips, and
// lib/pq streams the rows of a COPY in this way.
type preparedStatement struct {
	connection *connection
	text       string
	real       *sql.Stmt
	within     sender // The transaction of real.
}

func (s *preparedStatement) ExecContext(ctx context.Context, values []driver.NamedValue) (driver.Result, error) {
	return s.connection.exec(ctx, s.text, values, func(real sender, values []any) (sql.Result, error) {
		if s.connection.plain == nil {
			return real.ExecContext(ctx, s.text, values...)
		}
		if err := s.prepareIn(ctx, real); err != nil {
			return nil, err
		}
		return s.real.ExecContext(ctx, values...)
	})
}

func (s *preparedStatement) QueryContext(ctx context.Context, values []driver.NamedValue) (driver.Rows, error) {
	return s.connection.query(ctx, s.text, values, func(real sender, values []any) (*sql.Rows, error) {
		if s.connection.plain == nil {
			return real.QueryContext(ctx, s.text, values...)
		}
		if err := s.prepareIn(ctx, real); err != nil {
			return nil, err
		}
		return s.real.QueryContext(ctx, values...)
	})
}

// prepareIn need not close the statement of an earlier transaction, whose end has done that.
func (s *preparedStatement) prepareIn(ctx context.Context, transaction sender) error {
	if s.within == transaction {
		return nil
	}
	real, err := transaction.PrepareContext(ctx, s.text)
	if err == nil {
		s.real, s.within = real, transaction
	}
	return err
}

// NumInput leaves the check of the number of values to the real driver.
func (*preparedStatement) NumInput() int { return -1 }

func (s *preparedStatement) Close() error {
	if s.real == nil {
		return nil
	}
	return s.real.Close()
}

// Exec is never called, since database/sql prefers ExecContext.
func (*preparedStatement) Exec([]driver.Value) (driver.Result, error) { return nil, driver.ErrSkip }

// Query is never called, since database/sql prefers QueryContext.
func (*preparedStatement) Query([]driver.Value) (driver.Rows, error) { return nil, driver.ErrSkip }
