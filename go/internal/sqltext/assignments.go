package sqltext

import (
	"regexp"
	"slices"
)

var changeTimeColumn = regexp.MustCompile("^(last_?|date_?)?(updated?|modified)_?(at|on|date|time)?$")

// assignmentsAt takes the index of the token after SET, and also returns that of the token after the assignments.
func assignmentsAt(statement tokens, from int) ([]tokens, int) {
	return statement.list(from, func(index int) bool {
		if statement.at(index - 1).isWord("distinct") {
			return false
		}
		isArmOfMerge := statement.at(index+1).isWord("matched") || statement.at(index+2).isWord("matched")
		return statement[index].isWord("from", "where", "returning") || (statement[index].isWord("when") && isArmOfMerge)
	})
}

// isOverwrite tells an update that stores values of the application from one that computes them from the row. One
// stored value is enough, also beside a relative one. The time of the last change does not count, since ORMs add it to
// free = free - 1.
func isOverwrite(assignments []tokens) bool {
	for _, assignment := range assignments {
		sign := slices.IndexFunc(assignment, func(each token) bool { return each.isSymbol("=") })
		columns, value := columnsIn(assignment[:max(sign, 0)]), assignment[sign+1:]
		isRelative := computes(value) && usesOldValue(value, columns)
		if !isRelative && slices.ContainsFunc(value, isData) && slices.ContainsFunc(columns, isDataColumn) {
			return true
		}
	}
	return false
}

func columnsIn(target tokens) (columns []string) {
	for index, each := range target {
		if each.name() != "" && !target.at(index+1).isSymbol(".") {
			columns = append(columns, each.name())
		}
	}
	return columns
}

func isDataColumn(name string) bool { return !changeTimeColumn.MatchString(name) }

// computes is false for a value that is only chosen or converted, as in note = coalesce($1, note).
func computes(value tokens) bool {
	for index, each := range value {
		isCall := each.kind != symbol && value.at(index+1).isSymbol("(")
		chooses := each.isWord("coalesce", "nullif", "if", "ifnull", "cast", "when", "then", "else", "in", "and", "or",
			"values")
		if each.isSymbol("+", "-", "*", "/", "%", "|", "&", "#", "^") || (isCall && !chooses) {
			return true
		}
	}
	return false
}

func usesOldValue(value tokens, columns []string) bool {
	for index, each := range value {
		if slices.Contains(columns, each.name()) && isOldValue(value, index) {
			return true
		}
	}
	return false
}

func isOldValue(value tokens, index int) bool {
	before, after := value.at(index-1), value.at(index+1)
	if before.isSymbol(".") {
		if value.at(index-2).name() == "excluded" {
			return false
		}
		before = value.at(index - 3)
	}
	// A type, a function or a table may have the column's name.
	isOtherName := before.isSymbol("::") || before.isWord("as") || after.isSymbol("(", ".")
	// ORMs write several rows back at once, as CASE WHEN id = 1 THEN 5 ELSE free END.
	isUnchanged := before.isWord("else") && after.isWord("end")
	return !isOtherName && !isUnchanged
}

// isData also takes a dot, since a qualified name may stand for a list of values that the statement joins.
func isData(t token) bool {
	if t.name() == "" {
		return t.kind != symbol || t.value == "."
	}
	return t.isWord("true", "false", "null", "values")
}
