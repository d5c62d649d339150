# frozen_string_literal: true

module Nemcon
  class Sql
    # The tables of some statements, in lower case and without their schema.
    class Tables
      BEFORE_NAME = %w[only lateral table].freeze
      AFTER_TABLES = %w[where group having window order limit offset fetch returning union except intersect values with]
                     .freeze

      # A statement, or what stands in one pair of parentheses.
      class Level
        attr_reader :sources, :targets
        # `list` is what a comma or a JOIN continues, and `awaiting` is the list to which the next name belongs.
        attr_accessor :list, :awaiting
        # `lock` is nil, :all, :named for a clause with OF, or :weak for FOR KEY SHARE, which lets updates pass.
        attr_accessor :lock, :overwrites

        def initialize(list = nil)
          @sources = []
          @targets = []
          begin_list(list)
        end

        def begin_list(list) = @list = @awaiting = list

        def begin_statement(list)
          @is_statement = true
          begin_list(list)
        end

        # FROM names no table outside a statement, as in EXTRACT(YEAR FROM day).
        def statement? = @is_statement

        def locks_all? = lock == :all || (lock == :named && sources.one?)
      end

      def initialize(statements)
        @levels = []
        statements.each { walk(_1) }
      end

      # The tables that are read without a lock.
      def reads = @levels.reject(&:locks_all?).flat_map(&:sources).uniq

      # The tables whose rows are locked by a clause such as FOR UPDATE.
      def locks = @levels.select(&:lock).flat_map(&:sources).uniq

      def writes = @levels.flat_map(&:targets).uniq

      # The tables whose existing rows get values that do not follow from those rows.
      def overwrites = @levels.select(&:overwrites).flat_map(&:targets).uniq

      private

      def level = @around.last

      def near(distance) = (@tokens[@at + distance] unless (@at + distance).negative?)

      def walk(tokens)
        @tokens = tokens
        @around = []
        enter(nil)
        tokens.each_with_index do |token, at|
          @at = at
          read(token)
        end
      end

      def enter(list)
        @around << Level.new(list)
        @levels << level
      end

      def read(token)
        case token
        when "(", "["
          # Parentheses in place of a table hold a join, unless a SELECT follows.
          enter(level.awaiting.tap { level.awaiting = nil })
        when ")", "]" then @around.pop if @around.size > 1
        when ",", "join" then level.awaiting = level.list
        else
          # Of schema.table only the last name counts.
          read_word(token) unless token == "." || near(1) == "."
        end
      end

      def read_word(word)
        case word
        when "select" then level.begin_statement(nil)
        when "from" then read_from
        when "using" then level.begin_list(level.sources) unless near(1) == "("
        when "into", "insert" then read_insert
        when "truncate" then level.begin_statement(level.targets)
        when "update", "share" then read_update_or_lock(word)
        when "set" then read_assignments("excluded") if level.list.equal?(level.targets) || near(-1) == "update"
        when *AFTER_TABLES then level.begin_list(nil)
        when *BEFORE_NAME then level.awaiting = level.sources if word == "table" && query_start?
        else read_name(word) unless modifier?(word)
        end
      end

      def query_start? = [nil, "(", ")", "union", "all"].include?(near(-1))

      # As in UPDATE OR FAIL and INSERT IGNORE.
      def modifier?(word) = word == "or" || near(-1) == "or" || (word == "ignore" && @at == 1)

      def read_name(token)
        is_function = level.awaiting.equal?(level.list) && near(1) == "("
        name = Lexer.name(token)
        level.awaiting&.push(name) if name && !is_function
        level.awaiting = nil
      end

      def read_from
        if near(-1) == "delete" || (@tokens.first == "delete" && @around.one? && !level.statement?)
          level.begin_statement(level.targets)
        elsif level.statement? && near(-1) != "distinct"
          level.begin_list(level.sources)
        end
      end

      # MySQL needs no INTO. Elsewhere an INSERT without INTO is an arm of MERGE, or a column.
      def read_insert
        return if near(0) == "insert" && @at.positive?

        level.begin_statement(nil)
        level.awaiting = level.targets
      end

      def read_update_or_lock(word)
        if near(-2) == "duplicate"
          # MySQL may name the proposed row: VALUES (1) AS new ON DUPLICATE KEY UPDATE.
          read_assignments((Lexer.name(near(-4)) if near(-5) == "as"))
        elsif %w[for key in].include?(near(-1))
          level.lock = near(1) == "of" ? :named : :all
          level.lock = :weak if word == "share" && near(-1) == "key"
          level.begin_list(nil)
        elsif word == "update" && !level.statement?
          level.begin_statement(level.targets)
        end
      end

      def read_assignments(proposed)
        level.overwrites ||= Assignments.new(@tokens.drop(@at + 1), proposed).overwrite?
        level.begin_list(nil)
      end
    end
  end
end
