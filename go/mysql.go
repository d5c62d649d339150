package nemcon

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"nemcon.invalid/nemcon/internal/sqltext"
)

// ticketSQL takes the ticket's hash. A parameter would cost the driver a prepared statement.
const ticketSQL = "SELECT state, first, last, abandon, outcome, unsafe_tables, @@transaction_isolation, @@sql_mode " +
	"FROM nemcon_tickets WHERE hash = '%x'"

// The numbers of MySQL's errors.
const (
	tableAccessDenied  = 1142
	columnAccessDenied = 1143
	noSuchTable        = 1146
	lockDeadlock       = 1213
	queryInterrupted   = 1317
	xaForbids          = 1399
	xaDuplicateID      = 1440
	xaDeadlock         = 1614
	lockNowait         = 3572
)

var mysqlVerbs = strings.Fields(`select with values table insert replace update delete call do show describe desc
	explain`)

// A mysqlSession runs a part as an XA transaction, by the statements that the participant has written into the
// ticket's row.
type mysqlSession struct {
	*heldConnection
	ticket    ticketRow
	ticketErr error // Why the server has returned no row.
	dialect   sqltext.MySQL
	isolation string          // It is in lower case and has spaces, as the names of sql.IsolationLevel.
	listed    map[string]bool // The lines of the ticket's column unsafe_tables.
	written   []string
	isOpen    bool // Whether the connection may be within XA, or hold the part's fence.

	// At repeatable read all local transactions share the snapshot that the first read has taken.
	hasSnapshot bool
	snapshotOf  *savepoint // The local transaction of that read, or nil for a single statement.
	hasLocked   bool
	// sharesLocks says that the statement about to be sent must not read that snapshot.
	sharesLocks bool
}

type ticketRow struct{ state, first, last, abandon, outcome, unsafeTables string }

func beginOnMySQL(ctx context.Context, held *heldConnection, ticket string) (joiner, error) {
	s := &mysqlSession{heldConnection: held}
	var isolation, sqlMode string
	row := &s.ticket
	err := s.connection.QueryRowContext(ctx, fmt.Sprintf(ticketSQL, sha256.Sum256([]byte(ticket)))).Scan(
		&row.state, &row.first, &row.last, &row.abandon, &row.outcome, &row.unsafeTables, &isolation, &sqlMode)
	if reported := mysqlErrorOf(err); err != nil && err != sql.ErrNoRows && (reported == nil || reported.isOutage()) {
		return nil, err
	}
	s.ticketErr, s.dialect = err, sqltext.MySQLIn(sqlMode)
	s.isolation = strings.ToLower(strings.ReplaceAll(isolation, "-", " "))
	s.listed = map[string]bool{}
	for line := range strings.SplitSeq(row.unsafeTables, "\n") {
		s.listed[line] = true
	}
	return s, nil
}

func (s *mysqlSession) join(ctx context.Context, _ string) *Failure {
	if s.ticketErr != nil {
		return s.explainMissingTicket(ctx)
	}
	if s.ticket.state != "unused" {
		return refusedTicket("The ticket has been used.")
	}
	s.isOpen = true
	err := s.execList(ctx, s.ticket.first)
	switch reported := mysqlErrorOf(err); {
	case err == nil:
		return nil
	case reported != nil && reported.refusal() != "":
		return refusedTicket(reported.refusal())
	case reported != nil && reported.number == xaDuplicateID:
		return refusedTicket("The ticket is in use.")
	case reported != nil && reported.isMissingRight():
		return refusal("The service's user may not join, and nemcon doctor names missing rights. MySQL says: " +
			reported.message)
	}
	return s.failureOf(ctx, err)
}

func (s *mysqlSession) explainMissingTicket(ctx context.Context) *Failure {
	if s.ticketErr == sql.ErrNoRows {
		failure := refusedTicket("The ticket is not known in the database of the enlisted pool.")
		failure.isUnknownTicket = true
		return failure
	}
	var version string
	if s.connection.QueryRowContext(ctx, versionSQL).Scan(&version) == nil && strings.Contains(version, "MariaDB") {
		return refusal("MariaDB can lose the commit of a part. The service needs MySQL, PostgreSQL, or the join " +
			"through the coordinator.")
	}
	if reported := mysqlErrorOf(s.ticketErr); reported.number == noSuchTable || reported.isMissingRight() {
		return refusedTicket("The service can't read its ticket. Its participant needs parts: allowed, and " +
			"nemcon doctor names missing rights. MySQL says: " + reported.message)
	}
	return s.failureOf(ctx, s.ticketErr)
}

