package sqltext

import "strings"

// lex splits a text by PostgreSQL's rules. It accepts any text, since the server reports what is malformed.
func lex(sql string) tokens {
	var all tokens
	for sql != "" {
		next, length := firstToken(sql)
		if next.kind != none {
			all = append(all, next)
		}
		sql = sql[length:]
	}
	return all
}

// firstToken returns a token of the kind none for a space or a comment.
func firstToken(sql string) (first token, length int) {
	switch char := sql[0]; {
	case strings.IndexByte(" \t\n\r\f\v", char) >= 0:
		return token{}, 1
	case strings.HasPrefix(sql, "--"):
		return token{}, skip(sql, 2, func(char byte) bool { return char != '\n' && char != '\r' })
	case strings.HasPrefix(sql, "/*"):
		return token{}, endOfComment(sql)
	case strings.HasPrefix(sql, "e'"), strings.HasPrefix(sql, "E'"):
		return quoted(text, sql, 1, true)
	case char == '\'':
		return quoted(text, sql, 0, false)
	case char == '"':
		return quoted(quotedName, sql, 0, false)
	case char == '$':
		return afterDollar(sql)
	case isLetter(char):
		length = skip(sql, 1, func(char byte) bool { return isLetter(char) || isDigit(char) || char == '$' })
		return token{word, strings.ToLower(sql[:length])}, length
	case isDigit(char):
		length = skip(sql, 1, isDigit)
		return token{number, sql[:length]}, length
	case strings.HasPrefix(sql, "::"):
		return token{symbol, "::"}, 2
	default:
		return token{symbol, sql[:1]}, 1
	}
}

func quoted(as kind, sql string, opening int, hasEscapes bool) (token, int) {
	quote := sql[opening : opening+1]
	for index := opening + 1; index < len(sql); index++ {
		switch {
		case hasEscapes && sql[index] == '\\', strings.HasPrefix(sql[index:], quote+quote):
			index++
		case sql[index] == quote[0]:
			return token{as, strings.ReplaceAll(sql[opening+1:index], quote+quote, quote)}, index + 1
		}
	}
	return token{as, sql[opening+1:]}, len(sql)
}

// afterDollar reads a parameter such as $1, or a text between two marks such as $body$.
func afterDollar(sql string) (token, int) {
	if length := skip(sql, 1, isDigit); length > 1 {
		return token{parameter, sql[:length]}, length
	}
	end := skip(sql, 1, func(char byte) bool { return isLetter(char) || isDigit(char) })
	if end == len(sql) || sql[end] != '$' {
		return token{symbol, "$"}, 1
	}
	mark := sql[:end+1]
	content, rest, _ := strings.Cut(sql[len(mark):], mark)
	return token{text, content}, len(sql) - len(rest)
}

func endOfComment(sql string) int {
	depth := 0
	for index := 0; index+1 < len(sql); index++ {
		switch sql[index : index+2] {
		case "/*":
			depth++
			index++
		case "*/":
			depth--
			index++
		}
		if depth == 0 {
			return index + 1
		}
	}
	return len(sql)
}

// skip returns the index of the first byte from an index on that accepts refuses.
func skip(sql string, from int, accepts func(byte) bool) int {
	for from < len(sql) && accepts(sql[from]) {
		from++
	}
	return from
}

// isLetter takes every byte beyond ASCII for a letter, as the server does.
func isLetter(char byte) bool {
	return char == '_' || char >= 0x80 || ('a' <= char|0x20 && char|0x20 <= 'z')
}

func isDigit(char byte) bool { return '0' <= char && char <= '9' }
