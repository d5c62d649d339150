package sqltext

type lock int

const (
	noLock lock = iota
	lockOfAll
	lockOfNamed // The clause has OF.
	weakLock    // FOR KEY SHARE lets updates pass.
)

// A level is a statement, or what stands in one pair of parentheses.
type level struct {
	isStatement      bool // FROM names no table in EXTRACT(YEAR FROM day).
	sources, targets []string
	overwrites       bool
	lock             lock
	list             *[]string // A comma or a JOIN continues this list. It is nil in a clause without tables.
	next             *[]string // The next name belongs to this list.
}

func (l *level) beginList(list *[]string) { l.list, l.next = list, list }

func (l *level) beginStatement(list *[]string) {
	l.isStatement = true
	l.beginList(list)
}

// A tableWalk finds the tables that a statement reads, locks and writes.
type tableWalk struct {
	tokens  tokens
	levels  []*level
	around  []*level
	current *level
	// Malformed text must not be read again for each SET in it.
	endOfAssignments int
}

func (facts *Facts) addTables(statement tokens) {
	walk := tableWalk{tokens: statement}
	walk.beginLevel()
	for index, each := range statement {
		switch {
		case each.kind == symbol:
			walk.readSymbol(each.value)
		case each.kind == quotedName && statement.at(index+1).isSymbol("."):
			// Of schema.table only the last name counts.
		case each.kind != word || !walk.readKeyword(index):
			walk.readName(index)
		}
	}
	for _, each := range walk.levels {
		if isCovered := each.lock == lockOfAll || (each.lock == lockOfNamed && len(each.sources) == 1); !isCovered {
			facts.Reads = append(facts.Reads, each.sources...)
		}
		if each.lock != noLock {
			facts.Locks = append(facts.Locks, each.sources...)
		}
		if each.overwrites {
			facts.Overwrites = append(facts.Overwrites, each.targets...)
		}
		facts.Writes = append(facts.Writes, each.targets...)
	}
}

func (w *tableWalk) beginLevel() {
	w.current = &level{}
	w.levels = append(w.levels, w.current)
}

func (w *tableWalk) readSymbol(value string) {
	outer := w.current
	switch value {
	case ",":
		outer.next = outer.list
	case ")", "]":
		if last := len(w.around) - 1; last >= 0 {
			w.current, w.around = w.around[last], w.around[:last]
		}
	case "(", "[":
		w.around = append(w.around, outer)
		w.beginLevel()
		// Parentheses in place of a table hold a join, unless a SELECT follows.
		w.current.beginList(outer.next)
		outer.next = nil
	}
}

func (w *tableWalk) readName(index int) {
	current, name := w.current, w.tokens[index].name()
	isFunction := current.next == current.list && w.tokens.at(index+1).isSymbol("(")
	if current.next != nil && name != "" && !isFunction {
		*current.next = append(*current.next, name)
	}
	current.next = nil
}

// readKeyword returns false if the word is a name.
func (w *tableWalk) readKeyword(index int) bool {
	current := w.current
	before, keyword, after := w.tokens.at(index-1), w.tokens[index], w.tokens.at(index+1)
	switch {
	case keyword.isWord("table") && (index == 0 || before.isSymbol("(", ")") || before.isWord("union", "all")):
		current.next = &current.sources
	case current.next != nil && keyword.isWord("only", "lateral", "table"):
	case keyword.isWord("select", "perform"):
		current.beginStatement(nil)
	case keyword.isWord("join"):
		current.next = current.list
	case keyword.isWord("from"):
		w.readFrom(before)
	case keyword.isWord("using") && !after.isSymbol("("):
		current.beginList(&current.sources)
	case keyword.isWord("update", "share"):
		return w.readUpdateOrLock(index)
	case keyword.isWord("into"):
		current.beginStatement(nil)
		current.next = &current.targets
	case keyword.isWord("truncate") && index == 0:
		current.beginStatement(&current.targets)
	case keyword.isWord("set") && (current.list == &current.targets || before.isWord("update")):
		w.readAssignments(index + 1)
	case keyword.isWord("where", "group", "having", "window", "order", "limit", "offset", "fetch", "union", "except",
		"intersect", "returning", "values", "with"):
		current.beginList(nil)
	default:
		return false
	}
	return true
}

func (w *tableWalk) readFrom(before token) {
	switch current := w.current; {
	case before.isWord("delete") && !current.isStatement:
		current.beginStatement(&current.targets)
	case current.isStatement && !before.isWord("distinct"):
		current.beginList(&current.sources)
	}
}

func (w *tableWalk) readUpdateOrLock(index int) bool {
	current, before, isShare := w.current, w.tokens.at(index-1), w.tokens[index].isWord("share")
	if !before.isWord("for", "key") {
		if isShare || current.isStatement || before.isWord("on") {
			return false
		}
		current.beginStatement(&current.targets)
		return true
	}
	switch {
	case isShare && before.isWord("key"):
		current.lock = weakLock
	case w.tokens.at(index + 1).isWord("of"):
		current.lock = lockOfNamed
	default:
		current.lock = lockOfAll
	}
	current.beginList(nil)
	return true
}

func (w *tableWalk) readAssignments(from int) {
	if from < w.endOfAssignments {
		return
	}
	var assignments []tokens
	assignments, w.endOfAssignments = assignmentsAt(w.tokens, from)
	w.current.overwrites = w.current.overwrites || isOverwrite(assignments)
	w.current.beginList(nil)
}
