package nemcon

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// idleConnectionTimeout is below the time for which Node.js keeps a connection.
	idleConnectionTimeout = 4 * time.Second
	// silenceTimeout is how long one of several servers may be silent before the next one is asked.
	silenceTimeout = 3 * time.Second
	roundPause     = 100 * time.Millisecond
)

// A server is nemcon's HTTP API, at one or several addresses.
type server struct {
	addresses []string
	client    *http.Client
	token     string
	current   atomic.Int64 // The index of the address that has answered last.
}

// ask repeats a request at the next address for as long as that may help, or until ctx ends.
func (s *server) ask(ctx context.Context, path string, request, answer any) *Failure {
	if len(s.addresses) == 0 {
		return misconfigured("The address of nemcon is not known. Set NEMCON_URL, or call nemcon.Configure.")
	}
	var told *Failure
	id, first, unanswered := rand.Text(), time.Now(), 0
	for at, tries := int(s.current.Load()), 1; ; at, tries = (at+1)%len(s.addresses), tries+1 {
		bounded, cancel := ctx, func() {}
		if len(s.addresses) > 1 {
			bounded, cancel = context.WithTimeout(ctx, silenceTimeout)
		}
		repeat := fmt.Sprintf("%s %d %d", id, unanswered, time.Since(first).Milliseconds())
		isAnswered, failure := s.askAt(bounded, at, path, repeat, request, answer)
		cancel()
		if failure == nil || !failure.Retryable {
			return failure
		}
		if !isAnswered {
			unanswered++
		}
		// The end of the time says less than the failure before it.
		if told == nil || ctx.Err() == nil {
			told = failure
		}
		if ctx.Err() != nil || (tries%len(s.addresses) == 0 && !sleep(ctx, roundPause)) {
			return told
		}
	}
}

// askAt sends one copy of a request, with repeat as its header Nemcon-Repeat. It also says whether nemcon has answered.
func (s *server) askAt(ctx context.Context, at int, path, repeat string, request, answer any) (bool, *Failure) {
	address := s.addresses[at]
	status, body, err := s.post(ctx, address+path, repeat, request)
	if err != nil {
		return false, unreachable(address, err)
	}
	if status == http.StatusOK && json.Unmarshal(body, answer) == nil {
		s.current.Store(int64(at))
		return true, nil
	}
	var problem Failure
	if json.Unmarshal(body, &problem) == nil && problem.Reason != "" {
		return true, &problem
	}
	// A load balancer answers so while it has no server.
	failure := unreachable(address, fmt.Errorf("its answer with the status %d is not nemcon's", status))
	failure.Retryable = status >= http.StatusInternalServerError
	return false, failure
}

func (s *server) post(ctx context.Context, address, repeat string, request any) (int, []byte, error) {
	text, err := json.Marshal(request)
	if err != nil {
		return 0, nil, err
	}
	call, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(text))
	if err != nil {
		return 0, nil, err
	}
	call.Header.Set("Content-Type", "application/json")
	call.Header.Set("Nemcon-Repeat", repeat)
	if current := scopeOf(ctx); current != nil {
		current.origin.addTo(call.Header)
	}
	if s.token != "" {
		call.Header.Set("Authorization", "Bearer "+s.token)
	}
	response, err := s.client.Do(call)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return response.StatusCode, body, err
}

func unreachable(address string, err error) *Failure {
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	alert, _ := errors.AsType[*net.OpError](err)
	isOfTLS := isUntrusted || errors.Is(err, http.ErrSchemeMismatch) || (alert != nil && alert.Op == "remote error")
	remedy := "Check that nemcon serve runs at this address, and that the address has https if the server has TLS."
	if isOfTLS {
		remedy = "Check the address, NEMCON_TLS_AUTHORITY, NEMCON_TLS_CERTIFICATE and NEMCON_TLS_KEY."
	}
	detail := fmt.Sprintf("%s can't be asked: %s. %s", address, strings.TrimSuffix(err.Error(), "."), remedy)
	return &Failure{Reason: "COORDINATOR_UNREACHABLE", Detail: detail, Retryable: !isOfTLS, cause: err}
}

// sleep returns false if ctx has ended first.
func sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-time.After(pause):
		return true
	case <-ctx.Done():
		return false
	}
}
