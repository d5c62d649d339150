package nemcon

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"
)

const (
	defaultTimeout = 10 * time.Second
	// outcomePatience is how much longer a commit is asked for. It outlasts a failover.
	outcomePatience = 30 * time.Second
	// abortPatience is for a report without which the transaction aborts too.
	abortPatience = 5 * time.Second
	// mostTicketsAhead bounds what a run that makes fewer calls has to give back.
	mostTicketsAhead = 16
)

// ErrUnknownOutcome is in the chain of the only error of [Transact] after which the transaction may have committed.
// Repeat the work with the same key, or ask for the [Failure]'s transaction.
var ErrUnknownOutcome = errors.New("the transaction may have committed")

// expectedCalls has the []target of each function's latest run, so that its next begin brings their tickets.
var expectedCalls sync.Map

// A TransactOption is a setting for [Transact].
type TransactOption func(*transaction)

// WithKey makes the transaction take effect once, however often it is begun with this key. The key is stored in the
// transaction's own database.
func WithKey(key string) TransactOption {
	return func(t *transaction) { t.begin.Key, t.hasKey = key, true }
}

// WithFingerprint describes the request that the key stands for, such as its body. A repeat with another fingerprint
// fails with the reason KEY_REUSED.
func WithFingerprint(fingerprint string) TransactOption {
	return func(t *transaction) { t.begin.Fingerprint = fingerprint }
}

// WithKeyAt names the participant that stores the key. A transaction without a database needs it.
func WithKeyAt(participant string) TransactOption {
	return func(t *transaction) { t.begin.KeyAt = participant }
}

// WithAttempts lets the work run up to so many times, after a conflict or a restart of nemcon. It promises that the work
// can be repeated: no rollback reaches its variables, a stream that it has read, or a call to another provider.
func WithAttempts(most int) TransactOption {
	return func(t *transaction) { t.begin.Attempts = most }
}

// WithTimeout limits all runs together. The default is 10 seconds, and an earlier deadline of the context counts too.
func WithTimeout(timeout time.Duration) TransactOption {
	return func(t *transaction) { t.timeout = timeout }
}

// WithProtocol chooses the commit protocol, such as "3pc". The default is the coordinator's.
func WithProtocol(name string) TransactOption {
	return func(t *transaction) { t.begin.Protocol = name }
}

// Transact runs work in a transaction over db and all services that it calls by [Calls] or [Transport], and commits.
// The work runs once, unless [WithAttempts] allows more. The database is from [Enlist], or nil if the work has none.
//
// If work returns an error or panics, the transaction aborts. The result is nil only after a commit. It is the error of
// work if that has caused the abort, and otherwise a [*Failure].
//
// Within a transaction, work becomes a part of that one, and its error aborts the whole.
func Transact(ctx context.Context, db *sql.DB, work func(ctx context.Context) error, options ...TransactOption) error {
	_, err := transactionOf(db, work, options).transact(ctx, func(ctx context.Context) (string, error) {
		return "", work(ctx)
	})
	return err
}

// TransactValue is [Transact] for work with a result. Under a key the result is stored as JSON, and a repeat returns it.
// The transaction aborts if that would be another value. A number of the type any comes back as a float64, or as an
// int64 if it has too many digits.
func TransactValue[T any](ctx context.Context, db *sql.DB, work func(ctx context.Context) (T, error),
	options ...TransactOption) (T, error) {
	var result, nothing T
	t := transactionOf(db, work, options)
	earlier, err := t.transact(ctx, func(ctx context.Context) (_ string, err error) {
		if result, err = work(ctx); err != nil || !t.hasKey {
			return "", err
		}
		return storedForm(result)
	})
	switch {
	case err != nil:
		return nothing, err
	case earlier == "":
		return result, nil
	}
	stored, err := resultIn[T](earlier)
	if err != nil {
		return nothing, &Failure{Reason: "KEY_REUSED", cause: err,
			Detail: "A transaction with this key has committed a result of another type. Give each kind of work its own keys."}
	}
	return stored, nil
}

// A transaction is one call of Transact, with all its runs.
type transaction struct {
	db      *database // It is nil if the work has no database.
	site    uintptr   // The code of the work.
	begin   runBegin
	hasKey  bool
	timeout time.Duration
}

// A storedWork returns what is stored with the key.
type storedWork func(ctx context.Context) (value string, err error)

func transactionOf(db *sql.DB, work any, options []TransactOption) *transaction {
	t := &transaction{site: reflect.ValueOf(work).Pointer(), begin: runBegin{Process: process, Attempts: 1}, timeout: defaultTimeout}
	if db != nil {
		t.db = databaseOf(db)
		t.begin.Participant = t.db.participant
	}
	for _, apply := range options {
		apply(t)
	}
	return t
}

