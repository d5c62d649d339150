package invalid.nemcon;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;

/**
 * Splits SQL into tokens by MySQL's rules, so that no word in a string or a comment counts. It
 * never throws.
 */
final class MySqlLexer {
  static final Token PARAMETER = new Token(Token.Kind.DATA, "?");

  /** The words that begin with a digit and are no names. */
  private static final Pattern NUMERAL = Pattern.compile("\\d+(e\\d*)?|0x[0-9a-f]+|0b[01]+");

  /** What sql_mode says about quotes. */
  record Mode(boolean hasAnsiQuotes, boolean hasEscapes) {
    static Mode of(String sqlMode) {
      var modes = List.of(sqlMode.split(","));
      return new Mode(modes.contains("ANSI_QUOTES"), !modes.contains("NO_BACKSLASH_ESCAPES"));
    }
  }

  /** A token, and where it stands in its text. */
  record Placed(Token token, int start, int end) {}

  private final String sql;
  private final Mode mode;
  private int at;

  /** Whether a comment with an exclamation mark is open, whose text the server runs. */
  private boolean isInCode;

  private MySqlLexer(String sql, Mode mode) {
    this.sql = sql;
    this.mode = mode;
  }

  static List<Placed> tokensOf(String sql, Mode mode) {
    var lexer = new MySqlLexer(sql, mode);
    var tokens = new ArrayList<Placed>();
    for (lexer.skipSpaceAndComments(); lexer.at < sql.length(); lexer.skipSpaceAndComments()) {
      var start = lexer.at;
      var token = lexer.next();
      tokens.add(new Placed(token, start, lexer.at));
    }
    return tokens;
  }

  private Token next() {
    var start = at;
    var first = sql.charAt(at++);
    if (first == '`' || (first == '"' && mode.hasAnsiQuotes())) {
      return new Token(Token.Kind.NAME, readQuoted(first, false).toLowerCase(Locale.ROOT));
    }
    if (first == '\'' || first == '"') {
      readQuoted(first, mode.hasEscapes());
      return new Token(Token.Kind.DATA, "");
    }
    if (first == '?') {
      return PARAMETER;
    }
    if (first != '@' && !isInName(first)) {
      return new Token(Token.Kind.SYMBOL, String.valueOf(first));
    }
    while (isInName(peek(0))) {
      at++;
    }
    // A variable is data, whatever its name.
    if (first == '@') {
      return new Token(Token.Kind.DATA, "");
    }
    var word = sql.substring(start, at).toLowerCase(Locale.ROOT);
    var isNumber = isDigit(first) && NUMERAL.matcher(word).matches();
    return isNumber ? new Token(Token.Kind.NUMBER, "") : new Token(Token.Kind.WORD, word);
  }

  private void skipSpaceAndComments() {
    while (at < sql.length()) {
      // Without a space after them, two dashes subtract a negative value.
      if (peek(0) == '#' || (sql.startsWith("--", at) && peek(2) <= ' ')) {
        skipPast("\n");
      } else if (take("/*!")) {
        isInCode = true;
        while (isDigit(peek(0))) {
          at++;
        }
      } else if (take("/*")) {
        skipPast("*/");
      } else if (isInCode && take("*/")) {
        isInCode = false;
      } else if (peek(0) <= ' ') {
        at++;
      } else {
        return;
      }
    }
  }

  private String readQuoted(char quote, boolean hasEscapes) {
    var start = at;
    while (at < sql.length()) {
      var next = sql.charAt(at++);
      if (next == quote && peek(0) != quote) {
        var single = String.valueOf(quote);
        return sql.substring(start, at - 1).replace(single + single, single);
      }
      if (next == quote || (hasEscapes && next == '\\')) {
        at++;
      }
    }
    at = sql.length();
    return sql.substring(start);
  }

  private void skipPast(String mark) {
    var found = sql.indexOf(mark, at);
    at = found < 0 ? sql.length() : found + mark.length();
  }

  private boolean take(String mark) {
    if (!sql.startsWith(mark, at)) {
      return false;
    }
    at += mark.length();
    return true;
  }

  private char peek(int distance) {
    return at + distance < sql.length() ? sql.charAt(at + distance) : '\0';
  }

  private static boolean isInName(char character) {
    return character == '_'
        || character == '$'
        || character >= 0x80
        || Character.isLetterOrDigit(character);
  }

  private static boolean isDigit(char character) {
    return character >= '0' && character <= '9';
  }
}
