package invalid.nemcon;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;

/**
 * Walks through one statement of MySQL, and finds its blocks. All words that it looks for are
 * reserved, except beside a dot.
 */
final class MySqlBlocks {
  private static final Set<String> BEFORE_TABLE =
      Set.of("low_priority", "high_priority", "delayed", "ignore", "into", "lateral");
  private static final Set<String> AFTER_TABLES =
      Set.of("where group having window order limit into set values with update".split(" "));

  /** NAMED is a clause with OF. */
  enum Lock {
    NONE,
    ALL,
    NAMED
  }

  /** One SELECT, or the tables that a statement writes. The server's own tables do not count. */
  static final class Block {
    final List<String> tables = new ArrayList<>();
    final boolean isWrite;
    Lock lock = Lock.NONE;

    /** Whether it also names one of the server's own tables. */
    boolean hasCatalog;

    /** The index of its last token. */
    int last;

    private final Group within;

    private Block(boolean isWrite, Group within) {
      this.isWrite = isWrite;
      this.within = within;
    }

    /** Returns the UNION, EXCEPT or INTERSECT in whose operand it stands, or null. */
    String setOperator() {
      var around = within;
      while (around.setOperator == null && around.outer != null) {
        around = around.outer;
      }
      return around.setOperator;
    }
  }

  /** A statement, or what stands in one pair of parentheses. */
  private static final class Group {
    final Group outer;

    /** It is null in the arguments of a function, where FROM names no table. */
    Block block;

    /** The SELECT in the parentheses that have closed last, or null. */
    Block enclosed;

    /** Whether a comma or a JOIN leads to a further table. */
    boolean isInTables;

    boolean expectsTable;
    String setOperator;

    Group(Group outer) {
      this.outer = outer;
    }

    void setInTables(boolean isIn) {
      isInTables = isIn;
      expectsTable = isIn;
    }

    boolean hasOwnBlock() {
      return block != null && block.within == this;
    }

    /** Returns the one SELECT of which it consists, in any depth of parentheses, or null. */
    Block soleBlock() {
      if (setOperator != null) {
        return null;
      }
      return hasOwnBlock() ? block : enclosed;
    }
  }

  private final List<Token> tokens;
  private final List<Block> blocks = new ArrayList<>();
  private Group group = new Group(null);
  private int at;
  private int update = -1;
  private int set = -1;

  MySqlBlocks(List<Token> tokens) {
    this.tokens = tokens;
    for (; at < tokens.size(); at++) {
      var token = near(0);
      if (token.kind() == Token.Kind.SYMBOL) {
        readSymbol(token);
      } else if (token.kind() != Token.Kind.WORD || !readKeyword(token)) {
        readName(token);
      }
      if (group.hasOwnBlock()) {
        group.block.last = at;
      }
    }
  }

  List<Block> all() {
    return blocks;
  }

  /** Returns the index of the word UPDATE in an UPDATE, and otherwise -1. */
  int update() {
    return update;
  }

  /** Returns the index of the word SET in an UPDATE, and otherwise -1. */
  int set() {
    return set;
  }

  private void readSymbol(Token symbol) {
    var outer = group;
    if (symbol.isSymbol(",")) {
      group.expectsTable = group.isInTables;
    } else if (symbol.isSymbol(")") && group.outer != null) {
      group.outer.enclosed = group.soleBlock();
      group = group.outer;
    } else if (symbol.isSymbol("(")) {
      group = new Group(outer);
      // Parentheses in place of a table hold a join, unless a SELECT follows.
      if (outer.expectsTable) {
        group.block = outer.block;
        group.setInTables(true);
        outer.expectsTable = false;
      }
    }
  }

  /** Returns false if the word may be a name. */
  private boolean readKeyword(Token word) {
    var isVerb = group.outer == null && group.block == null;
    if (word.isWord("select", "table")) {
      beginBlock(false);
      group.expectsTable = word.isWord("table");
    } else if (word.isWord("insert", "replace") && at == 0) {
      beginBlock(true);
      group.expectsTable = true;
    } else if (word.isWord("update") && isVerb && !near(-1).isWord("key", "for")) {
      beginBlock(true);
      group.setInTables(true);
      update = at;
    } else if (word.isWord("delete") && isVerb) {
      beginBlock(true);
    } else if (word.isWord("union", "except", "intersect")) {
      group.setOperator = word.value().toUpperCase(Locale.ROOT);
      group.block = null;
      group.setInTables(false);
    } else if (locksEnclosedBlock(word)) {
      readLock(word, group.enclosed);
    } else if (group.block != null) {
      return readClause(word);
    }
    return true;
  }

  /** A locking clause may follow the parentheses around its SELECT. */
  private boolean locksEnclosedBlock(Token word) {
    var followsParentheses =
        word.isWord("lock")
            ? near(-1).isSymbol(")")
            : near(-1).isWord("for") && near(-2).isSymbol(")");
    return followsParentheses && !group.hasOwnBlock() && group.soleBlock() != null;
  }

  private boolean readClause(Token word) {
    if (near(-1).isWord("for") || word.isWord("lock")) {
      readLock(word, group.block);
    } else if (group.expectsTable && word.isWordOf(BEFORE_TABLE)) {
      return true;
    } else if (word.isWord("from")
        || (word.isWord("using") && group.isInTables && !near(1).isSymbol("("))) {
      group.setInTables(true);
    } else if (word.isWord("join", "straight_join")) {
      group.expectsTable = group.isInTables;
    } else if (word.isWordOf(AFTER_TABLES)) {
      if (word.isWord("set") && update >= 0 && group.outer == null && group.isInTables) {
        set = at;
      }
      group.setInTables(false);
    } else {
      return false;
    }
    return true;
  }

  /** The word after FOR may also belong to a hint, as in USE INDEX FOR ORDER BY. */
  private void readLock(Token word, Block block) {
    if (word.isWord("update", "share", "lock")) {
      group.setInTables(false);
      block.lock = near(1).isWord("of") ? Lock.NAMED : Lock.ALL;
    }
  }

  private void readName(Token name) {
    // Of database.table only the last name counts.
    if (!group.expectsTable || near(1).isSymbol(".")) {
      return;
    }
    group.expectsTable = false;
    var isFunction = group.isInTables && near(1).isSymbol("(");
    var isOfServer =
        near(-1).isSymbol(".")
            && (near(-2).names("information_schema") || near(-2).names("performance_schema"));
    group.block.hasCatalog |= isOfServer;
    if (name.canBeName() && !name.isWord("dual") && !isFunction && !isOfServer) {
      group.block.tables.add(name.value());
    }
  }

  private void beginBlock(boolean isWrite) {
    group.block = new Block(isWrite, group);
    group.setInTables(false);
    blocks.add(group.block);
  }

  private Token near(int distance) {
    return Token.at(tokens, at + distance);
  }
}
