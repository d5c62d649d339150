package invalid.nemcon;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.IntPredicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * Tells an UPDATE that stores values of the application from one that computes them from the row.
 */
final class Assignments {
  private static final Pattern CHANGE_TIME_COLUMN =
      Pattern.compile("(last_?|date_?)?(updated?|modified)_?(at|on|date|time)?");
  private static final String[] OPERATORS = {"+", "-", "*", "/", "%", "|", "&", "#", "^"};

  /** Before a parenthesis, these words only choose or convert a value. */
  private static final Set<String> CHOOSING =
      Set.of("coalesce nullif if ifnull cast when then else in and or values".split(" "));

  private final List<List<Token>> assignments = new ArrayList<>();
  private final int end;

  /**
   * @param from the index of the token after SET
   * @param beginsClause takes the index of a token outside of parentheses
   */
  Assignments(List<Token> statement, int from, IntPredicate beginsClause) {
    var start = from;
    var depth = 0;
    var at = from;
    for (; at < statement.size(); at++) {
      var token = statement.get(at);
      if (token.isSymbol("(", "[")) {
        depth++;
      }
      if (token.isSymbol(")", "]")) {
        depth--;
      }
      if (depth < 0 || (depth == 0 && beginsClause.test(at))) {
        break;
      }
      if (depth == 0 && token.isSymbol(",")) {
        assignments.add(statement.subList(start, at));
        start = at + 1;
      }
    }
    assignments.add(statement.subList(start, at));
    end = at;
  }

  /** Returns the index of the token after the assignments. */
  int end() {
    return end;
  }

  /**
   * One stored value is enough, also beside a relative one. The time of the last change does not
   * count, since ORMs add it to {@code free = free - 1}.
   */
  boolean overwrite() {
    for (var assignment : assignments) {
      var sign = assignment.indexOf(new Token(Token.Kind.SYMBOL, "="));
      var columns = columnsIn(assignment.subList(0, Math.max(sign, 0)));
      var value = assignment.subList(sign + 1, assignment.size());
      var isRelative =
          computes(value)
              && IntStream.range(0, value.size()).anyMatch(at -> isOldValue(value, at, columns));
      var isChangeTime = columns.stream().allMatch(CHANGE_TIME_COLUMN.asMatchPredicate());
      if (!isRelative && !isChangeTime && value.stream().anyMatch(Assignments::isData)) {
        return true;
      }
    }
    return false;
  }

  private static Set<String> columnsIn(List<Token> target) {
    var columns = new HashSet<String>();
    for (var at = 0; at < target.size(); at++) {
      if (target.get(at).canBeName() && !Token.at(target, at + 1).isSymbol(".")) {
        columns.add(target.get(at).value());
      }
    }
    return columns;
  }

  /** {@code note = coalesce(?, note)} names its column too, and computes nothing from it. */
  private static boolean computes(List<Token> value) {
    for (var at = 0; at < value.size(); at++) {
      var token = value.get(at);
      var isFunction =
          token.canBeName() && Token.at(value, at + 1).isSymbol("(") && !token.isWordOf(CHOOSING);
      if (isFunction || token.isSymbol(OPERATORS)) {
        return true;
      }
    }
    return false;
  }

  private static boolean isOldValue(List<Token> value, int at, Set<String> columns) {
    if (!value.get(at).canBeName() || !columns.contains(value.get(at).value())) {
      return false;
    }
    var isQualified = Token.at(value, at - 1).isSymbol(".");
    var before = Token.at(value, at - (isQualified ? 3 : 1));
    var after = Token.at(value, at + 1);
    var isProposed = isQualified && Token.at(value, at - 2).names("excluded");
    // A type, a function or a table may have the column's name.
    var isOtherName = before.isSymbol("::") || before.isWord("as") || after.isSymbol("(", ".");
    // ORMs write several rows back at once, as CASE WHEN id = 1 THEN 5 ELSE free END.
    var isUnchanged = before.isWord("else") && after.isWord("end");
    return !isProposed && !isOtherName && !isUnchanged;
  }

  private static boolean isData(Token token) {
    if (token.canBeName()) {
      return token.isWord("true", "false", "null", "values");
    }
    // A qualified name may stand for a list of values that the statement joins.
    return token.kind() != Token.Kind.SYMBOL || token.isSymbol(".");
  }
}
