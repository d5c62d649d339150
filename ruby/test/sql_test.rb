# frozen_string_literal: true

require "minitest/autorun"
require "yaml"
require_relative "../lib/nemcon/sql"

# The reader of SQL, on the statements that all languages share, and on those that only this gem judges.
class SqlTest < Minitest::Test
  Sql = Nemcon.const_get(:Sql)
  SHARED = YAML.load_file(File.expand_path("../../test/contract/statements.yaml", __dir__))

  def test_the_tables_of_the_shared_statements
    SHARED.each { assert_tables _1, _1["sql"] }
  end

  def test_comments_and_data_change_no_table
    noise = ["'a''; COMMIT FROM t'", "E'\\' FOR UPDATE'", "$q$ $$ ' FROM t $q$", "'\xff é'"]
    SHARED.reject { _1.key?("dialect") }.product(noise).each do |entry, data|
      text = entry["sql"].b.gsub("'a'") { data.b }.sub(" ", " /* /* ' */ FROM t */ -- FOR UPDATE\n")
      assert_tables entry, text
    end
  end

  def test_a_stored_value_is_guarded_beside_any_relative_column
    %w[lock_version sold].each do |column|
      assert_predicate postgres("UPDATE t SET a = $1, #{column} = #{column} + 1"), :overwrites?
    end
  end

  def test_what_can_not_run_under_a_ticket
    {
      "SELECT 1; end" => "END", "/* a */ ROLLBACK TRANSACTION" => "ROLLBACK", "SET LOCAL a = 1" => "SET LOCAL",
      'SELECT pg_catalog."set_config"($1, $2, true)' => "set_config", "NOTIFY a" => "NOTIFY",
      "SELECT pg_try_advisory_lock_shared(1)" => "pg_try_advisory_lock_shared"
    }.each { |text, name| assert_equal name, postgres(text).unsupported, text }
    ["ROLLBACK WORK TO a", "SELECT 'COMMIT', pg_advisory_xact_lock(1), set_config", "DO $$ BEGIN; END $$", "", "'"]
      .each { assert_nil postgres(_1).unsupported, _1 }
  end

  def test_only_a_lone_savepoint_statement_counts_as_one
    texts = ["SAVEPOINT a;", "ROLLBACK TO a", "RELEASE a; COMMIT", "ROLLBACK"]
    assert_equal([true, true, false, false], texts.map { postgres(_1).savepoint? })
  end

  def test_a_locking_read_or_one_of_the_catalog_does_not_arm_the_guard
    texts = ["TABLE t", "SELECT 1 FROM t FOR UPDATE", "SELECT 1 FROM pg_class"]
    assert_equal([true, false, false], texts.map { postgres(_1).reads? })
  end

  def test_whatever_is_no_query_may_write
    ["CALL p()", "SELECT 1; DROP TABLE t", "SELECT 1 INTO t", "WITH a AS (DELETE FROM t) SELECT 1"]
      .each { assert postgres(_1).may_write?, _1 }
    ["(SELECT t.update, 'delete' FROM t)", "SHOW a", "BEGIN"].each { refute postgres(_1).may_write?, _1 }
  end

  def test_what_can_not_run_on_mysql
    {
      "SELECT 1; SELECT 2" => "Several statements in one text", "USE other" => "USE",
      "SELECT /*! get_lock('a', 1) */" => "GET_LOCK"
    }.each { |text, name| assert_equal name, Sql::Mysql.new(text).unsupported, text }
    ["SELECT 'get_lock(1)' /* ; USE other */", "SET TRANSACTION READ ONLY"]
      .each { assert_nil Sql::Mysql.new(_1).unsupported, _1 }
  end

  private

  def postgres(text) = Sql.new(text, :postgres)

  def assert_tables(entry, text)
    tables = Sql.new(text, entry.fetch("dialect", "postgres").to_sym).tables
    %w[reads locks writes overwrites].each do |list|
      assert_equal entry.fetch(list, []), tables.public_send(list).sort, "#{list} of #{text}"
    end
  end
end
