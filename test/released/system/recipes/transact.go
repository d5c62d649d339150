// A client of the HTTP API that services have copied from released versions, so it has to keep working.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"os"
	"time"
)

type Object = map[string]any

// Answer is also the error for an abort or a refusal.
type Answer struct {
	Transaction, Outcome, Reason, Detail string
	Began                                int64
	Retryable                            bool
	Results                              []struct{ Rows [][]any }
	Value                                json.RawMessage
	cause                                error
}

func (a *Answer) Error() string { return a.Reason + ": " + a.Detail }
func (a *Answer) Unwrap() error { return a.cause }

// A redirect would take the ticket to another host.
var client = http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

func post(ctx context.Context, path string, body Object) (answer *Answer) {
	data, invalid := json.Marshal(body)
	request, err := http.NewRequestWithContext(ctx, "POST", os.Getenv("NEMCON_URL")+"/v1/transactions/"+path, bytes.NewReader(data))
	if err = errors.Join(invalid, err); err != nil {
		return &Answer{Reason: "INVALID_REQUEST", Detail: err.Error()}
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err == nil {
		defer response.Body.Close()
		err = json.NewDecoder(response.Body).Decode(&answer)
	}
	if err != nil {
		return &Answer{Outcome: "unknown", Reason: "COORDINATOR_UNREACHABLE", Detail: err.Error()}
	}
	return answer
}

// Tx is for one goroutine. After its first failure nothing commits, even if the function ignores the error.
type Tx struct {
	ctx    context.Context
	id     string
	ending *Answer
}

func (tx *Tx) Run(participant string, operation Object) ([][]any, error) {
	if tx.ending == nil {
		answer := post(tx.ctx, tx.id+"/branches/"+participant, Object{"operations": []Object{operation}})
		if len(answer.Results) == 1 {
			return answer.Results[0].Rows, nil
		}
		tx.ending = answer
	}
	return nil, tx.ending
}

// Invite gives work a ticket. The caller's own ORM needs one too, or its writes commit even if the transaction aborts.
func (tx *Tx) Invite(participant string, work func(ticket string) error) error {
	rows, err := tx.Run(participant, Object{"ticket": Object{}})
	if err != nil {
		return err
	}
	if err = work(rows[0][0].(string)); err == nil || tx.ending != nil {
		return err
	}
	failed := err.Error()
	var sql interface{ SQLState() string }
	if errors.As(err, &sql) && (sql.SQLState() == "40001" || sql.SQLState() == "40P01") {
		failed = "CONFLICT " + failed
	}
	tx.Run(participant, Object{"ticket": Object{"failed": failed}})
	tx.ending.cause = err
	return tx.ending
}

// Call sends the request with a ticket, and returns the response's body. Any status but 2xx aborts.
func (tx *Tx) Call(participant string, request *http.Request) (body []byte, err error) {
	err = tx.Invite(participant, func(ticket string) error {
		request = request.Clone(tx.ctx)
		request.Header.Set("Nemcon-Ticket", ticket)
		response, err := client.Do(request)
		if err != nil {
			return errors.New("it gave no answer")
		}
		defer response.Body.Close()
		if response.StatusCode >= 300 {
			return fmt.Errorf("%s (status %d)", response.Header.Get("Nemcon-Failure"), response.StatusCode)
		}
		body, err = io.ReadAll(response.Body)
		return err
	})
	return body, err
}

func attempt[T any](ctx context.Context, begin Object, work func(*Tx) (T, error)) (*Answer, error) {
	begun := post(ctx, "begin", begin)
	if begun.Outcome != "" || begun.Reason != "" {
		return begun, nil
	}
	if begin["since"] == nil {
		begin["since"] = begun.Began // A retry names its first attempt.
	}
	tx := &Tx{ctx: ctx, id: begun.Transaction}
	defer func() {
		if tx.ending == nil || tx.ending.Outcome != "committed" {
			brief, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			defer cancel()
			post(brief, tx.id+"/abort", Object{})
		}
	}()
	value, err := work(tx)
	if err != nil && tx.ending == nil {
		return nil, err
	}
	if tx.ending == nil {
		tx.ending = post(ctx, tx.id+"/commit", Object{"value": value})
		tx.ending.Value, _ = json.Marshal(value)
	}
	return tx.ending, nil
}

// Transact does not run work if the key has committed before, so work must set no variable outside itself.
func Transact(ctx context.Context, key string, work func(*Tx) error) error {
	_, err := TransactValue(ctx, key, func(tx *Tx) (any, error) { return nil, work(tx) })
	return err
}

// TransactValue returns the value of the run that has committed under the key, by way of JSON.
func TransactValue[T any](ctx context.Context, key string, work func(*Tx) (T, error)) (value T, err error) {
	begin := Object{"key": key, "keyAt": os.Getenv("NEMCON_PARTICIPANT")}
	for {
		answer, err := attempt(ctx, begin, work)
		if err == nil && answer.Value != nil && answer.Outcome == "committed" {
			err = json.Unmarshal(answer.Value, &value)
		}
		if err != nil || answer.Outcome == "committed" {
			return value, err
		}
		if !answer.Retryable && answer.Outcome != "unknown" {
			return value, answer
		}
		select {
		case <-ctx.Done():
			return value, fmt.Errorf("%w, after %v", ctx.Err(), answer)
		case <-time.After(time.Duration(10+rand.Intn(200)) * time.Millisecond):
		}
	}
}
