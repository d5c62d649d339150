package nemcon

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const unmarkedDetail = "This service takes a write only with a ticket, or with the header Nemcon-Context: none. " +
	"Name it in the caller's services, call it in outside, or open the route by the option plain or NEMCON_PLAIN."

// minuteOfWarning is the minute since 1970 in which a refusal was last logged.
var minuteOfWarning atomic.Int64

// isUnmarkedWrite says whether a request without a ticket may have come from a client that its caller does not see.
func (db *database) isUnmarkedWrite(request *http.Request) bool {
	path := request.URL.Path
	if isSafe(request.Method) || request.Header.Get(contextHeader) == noTransaction ||
		strings.HasPrefix(path, "/grpc.health.") || strings.HasPrefix(path, "/grpc.reflection.") {
		return false
	}
	open := currentSettings().plain
	if len(open) == 0 {
		return db.participant == ""
	}
	return !slices.ContainsFunc(open, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

func refuseUnmarked(response http.ResponseWriter, request *http.Request) {
	if minute := time.Now().Unix() / 60; minuteOfWarning.Swap(minute) != minute {
		slog.WarnContext(request.Context(), "nemcon: a request was refused",
			"method", request.Method, "path", request.URL.Path, "detail", unmarkedDetail)
	}
	response.Header().Set(failureHeader, refusal(unmarkedDetail).header())
	http.Error(response, unmarkedDetail, http.StatusForbidden)
}
