package invalid.nemcon;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Set;

/** Walks through one statement, and notes the role of each table in it. */
final class TableReader {
  private static final Set<String> BEFORE_NAME = Set.of("only", "lateral", "table", "into");
  private static final Set<String> AFTER_TABLES =
      Set.of(
          "where group having window order limit offset fetch union except intersect returning values with"
              .split(" "));

  /** NAMED is a clause with OF. WEAK is FOR KEY SHARE, which lets updates pass. */
  private enum Lock {
    NONE,
    ALL,
    NAMED,
    WEAK
  }

  /** A statement, or what stands in one pair of parentheses. */
  private static final class Level {
    final List<String> sources = new ArrayList<>();
    final List<String> targets = new ArrayList<>();

    /** Whether FROM names tables here. It does not in EXTRACT(YEAR FROM day). */
    boolean isStatement;

    boolean overwrites;
    Lock lock = Lock.NONE;

    /** The list that a comma or a JOIN continues, or null in a clause that names no tables. */
    List<String> list;

    /** The list to which the next name belongs, or null. */
    List<String> next;
  }

  private final List<Token> tokens;
  private final List<Level> levels = new ArrayList<>();
  private final Deque<Level> around = new ArrayDeque<>();
  private Level level;
  private int at;

  TableReader(List<Token> tokens) {
    this.tokens = tokens;
  }

  void addTo(Tables tables) {
    beginLevel();
    for (; at < tokens.size(); at++) {
      var token = near(0);
      if (token.kind() == Token.Kind.SYMBOL) {
        readSymbol(token);
      } else if (token.kind() != Token.Kind.WORD || !readKeyword(token.value())) {
        readName(token);
      }
    }
    for (var each : levels) {
      var isCovered =
          each.lock == Lock.ALL || (each.lock == Lock.NAMED && each.sources.size() == 1);
      if (!isCovered) {
        tables.reads().addAll(each.sources);
      }
      if (each.lock != Lock.NONE) {
        tables.locks().addAll(each.sources);
      }
      tables.writes().addAll(each.targets);
      if (each.overwrites) {
        tables.overwrites().addAll(each.targets);
      }
    }
  }

  private void readSymbol(Token symbol) {
    if (symbol.isSymbol(",")) {
      level.next = level.list;
    } else if (symbol.isSymbol(")", "]") && !around.isEmpty()) {
      level = around.pop();
    } else if (symbol.isSymbol("(", "[")) {
      var outer = level;
      around.push(outer);
      beginLevel();
      // Parentheses in place of a table hold a join, unless a SELECT follows.
      beginList(outer.next);
      outer.next = null;
    }
  }

  private void readName(Token token) {
    // Of schema.table only the last name counts.
    if (token.canBeName() && near(1).isSymbol(".")) {
      return;
    }
    var isFunction = level.next == level.list && near(1).isSymbol("(");
    if (level.next != null && token.canBeName() && !isFunction) {
      level.next.add(token.value());
    }
    level.next = null;
  }

  /** Returns false if the word is a name. */
  private boolean readKeyword(String word) {
    var beginsQuery = at == 0 || near(-1).isSymbol("(", ")") || near(-1).isWord("union", "all");
    if (word.equals("table") && beginsQuery) {
      level.next = level.sources;
      return true;
    }
    return (level.next != null && BEFORE_NAME.contains(word)) || readClause(word);
  }

  private boolean readClause(String word) {
    switch (word) {
      case "select" -> beginStatement(null);
      case "join" -> level.next = level.list;
      case "from" -> readFrom();
      case "truncate" -> beginStatement(level.targets);
      case "update", "share" -> readUpdateOrLock();
      case "set" -> readAssignments();
      case "using" -> {
        if (!near(1).isSymbol("(")) {
          beginList(level.sources);
        }
      }
      case "into" -> {
        beginStatement(null);
        level.next = level.targets;
      }
      default -> {
        if (!AFTER_TABLES.contains(word)) {
          return false;
        }
        beginList(null);
      }
    }
    return true;
  }

  private void readFrom() {
    if (near(-1).isWord("delete") && !level.isStatement) {
      beginStatement(level.targets);
    } else if (level.isStatement && !near(-1).isWord("distinct")) {
      beginList(level.sources);
    }
  }

  private void readUpdateOrLock() {
    var isShare = near(0).isWord("share");
    if (near(-1).isWord("for", "key")) {
      level.lock = near(1).isWord("of") ? Lock.NAMED : Lock.ALL;
      if (isShare && near(-1).isWord("key")) {
        level.lock = Lock.WEAK;
      }
      beginList(null);
    } else if (!isShare && !level.isStatement && !near(-1).isWord("on")) {
      beginStatement(level.targets);
    }
  }

  private void readAssignments() {
    if (level.list != level.targets && !near(-1).isWord("update")) {
      return;
    }
    level.overwrites |= new Assignments(tokens, at + 1, this::followsAssignments).overwrite();
    beginList(null);
  }

  private boolean followsAssignments(int index) {
    var token = tokens.get(index);
    if (token.isWord("when")) {
      return Token.at(tokens, index + 1).isWord("matched")
          || Token.at(tokens, index + 2).isWord("matched");
    }
    return token.isWord("from", "where", "returning")
        && !Token.at(tokens, index - 1).isWord("distinct");
  }

  private void beginLevel() {
    level = new Level();
    levels.add(level);
  }

  private void beginStatement(List<String> list) {
    level.isStatement = true;
    beginList(list);
  }

  private void beginList(List<String> list) {
    level.list = list;
    level.next = list;
  }

  private Token near(int distance) {
    return Token.at(tokens, at + distance);
  }
}
