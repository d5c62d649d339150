package nemcon

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strings"

	"nemcon.invalid/nemcon/internal/sqltext"
)

const (
	joinSQL = "SELECT nemcon.join_checked($1), txid_current(), current_setting('transaction_isolation')"
	// knownTicketSQL tells a made-up ticket from one that is in use, which nemcon.join refuses with the same error.
	knownTicketSQL = "SELECT EXISTS (SELECT FROM nemcon.tickets " +
		"WHERE starts_with(hash, encode(sha256(convert_to($1, 'UTF8')), 'hex')))"

	// Between these two, a statement fails where it would wait for a lock.
	beginGuardSQL = "SAVEPOINT nemcon_guard; SELECT set_config('nemcon.lock_timeout', current_setting('lock_timeout'), " +
		"true), set_config('lock_timeout', '1', true)"
	endGuardSQL = "SELECT set_config('lock_timeout', current_setting('nemcon.lock_timeout'), true); RELEASE nemcon_guard"
)

// A postgresSession runs a part as a transaction that it prepares.
type postgresSession struct {
	*heldConnection
	prepareSQL string
	number     int64 // The server's number of the transaction.
	isolation  string
	// inserter is the savepoint of the first local transaction that has inserted a row, or nil for a single statement.
	inserter *savepoint
	inserted []string // The tables into which the request has inserted.
	found    foundStatements
	// owed ends the latest savepoint. It is sent with the session's next own statement, which saves a round trip.
	owed       string
	isPrepared bool
	// isDurable says that the server has confirmed the PREPARE. Until then a crash may give number to another transaction.
	isDurable bool
}

func beginOnPostgres(ctx context.Context, held *heldConnection, _ string) (joiner, error) {
	return &postgresSession{heldConnection: held}, held.exec(ctx, "BEGIN")
}

func (s *postgresSession) join(ctx context.Context, ticket string) *Failure {
	// The server would refuse bytes that are no text, and not the ticket.
	ticket = strings.ToValidUTF8(ticket, "?")
	if err := s.connection.QueryRowContext(ctx, joinSQL, ticket).Scan(&s.prepareSQL, &s.number, &s.isolation); err != nil {
		return s.explainRefusedJoin(ctx, ticket, err)
	}
	return nil
}

func (s *postgresSession) explainRefusedJoin(ctx context.Context, ticket string, err error) *Failure {
	failure := s.failureOf(ctx, err)
	switch sqlState(err) {
	case "3F000":
		failure.Reason, failure.Detail = "TICKET_REFUSED", "No participant serves the database of the enlisted pool."
	case "NC001":
		// A repeated request must get a 5xx. After a 4xx its caller could commit the work of the first request.
		isKnown := true
		if s.exec(ctx, "ROLLBACK; BEGIN") == nil {
			_ = s.connection.QueryRowContext(ctx, knownTicketSQL, ticket).Scan(&isKnown)
		}
		failure.isUnknownTicket = !isKnown
	}
	return failure
}

func (s *postgresSession) prepare(ctx context.Context) error {
	if err := s.found.tell(ctx, s.heldConnection); err != nil {
		return err
	}
	// No COMMIT of an ORM follows, so the session needs no empty transaction for it.
	ending, isLast := strings.CutSuffix(s.prepareSQL, "; BEGIN READ ONLY")
	err := s.execAfterOwed(ctx, ending)
	s.isDurable, s.isPrepared = err == nil, isLast && err == nil
	return err
}

func (s *postgresSession) close(ctx context.Context) {
	if s.isPrepared {
		s.giveBack(ctx)
	} else {
		s.giveBack(ctx, "ROLLBACK")
	}
}

func (s *postgresSession) execAfterOwed(ctx context.Context, text string) error {
	text, s.owed = s.owed+text, ""
	return s.exec(ctx, text)
}

func (s *postgresSession) read(text string) sqltext.Facts { return sqltext.Read(text) }

func (s *postgresSession) undoesFailedStatements() bool { return false }

func (s *postgresSession) set(ctx context.Context, point *savepoint) error {
	if point.isReadOnly {
		return s.execAfterOwed(ctx, "SAVEPOINT "+point.name+"; SET TRANSACTION READ ONLY")
	}
	return s.execAfterOwed(ctx, "SAVEPOINT "+point.name)
}

