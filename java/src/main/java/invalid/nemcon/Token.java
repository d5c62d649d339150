package invalid.nemcon;

import java.util.Arrays;
import java.util.List;
import java.util.Set;

/**
 * A piece of SQL.
 *
 * @param value a word or a name in lower case and without quotes, a symbol as written, and nothing
 *     of data
 */
record Token(Kind kind, String value) {
  /** Stands before the first token of a list and after its last. */
  static final Token NONE = new Token(Kind.NONE, "");

  /** A WORD may be a keyword, and a NAME is none. DATA is a string or a parameter. */
  enum Kind {
    WORD,
    NAME,
    DATA,
    NUMBER,
    SYMBOL,
    NONE
  }

  static Token at(List<Token> tokens, int index) {
    return index >= 0 && index < tokens.size() ? tokens.get(index) : NONE;
  }

  boolean isWord(String... words) {
    return kind == Kind.WORD && Arrays.asList(words).contains(value);
  }

  boolean isWordOf(Set<String> words) {
    return kind == Kind.WORD && words.contains(value);
  }

  boolean isSymbol(String... symbols) {
    return kind == Kind.SYMBOL && Arrays.asList(symbols).contains(value);
  }

  boolean canBeName() {
    return kind == Kind.WORD || kind == Kind.NAME;
  }

  boolean names(String name) {
    return canBeName() && value.equals(name);
  }
}
