package nemcon

import (
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestARequestGoesToTheNextAddressOnlyIfThatMayHelp(t *testing.T) {
	for name, each := range map[string]struct {
		status       int
		body, reason string
		asked        []string
	}{
		"a standby":                     {503, `{"reason": "STANDBY", "retryable": true}`, "", []string{"first", "second", "second"}},
		"a load balancer with no nodes": {502, "<html>", "", []string{"first", "second", "second"}},
		"a refusal":                     {400, `{"reason": "INVALID_REQUEST"}`, "INVALID_REQUEST", []string{"first", "first"}},
		"another program":               {404, "<html>", "COORDINATOR_UNREACHABLE", []string{"first", "first"}},
	} {
		t.Run(name, func(t *testing.T) {
			var asked []string
			answering := func(name string, status int, body string) string {
				server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
					asked = append(asked, name)
					response.WriteHeader(status)
					_, _ = io.WriteString(response, body)
				}))
				t.Cleanup(server.Close)
				return server.URL
			}
			server, _ := serverOf(Config{URLs: []string{answering("first", each.status, each.body), answering("second", 200, "{}")}})
			for range 2 {
				reason := ""
				if failure := server.ask(t.Context(), "/v1/runs", runBegin{}, &runAnswer{}); failure != nil {
					reason = failure.Reason
				}
				if reason != each.reason {
					t.Errorf("found %q, wanted %q", reason, each.reason)
				}
			}
			if !slices.Equal(asked, each.asked) {
				t.Errorf("asked %v, wanted %v", asked, each.asked)
			}
		})
	}
}

func TestACopyCountsTheEarlierOnesThatNemconHasNotAnswered(t *testing.T) {
	var repeats []string
	nemcon := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		switch repeats = append(repeats, request.Header.Get("Nemcon-Repeat")); len(repeats) {
		case 1:
			http.Error(response, "<html>", http.StatusBadGateway)
		case 2:
			http.Error(response, `{"reason": "COORDINATOR_UNREACHABLE", "retryable": true}`, http.StatusServiceUnavailable)
		default:
			_, _ = io.WriteString(response, "{}")
		}
	}))
	defer nemcon.Close()
	server, _ := serverOf(Config{URLs: []string{nemcon.URL}})
	if failure := server.ask(t.Context(), "/v1/runs", runBegin{}, &runAnswer{}); failure != nil {
		t.Fatal(failure)
	}
	id, _, _ := strings.Cut(repeats[0], " ")
	wanted := regexp.MustCompile(strings.ReplaceAll(`^ID 0 \d+,ID 1 \d{3,},ID 1 \d{3,}$`, "ID", id))
	if !wanted.MatchString(strings.Join(repeats, ",")) {
		t.Errorf("found %q", repeats)
	}
}
