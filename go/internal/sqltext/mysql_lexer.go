package sqltext

import (
	"regexp"
	"strings"
)

// numeral matches the words that begin with a digit and are no names.
var numeral = regexp.MustCompile(`^(\d+(e\d*)?|0x[0-9a-f]+|0b[01]+)$`)

// A span is where a token stands in its text.
type span struct{ start, end int }

// lex splits a text by MySQL's rules. It accepts any text, since the server reports what is malformed.
func (mode MySQL) lex(sql string) (all tokens, spans []span) {
	isInCode := false // Whether a comment /*! is open, whose text the server runs.
	for at := 0; at < len(sql); {
		var next token
		length := 2
		switch rest := sql[at:]; {
		case strings.HasPrefix(rest, "/*!"):
			isInCode, length = true, skip(rest, 3, isDigit)
		case isInCode && strings.HasPrefix(rest, "*/"):
			isInCode = false
		default:
			next, length = mode.firstToken(rest)
		}
		if next.kind != none {
			all, spans = append(all, next), append(spans, span{at, at + length})
		}
		at += length
	}
	return all, spans
}

// firstToken returns a token of the kind none for a space or a comment.
func (mode MySQL) firstToken(sql string) (first token, length int) {
	switch char := sql[0]; {
	case char <= ' ':
		return token{}, 1
	// Without a space after them, two dashes subtract a negative value.
	case char == '#', strings.HasPrefix(sql, "--") && (len(sql) == 2 || sql[2] <= ' '):
		return token{}, skip(sql, 1, func(char byte) bool { return char != '\n' })
	case strings.HasPrefix(sql, "/*"):
		_, rest, _ := strings.Cut(sql[2:], "*/")
		return token{}, len(sql) - len(rest)
	case char == '`', char == '"' && mode.hasANSIQuotes:
		return quoted(quotedName, sql, 0, false)
	case char == '\'', char == '"':
		return quoted(text, sql, 0, !mode.hasNoEscapes)
	case char == '?':
		return token{parameter, "?"}, 1
	case char == '@':
		// A variable is data, whatever its name.
		length = skip(sql, 1, isInMySQLName)
		return token{text, sql[:length]}, length
	case isInMySQLName(char):
		length = skip(sql, 1, isInMySQLName)
		value := strings.ToLower(sql[:length])
		if isDigit(char) && numeral.MatchString(value) {
			return token{number, value}, length
		}
		return token{word, value}, length
	default:
		return token{symbol, sql[:1]}, 1
	}
}

func isInMySQLName(char byte) bool { return isLetter(char) || isDigit(char) || char == '$' }
