package nemcon

import (
	"context"
	"database/sql/driver"
	"errors"
	"strings"
)

const longestFailureHeader = 300

// A Failure says why [Transact] has not committed, or why the work under a ticket was rolled back. The first one ends all
// of that work, whatever the handler does with the error. [Middleware] reports it in the header Nemcon-Failure.
type Failure struct {
	// Reason is one of nemcon's stable reasons. After CONFLICT another attempt may succeed.
	Reason string
	// Detail is for people, and has no data of rows.
	Detail string
	// Retryable says that Transact may succeed if it is called again.
	Retryable bool
	// Transaction is the id of the last run of Transact, if one has begun.
	Transaction string

	cause           error
	isUnknownTicket bool
}

// Error returns the reason and the detail, and the transaction's id if there is one.
func (f *Failure) Error() string {
	text := "nemcon: " + f.Reason + " " + f.Detail
	if f.Transaction == "" {
		return text
	}
	return text + " (transaction " + f.Transaction + ")"
}

// Unwrap returns the error of the driver or of the work, if there was one.
func (f *Failure) Unwrap() error { return f.cause }

func refusal(detail string) *Failure { return &Failure{Reason: "INVALID_REQUEST", Detail: detail} }

func refusedTicket(detail string) *Failure { return &Failure{Reason: "TICKET_REFUSED", Detail: detail} }

// failureOfConnection is for an error that the server has not reported. It takes the request's context.
func failureOfConnection(ctx context.Context, err error) *Failure {
	failure := &Failure{Reason: "RESOURCE_FAILED", Detail: "The request has no connection to its database.",
		cause: withoutRetry(err)}
	if ctx.Err() != nil {
		failure.Reason, failure.Detail = "OPERATION_FAILED", "The request's context has ended, as when its caller disconnects."
	}
	return failure
}

// withoutRetry hides driver.ErrBadConn, for which database/sql would send the statement again.
func withoutRetry(err error) error {
	if errors.Is(err, driver.ErrBadConn) {
		return errors.New("nemcon: the request has lost its connection: " + err.Error())
	}
	return err
}

func failureFromHeader(value string) *Failure {
	reason, detail, _ := strings.Cut(value, " ")
	return &Failure{Reason: reason, Detail: detail}
}

func (f *Failure) header() string {
	printable := strings.Map(func(char rune) rune {
		if char < ' ' || char > '~' {
			return '?'
		}
		return char
	}, f.Reason+" "+f.Detail)
	return printable[:min(len(printable), longestFailureHeader)]
}

// A lostUpdate is the guard's error. To the application it looks like a serialization failure.
type lostUpdate struct{ table string }

func (lostUpdate) SQLState() string { return "40001" }

func (e lostUpdate) Error() string {
	return "The request has read without a lock, and would overwrite a row of " + e.table +
		" that an undecided transaction held."
}