// transact returns the value of an earlier transaction with the key, or "" if work has committed.
func (t *transaction) transact(ctx context.Context, work storedWork) (earlier string, err error) {
	if around := partOf(ctx); around != nil && around.isWorking() {
		return "", t.joinPresent(ctx, around, work)
	}
	settings := currentSettings()
	if failure := cmp.Or(settings.mistake, t.mistake(ctx)); failure != nil {
		return "", failure
	}
	if ended := partOf(ctx); ended != nil {
		if err := ended.awaitCommit(ctx); err != nil {
			return "", err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	for {
		ending, ofRun := t.runOnce(ctx, &run{settings: settings, deadline: deadline}, work)
		// A begin that the deadline has cut off says less than the run before it.
		if err == nil || ending.Transaction != "" || ctx.Err() == nil {
			err = ofRun
		}
		if ending.Next != "again" || !sleep(ctx, time.Duration(ending.AfterMs)*time.Millisecond) {
			return ending.Value, err
		}
		t.begin.Past = ending.Past
	}
}

func (t *transaction) mistake(ctx context.Context) *Failure {
	switch current := scopeOf(ctx); {
	case current != nil && current.readOnly != nil:
		current.readOnly.hasRefusedWrite.Store(true)
		return missingTicket()
	case t.db != nil && t.begin.Participant == "":
		return misconfigured("The participant of this database is not known. Give Enlist the option " +
			"nemcon.WithParticipant, or set NEMCON_PARTICIPANT.")
	case t.begin.Attempts < 1:
		return refusal("WithAttempts takes a number of at least 1.")
	case t.hasKey && t.begin.Key == "":
		return refusal("The key is empty. Give the transaction one, or leave WithKey out.")
	}
	return nil
}

func (t *transaction) joinPresent(ctx context.Context, around *part, work storedWork) error {
	if t.hasKey {
		return around.fail(refusal("Work within a transaction can't have a key of its own. Give the key to the " +
			"caller who begins that transaction."))
	}
	hasSucceeded := false
	defer func() {
		if !hasSucceeded {
			around.setRollbackOnly()
		}
	}()
	_, err := work(ctx)
	hasSucceeded = err == nil
	return err
}

// runOnce also returns the error for the caller of Transact, in case that no further run follows.
func (t *transaction) runOnce(ctx context.Context, r *run, work storedWork) (ending runAnswer, err error) {
	opened, failure := t.open(ctx, r)
	if failure != nil {
		return runAnswer{}, failure
	}
	if opened.Next != "work" {
		return opened, errorAfter(opened, nil, nil)
	}
	own := joinOwn(ctx, t.db, opened.Ticket, r)
	isUnstarted := own.outcome().failure != nil
	// A panic leaves these as they are.
	threw, value, workErr := "panic", "", error(nil)
	var early func() (runAnswer, *Failure)
	if _, isPostgres := own.session.(*postgresSession); isPostgres && opened.MayOverlap {
		own.beforePrepare = func() { early = reportEarly(ctx, own, value) }
	}
	defer func() {
		own.close()
		report := r.report(own)
		if threw == "" && own.outcome().isRollbackOnly {
			threw = "SetRollbackOnly"
		}
		report.Threw, report.Value, report.IsUnstarted = threw, value, isUnstarted
		t.expect(report.Calls)
		ending = endOf(ctx, own, opened.Transaction, report, early)
		own.decide(ending)
		err = errorAfter(ending, workErr, own.outcome().failure)
	}()
	if !isUnstarted {
		within, end := withPart(ctx, &scope{context: unproxied, part: own})
		defer end()
		defer scopeOf(ctx).lendTo(own)()
		value, workErr = work(within)
	}
	if threw = typeOf(workErr); threw == "" {
		own.finish(true)
	}
	return
}

func (t *transaction) open(ctx context.Context, r *run) (opened runAnswer, failure *Failure) {
	request := t.begin
	known, _ := expectedCalls.Load(t.site)
	request.Calls, _ = known.([]target)
	request.LeftMs = max(1, r.leftMs())
	if failure = r.settings.server.ask(ctx, "/v1/runs", request, &opened); failure != nil || opened.Outcome == "aborted" {
		// The cause may be a service that this work does not call.
		expectedCalls.Delete(t.site)
	}
	r.transaction = opened.Transaction
	r.state, r.ahead, r.spare = opened.Run, slices.Clone(request.Calls), opened.Tickets
	return opened, failure
}

func (t *transaction) expect(calls []reportedCall) {
	var targets []target
	for _, call := range calls[:min(len(calls), mostTicketsAhead)] {
		targets = append(targets, call.target)
	}
	expectedCalls.Store(t.site, targets)
}

// reportEarly asks for the commit while the part prepares. It returns a function that waits for the answer.
func reportEarly(ctx context.Context, own *part, value string) func() (runAnswer, *Failure) {
	report := own.caller.report(own)
	report.Value, report.IsClosing = value, true
	answer := sync.OnceValues(func() (runAnswer, *Failure) { return own.caller.end(ctx, report, patienceFor(report)) })
	go answer()
	return answer
}

func patienceFor(report runReport) time.Duration {
	// After an abort the answer may still ask for another run.
	patience := max(time.Duration(report.LeftMs)*time.Millisecond, abortPatience)
	if report.mayCommit() {
		patience += outcomePatience
	}
	return patience
}

// answerTo sends the report, unless an early one has its answer. A failed PREPARE only explains an abort, since it may be its
// answer that was lost.
func answerTo(ctx context.Context, r *run, report runReport, early func() (runAnswer, *Failure)) (runAnswer, *Failure) {
	if early == nil {
		return r.end(ctx, report, patienceFor(report))
	}
	ending, failure := early()
	if ending.Outcome == "aborted" && report.Failure != "" {
		// nemcon ends the overlaps of a process whose PREPAREs fail, which an ended context is no sign of.
		report.IsClosing = ctx.Err() == nil
		if explained, unanswered := r.end(ctx, report, abortPatience); unanswered == nil {
			return explained, nil
		}
	}
	return ending, failure
}

// endOf reports the run. Without an answer it says what this process can know.
func endOf(ctx context.Context, own *part, id string, report runReport, early func() (runAnswer, *Failure)) runAnswer {
	mayCommit := early != nil || report.mayCommit()
	ending, failure := answerTo(ctx, own.caller, report, early)
	if failure == nil {
		return ending
	}
	ending = runAnswer{Transaction: id, Outcome: "aborted", Reason: failure.Reason, Detail: failure.Detail,
		IsOwn: report.Failure == "" && !mayCommit}
	if mayCommit {
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortPatience)
		defer cancel()
		if status, err := own.session.hasCommitted(bounded); err != nil || !status.Valid {
			ending.Outcome = "unknown"
		} else if status.Bool {
			ending.Outcome = "committed"
		}
	}
	return ending
}

func errorAfter(ending runAnswer, ofWork error, ofPart *Failure) error {
	failure := &Failure{Reason: ending.Reason, Detail: ending.Detail, Retryable: ending.Retryable,
		Transaction: ending.Transaction, cause: ofWork}
	switch {
	case ending.Outcome == "committed":
		return nil
	case ending.Outcome != "aborted":
		failure.Reason, failure.Retryable, failure.cause = "OUTCOME_UNKNOWN", false, ErrUnknownOutcome
		failure.Detail += " The transaction may have committed: ask by nemcon tx show " + ending.Transaction
	case ending.IsOwn && ofWork != nil:
		return ofWork
	case ofPart != nil:
		failure.cause = errors.Join(ofWork, ofPart)
	}
	return failure
}

// typeOf leaves out the error's text, since nemcon stores its account of an abort, and others can read that.
func typeOf(err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("%T", err)
}

// joinOwn returns a part without a session if the work has no database, or if it can't join.
func joinOwn(ctx context.Context, db *database, ticket string, r *run) *part {
	var own *part
	var failure *Failure
	if db != nil {
		own, failure = join(ctx, db, ticket, r)
	}
	if own == nil {
		own = newPart(ctx, nil, noSession{}, r)
		own.ending.failure = failure
	}
	// Its decision comes from nemcon's answer.
	own.decision.once.Do(func() {})
	return own
}

// decide runs the work that has waited for the decision. Without an outcome it goes on asking the database.
func (p *part) decide(ending runAnswer) {
	if ending.Outcome != "unknown" {
		p.decision.hasCommitted = ending.Outcome == "committed" && !ending.IsRepeat
		close(p.decision.known)
		p.runEffects(p.effects)
		return
	}
	go func() {
		p.decision.hasCommitted, p.decision.err = p.pollDecision()
		close(p.decision.known)
		p.runEffects(p.effects)
	}()
}

// A noSession gets no statement, since its part belongs to no database.
type noSession struct{ session }

func (noSession) prepare(context.Context) error { return nil }

func (noSession) close(context.Context) {}

func (noSession) failureOf(ctx context.Context, err error) *Failure {
	return failureOfConnection(ctx, err)
}

func (noSession) hasCommitted(context.Context) (sql.NullBool, error) {
	return sql.NullBool{}, errUnknownDecision
}
