# frozen_string_literal: true

require_relative "sql/assignments"
require_relative "sql/block"
require_relative "sql/keywords"
require_relative "sql/lexer"
require_relative "sql/lists"
require_relative "sql/mysql"
require_relative "sql/tables"

module Nemcon
  # What a text of SQL does, as far as its words tell. Views, functions and triggers are not looked into.
  class Sql
    # These statements and functions end the transaction, or have an effect that its savepoints can't reproduce.
    UNSUPPORTED_VERBS = %w[begin commit end abort rollback notify vacuum].freeze
    UNSUPPORTED_FUNCTION = /\A(set_config|pg_notify|pg_(try_)?advisory_lock\w*)\z/
    READING_VERBS = %w[select with show set pragma begin commit rollback savepoint release].freeze
    # The catalogs that drivers read. An application's table may begin with pg_ too.
    CATALOG = /\Apg_(class|attribute|attrdef|type|range|enum|index|indexes|constraint|namespace|
                     proc|tables|views|settings|extension|sequences?|database|roles|locks|stat_\w+)\z/x
    WRITING_WORDS = %w[into update delete].freeze
    # These give the names of the functions that may write (docs/internals/packages.md#functions-that-may-write).
    WRITING_FUNCTIONS = {
      postgres: "SELECT lower(proname) FROM pg_proc WHERE provolatile = 'v' AND oid >= 16384 OR proname = 'pg_notify'",
      mysql: "SELECT LOWER(routine_name) FROM information_schema.routines WHERE routine_type = 'FUNCTION'"
    }.freeze

    def self.of(connection, text)
      case connection.adapter_name
      when /sqlite/i then new(text, :sqlite)
      when /mysql|trilogy/i then new(text, :mysql)
      else new(text, :postgres)
      end
    end

    def initialize(text, dialect, modes = [])
      @dialect = dialect
      @lexer = Lexer.new(text, dialect, modes)
      @statements = @lexer.statements.map { Keywords.new(_1).with_names_quoted }
    end

    def tables = @tables ||= Tables.new(@statements)

    # The name of the first statement or function that can't run under a ticket, or nil.
    def unsupported = @statements.filter_map { unsupported_verb(_1) || called_function(_1, UNSUPPORTED_FUNCTION) }.first

    # Whether the text is one SAVEPOINT, RELEASE or ROLLBACK TO.
    def savepoint? = @statements.one? && savepoint_statement?(@statements.first)

    # Whether it reads the application's rows without a lock.
    def reads? = tables.reads.any? && tables.reads.none?(CATALOG)

    def overwrites? = tables.overwrites.any?

    def inserts? = @statements.any? { _1.include?("insert") }

    def sets? = @statements.any? { _1.first == "set" }

    def may_write?
      @statements.any? do |tokens|
        !READING_VERBS.include?(tokens.find { _1 != "(" }) || (tokens & WRITING_WORDS).any?
      end
    end

    # As `may_write?`, except for a query that only locks rows.
    def writes? = may_write? && (tables.writes.any? || tables.locks.none?)

    # Asks the database on the connection that is about to run the text.
    def calls_writing_function?(connection)
      called = @statements.flat_map { called_functions(_1) }.map(&:downcase)
      return false if called.empty? || !connection.adapter_name.match?(/postg|mysql|trilogy/i)

      writing = connection.uncached { connection.select_values(WRITING_FUNCTIONS.fetch(@dialect), "SCHEMA") }
      writing.any? { called.include?(_1) }
    end

    # The values that the text gives SQLite's PRAGMA foreign_keys.
    def foreign_keys_values
      @statements.select { _1.first == "pragma" }.flat_map { _1.each_cons(3).to_a }.filter_map do |name, sign, value|
        Lexer.name(value) || value if Lexer.name(name) == "foreign_keys" && ["=", "("].include?(sign)
      end
    end

    private

    def savepoint_statement?(tokens)
      %w[savepoint release].include?(tokens.first) || (tokens.first == "rollback" && tokens.include?("to"))
    end

    def unsupported_verb(tokens)
      return "SET LOCAL" if tokens.first(2) == %w[set local]

      tokens.first.upcase if UNSUPPORTED_VERBS.include?(tokens.first) && !savepoint_statement?(tokens)
    end

    def called_function(tokens, pattern) = called_functions(tokens).grep(pattern).first

    def called_functions(tokens) = tokens.each_cons(2).filter_map { |token, after| Lexer.name(token) if after == "(" }
  end
  private_constant :Sql
end
