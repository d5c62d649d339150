package sqltext

import (
	"slices"
	"strings"
)

type kind int

const (
	none kind = iota
	word
	quotedName
	text
	number
	parameter
	symbol
)

// A token has a word in lower case, a quoted name or a text without its quotes, and anything else as written.
type token struct {
	kind  kind
	value string
}

func (t token) isWord(words ...string) bool {
	return t.kind == word && slices.Contains(words, t.value)
}

func (t token) isSymbol(symbols ...string) bool {
	return t.kind == symbol && slices.Contains(symbols, t.value)
}

// name returns a word or a quoted name in lower case, and "" for any other token.
func (t token) name() string {
	if t.kind != word && t.kind != quotedName {
		return ""
	}
	return strings.ToLower(t.value)
}

type tokens []token

// at returns a token of the kind none for an index beyond either end.
func (ts tokens) at(index int) token {
	if index < 0 || index >= len(ts) {
		return token{}
	}
	return ts[index]
}

// list reads items with commas between them, up to their closing parenthesis or the token that isEnd accepts outside
// of parentheses. It also returns the index of the token after the list.
func (ts tokens) list(from int, isEnd func(index int) bool) (items []tokens, end int) {
	start, depth := from, 0
	for end = from; end < len(ts); end++ {
		switch {
		case ts[end].isSymbol("(", "["):
			depth++
		case ts[end].isSymbol(")", "]"):
			depth--
		}
		if depth < 0 || (depth == 0 && isEnd != nil && isEnd(end)) {
			break
		}
		if depth == 0 && ts[end].isSymbol(",") {
			items = append(items, ts[start:end])
			start = end + 1
		}
	}
	if start < end {
		items = append(items, ts[start:end])
	}
	return items, end
}

// statements splits the tokens at their semicolons, and leaves empty statements out.
func (ts tokens) statements() []tokens {
	var all []tokens
	start, isInBody := 0, false
	for index, each := range ts {
		before := ts.at(index - 1)
		switch {
		case each.isSymbol(";") && !isInBody:
			all = append(all, ts[start:index])
			start = index + 1
		// The body of a function in standard SQL has semicolons, and ends with END.
		case each.isWord("atomic") && before.isWord("begin") && ts[start].isWord("create"):
			isInBody = true
		case each.isWord("end") && (before.isSymbol(";") || before.isWord("atomic")):
			isInBody = false
		}
	}
	return slices.DeleteFunc(append(all, ts[start:]), func(each tokens) bool { return len(each) == 0 })
}
