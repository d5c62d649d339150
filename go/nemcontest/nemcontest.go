// Package nemcontest runs a real nemcon for the tests of code that calls [nemcon.Transact]. It needs the command nemcon
// on the PATH.
package nemcontest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"nemcon.invalid/nemcon"
)

// Options say which participants a [Cluster] has.
type Options struct {
	// Databases has the address of each participant's test database, such as postgres://app@127.0.0.1/orders_test.
	Databases map[string]string
	// Services has the participant of each address that the code calls, as in [nemcon.Config].
	Services map[string]string
	// Stubs is like Services, for callees that the test stubs. These get no probe, and need not join.
	Stubs map[string]string
}

// A Cluster is one nemcon serve, whose journals last only as long as it does.
type Cluster struct {
	// URL is its address, for NEMCON_URL of other processes.
	URL string

	input   io.WriteCloser
	answers *json.Decoder
	// end stops the process, and returns what it has complained of.
	end func() error
}

// Start runs a cluster until the test ends, and configures the process for it. Tests that call it can't be parallel.
func Start(t testing.TB, options Options) *Cluster {
	t.Helper()
	cluster, err := launch(options)
	if err != nil {
		t.Fatalf("nemcon does not start: %v. Install the command nemcon, and put it on the PATH.", err)
	}
	t.Cleanup(func() {
		if err := cluster.end(); err != nil && !t.Failed() {
			t.Error(err)
		}
	})
	cluster.awaitFresh(t)
	// Other processes of the test find it too, and the testing package refuses a parallel test for this.
	t.Setenv("NEMCON_URL", cluster.URL)
	services := map[string]string{}
	maps.Copy(services, options.Services)
	maps.Copy(services, options.Stubs)
	if err := nemcon.Configure(nemcon.Config{URLs: []string{cluster.URL}, Services: services}); err != nil {
		t.Fatal(err)
	}
	return cluster
}

// Reset forgets all idempotency keys, messages and locks, which emptying the tables does not reach.
func (c *Cluster) Reset(t testing.TB) {
	t.Helper()
	// If the process has ended, the missing answer says why.
	_, _ = io.WriteString(c.input, "reset\n")
	c.awaitFresh(t)
}

func (c *Cluster) awaitFresh(t testing.TB) {
	t.Helper()
	var answer struct {
		Address string
		Error   struct{ Message string }
	}
	if err := c.answers.Decode(&answer); err != nil || answer.Address == "" {
		ending := errors.Join(c.end(), err)
		t.Fatal("nemcon has ended: ", cmp.Or(answer.Error.Message, fmt.Sprint(ending)))
	}
	c.URL = "http://" + answer.Address
}

func launch(options Options) (*Cluster, error) {
	stubs := slices.Compact(slices.Sorted(maps.Values(options.Stubs)))
	command := exec.Command("nemcon", "serve", "--test", "--json", "--parts=allowed", "--stubs="+strings.Join(stubs, ","))
	for name, address := range options.Databases {
		command.Args = append(command.Args, name+"="+address)
	}
	var complaints strings.Builder
	command.Stderr = &complaints
	input, ofInput := command.StdinPipe()
	output, ofOutput := command.StdoutPipe()
	if err := errors.Join(ofInput, ofOutput, command.Start()); err != nil {
		return nil, err
	}
	end := sync.OnceValue(func() error {
		_ = input.Close()
		if err := command.Wait(); err != nil {
			return fmt.Errorf("%w %s", err, complaints.String())
		}
		return nil
	})
	return &Cluster{input: input, answers: json.NewDecoder(output), end: end}, nil
}
