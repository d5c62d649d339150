package invalid.nemcon;

import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * The tables that statements name, in lower case and without their schema. Views, functions and
 * triggers are not looked into.
 *
 * @param reads those read without a lock
 * @param locks those whose rows a clause such as FOR UPDATE locks
 * @param overwrites those in whose existing rows a statement stores values that do not follow from
 *     those rows
 */
record Tables(Set<String> reads, Set<String> locks, Set<String> writes, Set<String> overwrites) {
  static Tables of(List<List<Token>> statements) {
    var tables = new Tables(new HashSet<>(), new HashSet<>(), new HashSet<>(), new HashSet<>());
    for (var statement : statements) {
      new TableReader(Names.markedIn(statement)).addTo(tables);
    }
    return tables;
  }
}
