package nemcon

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// The requests and answers of this file are those of docs/internals/packages.md#beginning-a-transaction.

// mostValueBytes is more than any result that nemcon stores. Cut there, a longer one still fits into a request, and nemcon
// aborts with the name of its limit.
const mostValueBytes = 256 << 10

// process tells nemcon whose probes it has seen.
var process = rand.Text()

type target struct {
	Participant string `json:"participant"`
	Address     string `json:"address"`
}

type runBegin struct {
	Participant string     `json:"participant,omitzero"`
	Process     string     `json:"process"`
	LeftMs      int64      `json:"leftMs"`
	Key         string     `json:"key,omitzero"`
	KeyAt       string     `json:"keyAt,omitzero"`
	Fingerprint string     `json:"fingerprint,omitzero"`
	Protocol    string     `json:"protocol,omitzero"`
	Attempts    int        `json:"attempts,omitzero"`
	Calls       []target   `json:"calls,omitzero"`
	Past        string     `json:"past,omitzero"`
	Joins       *ownTicket `json:"joins,omitzero"`
}

// An ownTicket has come with a request in the middle of a chain.
type ownTicket struct {
	Ticket string `json:"ticket"`
	Call   string `json:"call"`
}

type callTicket struct {
	Ticket, Call string
	Probe        bool
	IsFutile     bool
}

type runAnswer struct {
	Next, Transaction, Run, Ticket string
	Tickets                        []callTicket

	Outcome, Value, Reason, Detail, Past   string
	IsRepeat, IsOwn, Retryable, MayOverlap bool
	AfterMs                                int64
}

type reportedAnswer struct {
	Status  int               `json:"status"`
	Headers map[string]string `json:"headers"`
	Accept  string            `json:"accept,omitzero"`
}

type reportedCall struct {
	target
	Ticket      string          `json:"ticket"`
	Method      string          `json:"method"`
	Path        string          `json:"path"`
	Accept      string          `json:"accept,omitzero"`
	Probe       *reportedAnswer `json:"probe,omitzero"`
	Answer      *reportedAnswer `json:"answer,omitzero"`
	IsUnreached bool            `json:"isUnreached,omitzero"`

	hasFailed bool // It has ended without an answer.
	isFutile  bool
}

// isSetback says whether the call has ended without a plain 2xx.
func (c reportedCall) isSetback() bool {
	if c.Answer == nil {
		return c.hasFailed
	}
	return c.Answer.Status >= 300 || c.Answer.Headers["nemcon-failure"] != "" || c.Answer.Headers["nemcon-rollback"] != ""
}

type runReport struct {
	Run         string          `json:"run"`
	LeftMs      int64           `json:"leftMs"`
	Calls       []reportedCall  `json:"calls,omitzero"`
	Unused      []string        `json:"unused,omitzero"`
	Failure     string          `json:"failure,omitzero"`
	IsClosing   bool            `json:"isClosing,omitzero"`
	Threw       string          `json:"threw,omitzero"`
	Response    *reportedAnswer `json:"response,omitzero"`
	IsUnstarted bool            `json:"isUnstarted,omitzero"`
	Value       string          `json:"value,omitzero"`
}

func (r runReport) mayCommit() bool { return r.Failure == "" && r.Threw == "" }

func reported(status int, header http.Header) *reportedAnswer {
	answer := &reportedAnswer{Status: status, Headers: map[string]string{}}
	for name := range header {
		if lower := strings.ToLower(name); strings.HasPrefix(lower, "nemcon-") {
			answer.Headers[lower] = header.Get(name)
		}
	}
	return answer
}

// A run has the tickets and the calls of one part. It judges nothing, since nemcon does that by its report.
type run struct {
	settings *settings
	deadline time.Time
	joins    *ownTicket // It is nil if this process has begun the transaction.

	transaction string // Its id, or "" for a malformed ticket. It is set before the work begins.

	mutex  sync.Mutex // It guards all that follows, also while nemcon is asked for a ticket.
	state  string     // It is empty until nemcon knows of the run.
	ahead  []target
	spare  []callTicket // One for each target of ahead.
	calls  []reportedCall
	isOver bool
}

// joiningRun takes the headers Nemcon-Ticket and Nemcon-Call.
func joiningRun(ticket, call string) *run {
	return &run{settings: currentSettings(), joins: &ownTicket{ticket, call}, transaction: transactionOfTicket(ticket)}
}

// leftMs is 0 only if the time is over.
func (r *run) leftMs() int64 {
	return max(0, (time.Until(r.deadline) + time.Millisecond - 1).Milliseconds())
}

