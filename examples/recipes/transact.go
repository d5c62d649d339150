package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

type Object = map[string]any

// Answer is also the error for an abort or a refusal.
type Answer struct {
	Transaction, Outcome, Reason, Detail string
	Began                                int64
	Retryable                            bool
	Results                              []struct{ Rows [][]any }
}

func (a *Answer) Error() string { return a.Reason + ": " + a.Detail }

// A redirect would take the ticket to another host.
var client = http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

func post(ctx context.Context, path, key string, body Object) *Answer {
	data, err := json.Marshal(body)
	if err != nil {
		return &Answer{Reason: "INVALID_REQUEST", Detail: err.Error()}
	}
	request, err := http.NewRequestWithContext(ctx, "POST", os.Getenv("NEMCON_URL")+"/v1/transactions/"+path, bytes.NewReader(data))
	if err != nil {
		return &Answer{Reason: "ADDRESS_INVALID", Detail: err.Error()}
	}
	request.Header.Set("Content-Type", "application/json")
	if path == "begin" {
		request.Header.Set("Idempotency-Key", strconv.Quote(key))
	}
	var answer Answer
	response, err := client.Do(request)
	if err == nil {
		defer response.Body.Close()
		err = json.NewDecoder(response.Body).Decode(&answer)
	}
	if err != nil {
		return &Answer{Outcome: "unknown", Reason: "COORDINATOR_UNREACHABLE", Detail: err.Error()}
	}
	return &answer
}

// Tx is for one goroutine. After its first failure nothing commits, even if the function ignores the error.
type Tx struct {
	ctx    context.Context
	id     string
	ending *Answer
}

func (tx *Tx) Run(participant string, operation Object) ([][]any, error) {
	if tx.ending == nil {
		answer := post(tx.ctx, tx.id+"/branches/"+participant, "", Object{"operations": []Object{operation}})
		if len(answer.Results) == 1 {
			return answer.Results[0].Rows, nil
		}
		tx.ending = answer
	}
	return nil, tx.ending
}

// Call sends the request with a ticket, and returns the response's body. Any status but 2xx aborts.
func (tx *Tx) Call(participant string, request *http.Request) ([]byte, error) {
	rows, err := tx.Run(participant, Object{"ticket": Object{}})
	if err != nil {
		return nil, err
	}
	request = request.Clone(tx.ctx)
	request.Header.Set("Nemcon-Ticket", rows[0][0].(string))
	failed, cause := "it gave no answer.", ""
	if response, err := client.Do(request); err == nil {
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); err == nil && response.StatusCode < 300 {
			return body, nil
		}
		cause = response.Header.Get("Nemcon-Failure")
		failed = fmt.Sprintf("it answered %d. %s", response.StatusCode, cause)
	}
	tx.ending = post(tx.ctx, tx.id+"/branches/"+participant, "", Object{"operations": []Object{{"ticket": Object{"failed": failed}}}})
	tx.ending.Retryable = tx.ending.Retryable || strings.HasPrefix(cause, "CONFLICT ")
	return nil, tx.ending
}

func attempt(ctx context.Context, key string, begin Object, work func(*Tx) error) (*Answer, error) {
	begun := post(ctx, "begin", key, begin)
	if begun.Outcome != "" || begun.Reason != "" {
		return begun, nil
	}
	if begin["since"] == nil && begun.Began != 0 {
		begin["since"] = begun.Began // A retry names its first attempt.
	}
	tx := &Tx{ctx: ctx, id: begun.Transaction}
	defer func() {
		if tx.ending == nil || tx.ending.Outcome != "committed" {
			brief, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			defer cancel()
			post(brief, tx.id+"/abort", "", Object{})
		}
	}()
	if err := work(tx); err != nil && tx.ending == nil {
		return nil, err
	}
	if tx.ending == nil {
		tx.ending = post(ctx, tx.id+"/commit", "", Object{})
	}
	return tx.ending, nil
}

func Transact(ctx context.Context, key string, work func(*Tx) error) error {
	begin := Object{"keyAt": os.Getenv("NEMCON_PARTICIPANT")}
	for {
		answer, err := attempt(ctx, key, begin, work)
		if err != nil || answer.Outcome == "committed" {
			return err
		}
		if !answer.Retryable && answer.Outcome != "unknown" {
			return answer
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w, after %v", ctx.Err(), answer)
		case <-time.After(time.Duration(10+rand.Intn(200)) * time.Millisecond):
		}
	}
}
