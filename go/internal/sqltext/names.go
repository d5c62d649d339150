package sqltext

import "slices"

// longestTarget is the most tokens from UPDATE to SET, as in UPDATE ONLY database.schema.table * AS alias SET.
const longestTarget = 10

// withNamesQuoted turns the keywords that a statement uses as names into quoted names, so that no reader takes one
// for a clause. PostgreSQL reserves few words, and accepts even those beside a dot.
func withNamesQuoted(statement tokens) tokens {
	marked := slices.Clone(statement)
	earlier := map[string]bool{}
	for index, each := range statement {
		if each.kind != word {
			continue
		}
		near := func(distance int) token { return marked.at(index + distance) }
		if len(earlier) == 0 || isKeyword(each.value, near, earlier) {
			earlier[each.value] = true
		} else {
			marked[index].kind = quotedName
		}
	}
	return marked
}

func isKeyword(candidate string, near func(distance int) token, earlier map[string]bool) bool {
	before, after := near(-1), near(1)
	// The dots in 1. and .5 qualify nothing.
	if (before.isSymbol(".") && near(-2).kind != number) || (after.isSymbol(".") && near(2).kind != number) {
		return false
	}
	if before.isWord("as") && !earlier["create"] && !earlier["alter"] && !earlier["prepare"] {
		return false
	}
	beginsCode := before.isWord("begin", "then", "else", "loop")
	switch candidate {
	case "delete":
		return after.isWord("from") && !needsOperand(before)
	case "matched":
		return earlier["merge"]
	case "merge":
		return after.isWord("into")
	case "perform":
		return beginsCode && !earlier["join"]
	case "set":
		return !needsOperand(before) || (before.isWord("update") && near(-2).isWord("do", "then"))
	case "share":
		return before.isWord("for", "in") || near(-2).isWord("for")
	case "truncate":
		return beginsCode
	case "update":
		return isUpdate(near)
	case "values":
		return after.isSymbol("(") && !before.isWord("into")
	case "window":
		return near(2).isWord("as") && near(3).isSymbol("(")
	case "with":
		namesQuery := after.isWord("recursive") || near(2).isWord("as") || near(2).isSymbol("(")
		return namesQuery && !needsOperand(before) && !after.isWord("ordinality")
	}
	return true
}

// needsOperand reports whether a table or a value has to follow the token.
func needsOperand(t token) bool {
	return t.isSymbol(",", "=", "<", "+", "-", "|") || t.isWord("select", "distinct", "from", "join", "into", "update",
		"only", "table", "truncate", "set", "where", "on", "and", "or", "not")
}

func isUpdate(near func(distance int) token) bool {
	before := near(-1)
	switch {
	case before.isWord("for"), before.isWord("key") && near(-2).isWord("no"):
		return true
	case before.isWord("do", "then") && near(1).isWord("set"):
		return true
	case needsOperand(before):
		return false
	}
	for distance := 1; distance <= longestTarget; distance++ {
		next := near(distance)
		if distance > 1 && next.isWord("set") {
			return true
		}
		if next.name() == "" && !next.isSymbol(".", "*") {
			return false
		}
	}
	return false
}