func (s *mysqlSession) execList(ctx context.Context, list string) error {
	return s.execAll(ctx, strings.Split(list, "; "))
}

func (s *mysqlSession) prepare(ctx context.Context) error {
	err := s.execList(ctx, s.ticket.last)
	if reported := mysqlErrorOf(err); reported != nil && reported.refusal() != "" {
		return refusal(reported.refusal())
	}
	s.isOpen = err != nil
	return err
}

// close can't leave the rollback to the pool. Within XA the next request's writes would succeed, and never commit.
func (s *mysqlSession) close(ctx context.Context) {
	if s.isOpen {
		s.giveBack(ctx, strings.Split(s.ticket.abandon, "; ")...)
	} else {
		s.giveBack(ctx)
	}
}

func (s *mysqlSession) hasCommitted(ctx context.Context) (sql.NullBool, error) {
	var state string
	err := s.db.pool.QueryRowContext(ctx, s.ticket.outcome).Scan(&state)
	if err == sql.ErrNoRows {
		err = errUnknownDecision
	}
	return sql.NullBool{Bool: state == "committed", Valid: state == "committed" || state == "aborted"}, err
}

func (s *mysqlSession) read(text string) sqltext.Facts { return s.dialect.Read(text) }

func (s *mysqlSession) admitIsolation(wanted sql.IsolationLevel) *Failure {
	name := strings.ToLower(wanted.String())
	if wanted == sql.LevelDefault || name == s.isolation {
		return nil
	}
	return refusal(fmt.Sprintf("A local transaction asks for the isolation level %s, and the request runs at %s. "+
		"Set transaction_isolation in the pool's address.", name, s.isolation))
}

func (s *mysqlSession) admit(facts sqltext.Facts, _ []any, within *savepoint) ([]string, *Failure) {
	namedLock := firstCommon(facts.Calls, []string{"get_lock", "release_lock", "release_all_locks"})
	unsafeTable := s.firstListed("", facts.Writes)
	searched, hidden := firstCommon(s.written, facts.Names), s.hiddenIn(facts)
	var detail string
	switch {
	case len(facts.Verbs) > 1:
		detail = "A text with several statements can't be sent under a ticket. Send each one alone."
	case facts.Control != "":
		detail = controlAsText(facts.Control)
	case len(facts.Savepoints) > 0 && within == nil:
		detail = savepointAlone
	case len(facts.Verbs) > 0 && len(facts.Savepoints) == 0 && !slices.Contains(mysqlVerbs, facts.Verbs[0]):
		detail = strings.ToUpper(facts.Verbs[0]) + " can't be sent under a ticket. Give it the context of " +
			"nemcon.Outside, or put a setting into the pool's address."
	case namedLock != "":
		detail = strings.ToUpper(namedLock) + " can't be used under a ticket, since a session's advisory lock would " +
			"end before the decision. Lock a row."
	case len(facts.Writes) > 0 && within != nil && within.isReadOnly:
		detail = "A local transaction that is READ ONLY writes " + facts.Writes[0] + "."
	case unsafeTable != "":
		detail = "The table " + unsafeTable + " is not InnoDB's, or leads to such a table by a trigger or a view, " +
			"so a write to it can't be rolled back."
	case searched != "" && slices.Contains(facts.Calls, "against"):
		detail = "A full-text search would miss the request's own writes to " + searched + ", which MySQL indexes " +
			"at the commit. Search before the write."
	// Outside a local transaction, each statement of a procedure would have a new snapshot.
	case hidden != "" && (s.isSnapshotOld(within) || (s.keepsSnapshot() && within == nil && facts.Has("call"))):
		return nil, serializableRerun(hidden)
	case facts.LocksJoinByName && s.needsSharedLocks(facts, within):
		return nil, serializableRerun("a join with FOR UPDATE OF")
	case facts.SharedRead.SetOperator != "" && s.needsSharedLocks(facts, within):
		return nil, serializableRerun(facts.SharedRead.SetOperator)
	default:
		return nil, nil
	}
	return nil, refusal(detail)
}

