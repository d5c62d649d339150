package nemcon

import "strings"

const longestFailureHeader = 300

// A Failure says why the work under a ticket was rolled back. The first one ends all of that work, whatever the
// handler does with the error. [Middleware] reports it in the header Nemcon-Failure.
type Failure struct {
	// Reason is one of nemcon's stable reasons. After CONFLICT the caller runs the transaction again.
	Reason string
	// Detail is for people, and has no data of rows.
	Detail string

	cause           error
	isUnknownTicket bool
}

// Error returns the reason and the detail.
func (f *Failure) Error() string { return "nemcon: " + f.Reason + " " + f.Detail }

// Unwrap returns the driver's error, if that was the cause.
func (f *Failure) Unwrap() error { return f.cause }

func refusal(detail string) *Failure { return &Failure{Reason: "INVALID_REQUEST", Detail: detail} }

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
