package nemcon

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"slices"
)

// hasGraphQLErrors recognizes a GraphQL result with errors, or a batch that has one. Its status is 200.
func hasGraphQLErrors(body []byte) bool {
	if bytes.HasPrefix(body, []byte{0x1f, 0x8b}) {
		if reader, err := gzip.NewReader(bytes.NewReader(body)); err == nil {
			body, _ = io.ReadAll(reader)
		}
	}
	var parsed any
	if !bytes.Contains(body, []byte(`"errors"`)) || json.Unmarshal(body, &parsed) != nil {
		return false
	}
	if batch, isBatch := parsed.([]any); isBatch {
		return slices.ContainsFunc(batch, isFailedResult)
	}
	return isFailedResult(parsed)
}

func isFailedResult(result any) bool {
	errors, _ := fieldOf(result, "errors").([]any)
	return slices.ContainsFunc(errors, func(each any) bool { return fieldOf(each, "message") != nil })
}

func fieldOf(value any, name string) any {
	fields, _ := value.(map[string]any)
	return fields[name]
}