func (s *mysqlSession) undoesFailedStatements() bool { return true }

func (s *mysqlSession) set(ctx context.Context, point *savepoint) error {
	return s.exec(ctx, "SAVEPOINT "+point.name)
}

func (s *mysqlSession) release(ctx context.Context, point *savepoint) error {
	return s.exec(ctx, "RELEASE SAVEPOINT "+point.name)
}

func (s *mysqlSession) rollBack(ctx context.Context, point *savepoint) error {
	return s.exec(ctx, "ROLLBACK TO SAVEPOINT "+point.name)
}

// needsSharedLocks reports whether a read would miss the writes of the last holder of a lock that the request has
// taken. Without a ticket, its transaction would have a new snapshot.
func (s *mysqlSession) needsSharedLocks(facts sqltext.Facts, within *savepoint) bool {
	return s.isSnapshotOld(within) && (s.hasLocked || len(facts.Locks) > 0)
}

func (s *mysqlSession) isSnapshotOld(within *savepoint) bool {
	return s.keepsSnapshot() && s.hasSnapshot && (within == nil || within != s.snapshotOf)
}

func (s *mysqlSession) keepsSnapshot() bool {
	return s.isolation == "repeatable read" && !s.locksReads()
}

// locksReads reports whether the part runs at serializable.
func (s *mysqlSession) locksReads() bool {
	return s.isolation == "serializable" || (s.isolation == "repeatable read" && s.listed["level serializable"])
}

// hiddenIn returns the name by which a statement may reach reads and locks that its text does not show, or "".
func (s *mysqlSession) hiddenIn(facts sqltext.Facts) string {
	return cmp.Or(s.firstListed("read ", facts.Names), s.firstListed("call ", facts.Calls),
		s.firstListed("write ", facts.Writes))
}

func (s *mysqlSession) firstListed(use string, names []string) string {
	for _, name := range names {
		if s.listed[use+name] {
			return name
		}
	}
	return ""
}

// serializableRerun asks the coordinator for a run in which the server locks every read.
func serializableRerun(through string) *Failure {
	failure := refusal("NEEDS_SERIALIZABLE The request would read an old snapshot through " + through + ". Give " +
		"the pool the level read committed, or allow a second attempt, which is serializable.")
	failure.Reason = "CONFLICT"
	return failure
}

// remember also counts a statement that will fail, such as an INSERT that finds its key.
func (s *mysqlSession) remember(_ context.Context, within *savepoint, facts sqltext.Facts, _ []string) error {
	s.sharesLocks = s.needsSharedLocks(facts, within)
	hides := s.hiddenIn(facts) != ""
	if !s.hasSnapshot && (facts.MayTakeSnapshot || hides) {
		s.hasSnapshot, s.snapshotOf = true, within
	}
	s.hasLocked = s.hasLocked || len(facts.Writes) > 0 || len(facts.Locks) > 0 || hides || facts.Has("call")
	s.written = union(s.written, facts.Writes)
	return nil
}

func (s *mysqlSession) send(ctx context.Context, given statement, facts sqltext.Facts) (*answer, error) {
	if s.sharesLocks && facts.SharedRead.Text != "" {
		given.text = facts.SharedRead.Text
	}
	result, err := s.run(ctx, given)
	reported := mysqlErrorOf(err)
	if reported != nil && reported.number == xaForbids {
		failure := refusal("A procedure would end the part's transaction, as COMMIT and DDL do. Take that statement " +
			"out of it, or give the CALL the context of nemcon.Outside.")
		failure.cause = err
		return nil, failure
	}
	// The driver's error for a broken connection has no type by which to tell it from that for a bad value.
	if err != nil && reported == nil && ctx.Err() == nil && s.connection.PingContext(ctx) != nil {
		return nil, lostConnection{err}
	}
	return result, err
}

