# frozen_string_literal: true

require "minitest/autorun"
require_relative "../lib/nemcon/sql"

# The reader skips most of a list of constants. A comment after each comma makes it read every token.
class ListsTest < Minitest::Test
  Sql = Nemcon.const_get(:Sql)
  READERS = [[:postgres], [:sqlite], [:mysql, []], [:mysql, ["ANSI_QUOTES"]], [:mysql, ["NO_BACKSLASH_ESCAPES"]]].freeze
  CONSTANTS = ["1", "-2", "3.5", "-.5", "1.0e-05", "2E+9", "?", "'a'", "'it''s (?)'", "x'0a'", "NULL", "true", "FALSE",
               "DEFAULT", "CURRENT_TIMESTAMP", "CURRENT_TIMESTAMP(6)", "now()", "STRFTIME('%f', 'NOW')"].freeze
  OTHERS = ["$1", ":a", "'\\'", "'\\''", "E'\\''", '"a"', "`?`", "a", "nullable", "1 2", "--1\n", "a + 1", "(1)", ";",
            "(SELECT a FROM u)", "get_lock(1)", "set_config(1)", "/*! 1 */", ")", "(", "'\xff'", ""].freeze
  STATEMENTS = [
    "INSERT INTO t VALUES @", "INSERT INTO t VALUES @ AS n ON DUPLICATE KEY UPDATE a = n.a IN (@)",
    "INSERT INTO t VALUES @ ON CONFLICT (a) DO UPDATE SET a = a IN (@)", "UPDATE t SET a = a IN (@) WHERE b IN (@)",
    "UPDATE t SET a = coalesce(@), b = ? WHERE c = ?", 'UPDATE t SET "null" = f(@)', "DELETE FROM t WHERE a IN (@)",
    "UPDATE t SET a = v.a FROM (VALUES @) v", "SELECT @ FROM t WHERE a IN (@)", "SELECT 1 FROM @ FOR UPDATE OF t", "@"
  ].freeze

  def test_a_list_gives_the_facts_that_its_tokens_give
    @random = Random.new(1)
    1500.times do
      reader = draw(READERS)
      text = draw(STATEMENTS).b.gsub("@") { draw_list }
      assert_equal facts(text.gsub("¦".b, ",/**/"), *reader), facts(text.gsub("¦".b, ","), *reader), text.inspect
    end
  end

  def test_a_long_list_has_few_tokens
    row = CONSTANTS.join(", ")
    READERS.product([row, "(#{row})"]).each do |reader, item|
      text = "INSERT INTO t VALUES (#{[item] * 1000 * ", "})"
      assert_operator Sql::Lexer.new(text, *reader).tokens.size, :<, 2000
    end
  end

  def test_the_guard_gets_its_values_from_long_lists
    list = ["?, '?'"] * 10_000 * ", "
    sql = Sql::Mysql.new("UPDATE t SET a = f(#{list}) WHERE b IN (#{list})")
    assert_equal ["SELECT 1 FROM t WHERE b IN (#{list})", [*10_001..20_000]], sql.overwritten_rows([*1..20_000])
  end

  def test_a_large_value_ends_at_its_quote
    READERS.each do |reader|
      text = "SELECT 1, '#{"a''\\\\ FROM u" * 50_000}', 2 FROM t"
      assert_equal ["t"], Sql.new(text, *reader).tables.reads
    end
  end

  private

  def draw(list) = list.sample(random: @random)

  def draw_list
    kinds = Array.new(draw([1, 2, 5])) { draw(draw([CONSTANTS, CONSTANTS, CONSTANTS, OTHERS])).b }
    items = -> { Array.new(draw([1, 3, 6])) { draw(kinds) }.join(draw(["¦", "¦ ", " ¦\n"]).b) }
    draw([true, false]) ? items.call : Array.new(4) { "(#{items.call})" }.join("¦ ".b)
  end

  def facts(text, dialect, modes = nil)
    sql = dialect == :mysql ? Sql::Mysql.new(text, modes) : Sql.new(text, dialect)
    lists = %i[reads locks writes overwrites].map { sql.tables.public_send(_1).sort }
    all = [lists, *%i[unsupported savepoint? reads? inserts? may_write? writes?].map { sql.public_send(_1) }]
    dialect == :mysql ? all + mysql_facts(sql) : all
  end

  def mysql_facts(sql)
    rows, binds = sql.overwritten_rows([*1..100])
    [*%i[takes_snapshot? takes_locks? reads_snapshot? locks_part_of_join?].map { sql.public_send(_1) }, binds,
     *[sql.names, sql.calls, sql.written].map { _1.uniq.sort },
     *[rows, sql.with_shared_locks].map { _1&.b&.gsub(%r{\s|/\*\*/}, "") }]
  end
end
