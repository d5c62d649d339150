package nemcon

import (
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"
)

type (
	line  struct{ Price *big.Int }
	model struct{ ID uint }
	order struct {
		model
		Placed time.Time
		Lines  []line `json:",omitempty"`
		Notes  map[string]any
		total  int
	}
)

func TestARepeatGetsTheDigitsOfEachNumber(t *testing.T) {
	stored, err := storedForm(order{model: model{7}, Placed: time.Now(), Lines: []line{{big.NewInt(5)}},
		Notes: map[string]any{"id": int64(1790123456789012345), "all": []any{3, uint64(1 << 63), 0.5}}})
	repeat, _ := resultIn[order](stored)
	wanted := map[string]any{"id": int64(1790123456789012345), "all": []any{3.0, uint64(1 << 63), 0.5}}
	if err != nil || repeat.ID != 7 || !reflect.DeepEqual(repeat.Notes, wanted) {
		t.Errorf("got %v and %v", repeat, err)
	}
}

func TestAResultThatARepeatWouldNotGetIsRefusedWithItsField(t *testing.T) {
	for field, result := range map[string]order{
		"result.total":       {total: 5, Lines: []line{}},
		"result.Notes[line]": {Notes: map[string]any{"line": line{}}},
		"result.Notes[wait]": {Notes: map[string]any{"wait": time.Second}},
	} {
		if _, err := storedForm(result); err == nil || !strings.Contains(err.Error(), "another "+field+".") {
			t.Errorf("%s: got %v", field, err)
		}
	}
}
