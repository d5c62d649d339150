package nemcon

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestARecordOfATransactionHasItsIDOnceAndNoSecret(t *testing.T) {
	var lines strings.Builder
	log := slog.New(LogHandler(slog.NewTextHandler(&lines, nil))).With("user", "ann")
	for _, ticket := range []string{"serve.0001.f0000012~secret", "a\nforged line~", "secret"} {
		ctx := withScope(t.Context(), &scope{part: &part{caller: joiningRun(ticket, "")}})
		log.InfoContext(Outside(ctx), "sold")
		log.InfoContext(ctx, "failed", logKey, TransactionID(ctx))
	}
	log.Info("idle")
	if text := lines.String(); strings.Count(text, "nemcon.transaction=serve.0001.f0000012\n") != 2 ||
		strings.Count(text, "serve.") != 2 || strings.Contains(text, "secret") || strings.Contains(text, "forged") {
		t.Error(text)
	}
}

func TestAFailureIsOneRecordWithItsReasonDetailAndID(t *testing.T) {
	var lines strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&lines, nil)))
	request := httptest.NewRequest(http.MethodPost, "/", nil)
	request.Header.Set(ticketHeader, "serve.0001.f0000012~secret")
	answerFailure(httptest.NewRecorder(), request, &Failure{Reason: "CONFLICT"})
	answerFailure(httptest.NewRecorder(), request, refusal("It is refused."))
	want := ` nemcon.transaction=serve.0001.f0000012 method=POST path=/ reason=INVALID_REQUEST detail="It is refused." `
	if text := lines.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, want) {
		t.Error(text)
	}
}