// enter gives a call its ticket, and returns its index. Until update notes an answer, the call counts as failed.
func (r *run) enter(ctx context.Context, call reportedCall) (callTicket, int, *Failure) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.isOver {
		return callTicket{}, 0, &Failure{Reason: "NOT_ACTIVE", Detail: "The call has begun after the end of its work."}
	}
	ticket, failure := r.ticketFor(ctx, call)
	if failure != nil {
		return ticket, 0, failure
	}
	call.Ticket, call.isFutile = ticket.Ticket, ticket.IsFutile
	// A report has no room for every futile call, and only the first repeat of a call changes its verdict.
	if !call.isFutile || r.repeatsSentCall(call) {
		r.calls = append(r.calls, call)
	}
	return ticket, len(r.calls) - 1, nil
}

func (r *run) repeatsSentCall(call reportedCall) bool {
	for _, earlier := range slices.Backward(r.calls) {
		if earlier.target == call.target && earlier.Method == call.Method && earlier.Path == call.Path {
			return !earlier.isFutile
		}
	}
	return false
}

// ticketFor asks nemcon after any setback, since the call may then be futile.
func (r *run) ticketFor(ctx context.Context, call reportedCall) (ticket callTicket, failure *Failure) {
	to := call.target
	setbacks := slices.DeleteFunc(slices.Clone(r.calls), func(each reportedCall) bool { return !each.isSetback() })
	if at := slices.Index(r.ahead, to); at != -1 && len(setbacks) == 0 {
		ticket = r.spare[at]
		r.ahead, r.spare = slices.Delete(r.ahead, at, at+1), slices.Delete(r.spare, at, at+1)
		return ticket, nil
	}
	if r.state == "" {
		return r.join(ctx, to)
	}
	request := map[string]any{"run": r.state, "leftMs": max(1, r.leftMs()), "participant": to.Participant,
		"address": to.Address, "calls": len(r.calls)}
	if len(setbacks) > 0 {
		request["setbacks"], request["method"], request["path"] = setbacks, call.Method, call.Path
	}
	deadline := r.deadline
	// Only the caller who has begun the transaction knows its deadline.
	if r.joins != nil && time.Until(deadline) < abortPatience {
		deadline = time.Now().Add(abortPatience)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if failure = r.settings.server.ask(ctx, "/v1/runs/ticket", request, &ticket); failure != nil && failure.Retryable {
		// A ticket may have been given, so only another run can commit.
		failure.Reason = "RESOURCE_FAILED"
	}
	return ticket, failure
}

func (r *run) join(ctx context.Context, to target) (callTicket, *Failure) {
	r.deadline = time.Now().Add(defaultTimeout)
	ctx, cancel := context.WithDeadline(ctx, r.deadline)
	defer cancel()
	var opened runAnswer
	request := runBegin{Process: process, LeftMs: r.leftMs(), Calls: []target{to}, Joins: r.joins}
	if failure := r.settings.server.ask(ctx, "/v1/runs", request, &opened); failure != nil {
		return callTicket{}, failure
	}
	r.state = opened.Run
	return opened.Tickets[0], nil
}

func (r *run) update(at int, change func(*reportedCall)) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	change(&r.calls[at])
}

// report ends the run of a part that is closed. Its field Run is empty if nemcon has nothing to hear.
func (r *run) report(of *part) runReport {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.isOver = true
	report := runReport{Run: r.state, LeftMs: r.leftMs(), Calls: slices.Clone(r.calls)}
	for _, each := range r.spare {
		report.Unused = append(report.Unused, each.Ticket)
	}
	if failure := of.outcome().failure; failure != nil {
		report.Failure = failure.header()
	}
	return report
}

// end asks for as long as patience lasts, even if ctx has ended.
func (r *run) end(ctx context.Context, report runReport, patience time.Duration) (ending runAnswer, failure *Failure) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	report.Value = report.Value[:min(len(report.Value), mostValueBytes)]
	failure = r.settings.server.ask(ctx, "/v1/runs/end", report, &ending)
	if failure == nil || failure.Retryable {
		return ending, failure
	}
	// The parts would keep their locks until the timeout. If an earlier copy has committed, the answer says so.
	short := runReport{Run: report.Run, LeftMs: report.LeftMs, Failure: failure.header()}
	if r.settings.server.ask(ctx, "/v1/runs/end", short, &ending) != nil {
		return runAnswer{}, failure
	}
	return ending, nil
}

// leave reports the calls of a request in the middle of a chain, which has ended with threw or with response. The failure
// says that the transaction has aborted.
func (r *run) leave(of *part, threw string, response *reportedAnswer) (runAnswer, *Failure) {
	report := r.report(of)
	if report.Run == "" {
		return runAnswer{}, nil
	}
	// Only the caller who has begun the transaction knows its deadline.
	report.Threw, report.Response, report.LeftMs = threw, response, defaultTimeout.Milliseconds()
	ending, failure := r.end(of.request, report, abortPatience)
	if failure == nil && ending.Outcome != "open" {
		failure = &Failure{Reason: ending.Reason, Detail: ending.Detail}
	}
	return ending, failure
}
