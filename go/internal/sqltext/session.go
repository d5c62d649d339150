package sqltext

import (
	"slices"
	"strconv"
	"strings"
)

// A SavepointAction is what a statement does to a savepoint.
type SavepointAction int

// The three statements about savepoints.
const (
	Set SavepointAction = iota
	Release
	RollBackTo
)

// A Savepoint is a statement about a savepoint of the application.
type Savepoint struct {
	Action SavepointAction
	Name   string
}

// A Setting is a change by SET LOCAL or set_config.
type Setting struct{ Name, IsLocal Argument }

// An Argument is a constant or a parameter. It is neither if an expression computes it.
type Argument struct {
	Constant  string
	Parameter int // It counts from 1.
}

// harmlessCalls has what may stand before a parenthesis in a query that is sure not to write.
var harmlessCalls = strings.Fields(`select from join lateral on using where having by and or not in exists any all as
	distinct union over filter when then else values count sum min max avg coalesce cast lower upper now nullif least
	greatest length round extract date_trunc to_char array_agg string_agg concat row_number unnest current_setting`)

// settingAliases has the settings that SET names by other words.
var settingAliases = map[string]string{
	"time":    "timezone",
	"schema":  "search_path",
	"names":   "client_encoding",
	"session": "session_authorization",
	"xml":     "xmloption",
}

func (facts *Facts) addControl(statement tokens) {
	verb, name := statement[0], statement[len(statement)-1].value
	switch {
	case verb.isWord("savepoint"):
		facts.Savepoints = append(facts.Savepoints, Savepoint{Set, name})
	case verb.isWord("release"):
		facts.Savepoints = append(facts.Savepoints, Savepoint{Release, name})
	case verb.isWord("rollback") && (statement.at(1).isWord("to") || statement.at(2).isWord("to")):
		facts.Savepoints = append(facts.Savepoints, Savepoint{RollBackTo, name})
	case verb.isWord("begin", "start", "commit", "end", "rollback", "abort"),
		verb.isWord("prepare") && statement.at(1).isWord("transaction"):
		facts.Control = strings.ToUpper(verb.value)
	}
}

func (facts *Facts) addCallsAndSettings(statement tokens) {
	if statement[0].isWord("create", "alter") {
		return
	}
	for index, each := range statement {
		if each.isWord("set") && statement.at(index+1).isWord("local") {
			facts.addLocalSetting(statement[index+2:])
		}
		name := each.name()
		if name == "" || !statement.at(index+1).isSymbol("(") || slices.Contains(harmlessCalls, name) {
			continue
		}
		if statement.at(index-1).isSymbol(".") && statement.at(index-2).name() != "pg_catalog" {
			name = statement.at(index-2).name() + "." + name
		}
		facts.Calls = append(facts.Calls, name)
		if name != "set_config" {
			continue
		}
		if arguments, _ := statement.list(index+2, nil); len(arguments) == 3 {
			facts.Settings = append(facts.Settings, Setting{argumentOf(arguments[0]), argumentOf(arguments[2])})
		}
	}
}

// addLocalSetting takes the tokens after SET LOCAL.
func (facts *Facts) addLocalSetting(rest tokens) {
	name := rest.at(0).name()
	for index := 1; rest.at(index).isSymbol("."); index += 2 {
		name += "." + rest.at(index+1).name()
	}
	if alias, isAlias := settingAliases[name]; isAlias {
		name = alias
	}
	// A column may be called local, and the modes of a transaction end with its savepoint.
	if name != "" && name != "transaction" {
		facts.Settings = append(facts.Settings, Setting{Argument{Constant: name}, Argument{Constant: "true"}})
	}
}

func argumentOf(written tokens) Argument {
	if isCast := len(written) == 3 && written[1].isSymbol("::"); len(written) != 1 && !isCast {
		return Argument{}
	}
	switch first := written[0]; {
	case first.kind == parameter:
		position, _ := strconv.Atoi(first.value[1:])
		return Argument{Parameter: position}
	case first.kind == text, first.isWord("true", "false"):
		return Argument{Constant: first.value}
	}
	return Argument{}
}