// remember notes what a statement is about to create that a released savepoint would keep.
func (s *postgresSession) remember(ctx context.Context, point *savepoint, facts sqltext.Facts, names []string) error {
	point.hasCursors = point.hasCursors || facts.Has("declare")
	for _, name := range names {
		if _, isKnown := point.outerSettings[name]; isKnown {
			continue
		}
		var value sql.NullString
		err := s.connection.QueryRowContext(ctx, "SELECT current_setting($1, true)", name).Scan(&value)
		if sqlState(err) == "25P02" {
			// The transaction is aborted, so the statement fails too.
			return nil
		}
		if err != nil {
			return err
		}
		if point.outerSettings == nil {
			point.outerSettings = map[string]sql.NullString{}
		}
		point.outerSettings[name] = value
	}
	return nil
}

func (s *postgresSession) release(ctx context.Context, point *savepoint) error {
	for _, name := range slices.Sorted(maps.Keys(point.outerSettings)) {
		if err := s.exec(ctx, "SELECT set_config($1, $2, true)", name, point.outerSettings[name]); err != nil {
			return err
		}
	}
	if point.hasCursors {
		s.owed += "CLOSE ALL; "
	}
	s.owed += "RELEASE " + point.name + "; "
	return nil
}

func (s *postgresSession) rollBack(ctx context.Context, point *savepoint) error {
	// What is owed lies within this savepoint.
	s.owed = ""
	return s.exec(ctx, fmt.Sprintf("ROLLBACK TO %s; RELEASE %[1]s", point.name))
}

// send indents the statement. pgx keeps prepared statements by their text, on each connection. After one has become
// stale, the new text makes all connections prepare theirs again, so that a rerun succeeds on any of them.
func (s *postgresSession) send(ctx context.Context, given statement, _ sqltext.Facts) (*answer, error) {
	// Only a query that has passed a local transaction leaves its release to that transaction's next statement.
	if s.owed != "" {
		if err := s.execAfterOwed(ctx, ""); err != nil {
			return nil, err
		}
	}
	given.text = strings.Repeat(" ", int(s.db.stalePlans.Load())) + given.text
	result, err := s.run(ctx, given)
	if isStalePlan(err) {
		s.db.stalePlans.Add(1)
	}
	if err == nil && strings.Contains(s.prepareSQL, "refuse_unseen_reads") {
		s.found.add(given, result)
	}
	return result, err
}

func (s *postgresSession) sendGuarded(ctx context.Context, given statement, facts sqltext.Facts) (*answer, error) {
	if err := s.execAfterOwed(ctx, beginGuardSQL); err != nil {
		return nil, err
	}
	result, err := s.send(ctx, given, facts)
	if err == nil {
		return result, s.exec(ctx, endGuardSQL)
	}
	if sqlState(err) == "" && !s.isFatal(err) && ctx.Err() == nil {
		// The driver has refused the statement, so the transaction goes on.
		return nil, cmp.Or(s.exec(ctx, endGuardSQL), err)
	}
	// The server reports a timeout that ends between two waits as a cancellation.
	if state := sqlState(err); state != "55P03" && state != "57014" {
		return nil, err
	}
	if err := s.rollBack(ctx, &savepoint{name: "nemcon_guard"}); err != nil {
		return nil, err
	}
	// This run waits, so that the rerun follows the holder's decision. If it changes no row, a version column has noticed.
	result, err = s.send(ctx, given, facts)
	if err != nil || (facts.CountsChanges() && result.isEmpty()) {
		return result, err
	}
	return nil, lostUpdate{facts.Overwrites[0]}
}

func (s *postgresSession) hasCommitted(ctx context.Context) (status sql.NullBool, err error) {
	const question = "SELECT CASE txid_status($1) WHEN 'in progress' THEN NULL WHEN 'committed' THEN true ELSE false END"
	err = s.db.pool.QueryRowContext(ctx, question, s.number).Scan(&status)
	if sqlState(err) == "22023" {
		// The server has not reached this number, so a failover has lost the part.
		return sql.NullBool{Valid: true}, nil
	}
	if status.Bool && !s.isDurable {
		return sql.NullBool{}, errUnknownDecision
	}
	return status, err
}