// sendGuarded locks the rows first, since an UPDATE has no NOWAIT.
func (s *mysqlSession) sendGuarded(ctx context.Context, given statement, facts sqltext.Facts) (*answer, error) {
	probe := facts.Probe
	// The driver refuses a statement that lacks values.
	if s.locksReads() || len(given.values) < probe.SkipsTo {
		return s.send(ctx, given, facts)
	}
	values := slices.Concat(given.values[:probe.SkipsFrom], given.values[probe.SkipsTo:])
	lock := func(clause string) (*answer, error) {
		return s.send(ctx, statement{text: probe.Text + clause, values: values, wantsRows: true}, sqltext.Facts{})
	}
	_, err := lock("FOR UPDATE NOWAIT")
	if reported := mysqlErrorOf(err); reported != nil && reported.number == lockNowait {
		// This run waits, so that the rerun follows the holder's decision. If it finds no row, a version column has noticed.
		found, err := lock("FOR UPDATE")
		if err != nil {
			return nil, err
		}
		if !found.isEmpty() {
			return nil, lostUpdate{facts.Overwrites[0]}
		}
	} else if s.isFatal(err) {
		return nil, err
	}
	return s.send(ctx, given, facts)
}

func (s *mysqlSession) isFatal(err error) bool {
	reported := mysqlErrorOf(err)
	if reported == nil {
		return errors.As(err, new(lostUpdate)) || errors.As(err, new(lostConnection))
	}
	return reported.isConflict() || reported.isOutage() || reported.number == queryInterrupted ||
		strings.HasPrefix(reported.state, "XA")
}

func (s *mysqlSession) failureOf(ctx context.Context, err error) *Failure {
	if refused, ok := errors.AsType[*Failure](err); ok {
		return refused
	}
	failure, reported := failureOfConnection(ctx, err), mysqlErrorOf(err)
	guarded, isGuarded := errors.AsType[lostUpdate](err)
	switch {
	case ctx.Err() != nil:
	case isGuarded:
		failure.Reason, failure.Detail = "CONFLICT", guarded.Error()
	case reported == nil || reported.isOutage():
	case reported.isConflict():
		failure.Reason, failure.Detail = "CONFLICT", "The request has lost a deadlock."
	case reported.number == queryInterrupted:
		failure.Reason, failure.Detail = "OPERATION_FAILED", "A statement was cancelled."
	default:
		failure.Reason = "OPERATION_FAILED"
		failure.Detail = fmt.Sprintf("The request failed with %d (%s).", reported.number, reported.state)
	}
	return failure
}

// A lostConnection is the driver's error for a statement after which the server no longer answers.
type lostConnection struct{ error }

func (e lostConnection) Unwrap() error { return e.error }

// A mysqlError is an error that the server has reported.
type mysqlError struct {
	number         uint16
	state, message string
}

// mysqlErrorOf reads the fields of the driver's MySQLError, which has no methods for them. It returns nil for any other
// error.
func mysqlErrorOf(err error) *mysqlError {
	for ; err != nil; err = errors.Unwrap(err) {
		fields := reflect.Indirect(reflect.ValueOf(err))
		if fields.Kind() != reflect.Struct || fields.FieldByName("Number").Kind() != reflect.Uint16 {
			continue
		}
		reported := &mysqlError{number: uint16(fields.FieldByName("Number").Uint()), message: err.Error()}
		if field := fields.FieldByName("SQLState"); field.IsValid() {
			state, _ := field.Interface().([5]byte)
			reported.state = string(state[:])
		}
		return reported
	}
	return nil
}

func (e *mysqlError) isConflict() bool { return e.number == lockDeadlock || e.number == xaDeadlock }

func (e *mysqlError) isMissingRight() bool {
	return e.number == tableAccessDenied || e.number == columnAccessDenied
}

func (e *mysqlError) isOutage() bool { return strings.HasPrefix(e.state, "08") }

// refusal returns the cause by which one of the ticket's statements has failed on purpose, or "".
func (e *mysqlError) refusal() string {
	_, rest, _ := strings.Cut(e.message, "nemcon: ")
	cause, _, _ := strings.Cut(rest, "'")
	return cause
}
