# frozen_string_literal: true

module Nemcon
  class Sql
    # A query block of MySQL, or what else stands in one pair of parentheses.
    class Block
      SET_OPERATORS = %w[union except intersect].freeze
      JOINS = [",", "join", "straight_join"].freeze
      # Each begins a clause whose commas separate no tables.
      OTHER_CLAUSES = %w[select with values where group having window order limit into of].freeze

      # The index of its last token.
      attr_accessor :last
      attr_reader :has_lock

      def self.all_in(words)
        block = new(nil)
        blocks = [nil, *words, nil, nil].each_cons(4).with_index.map do |(before, word, *after), at|
          block = block.read(before, word, after)
          block.tap { _1.last = at }
        end
        blocks.uniq
      end

      def initialize(outer, is_in_from: false)
        @outer = outer
        @is_in_from = is_in_from
      end

      # Returns the block to which the word belongs.
      def read(before, word, after)
        return Block.new(self, is_in_from: @is_in_from && ["from", "("].include?(before)) if word == "("
        return @outer || self if word == ")"
        return Block.new(@outer) if SET_OPERATORS.include?(word)

        # An index hint has FOR JOIN, FOR ORDER BY or FOR GROUP BY.
        note_join(word) unless before == "for"
        note_clause(word, after)
        self
      end

      def reads_without_lock? = @has_tables && !clause_holder

      def locks_part_of_join? = @has_join && clause_holder&.has_lock_list

      protected

      attr_reader :is_query, :has_lock_list

      # The locking clause may follow the parentheses around the block.
      def clause_holder = @has_lock ? self : (@outer.clause_holder if @outer && !@outer.is_query)

      # Tables in parentheses belong to the query around them.
      def add_join = @is_query ? @has_join = true : @outer&.add_join

      private

      def note_join(word)
        add_join if @is_in_from && JOINS.include?(word)
        @is_in_from = false if OTHER_CLAUSES.include?(word)
      end

      def note_clause(word, after)
        case word
        when "select" then @is_query = true
        when "table" then @is_query = @has_tables = true
        when "from" then @has_tables = @is_in_from = true if @is_query && after.first != "dual"
        when "lock" then @has_lock = true
        when "for" then note_lock(after.last) if %w[update share].include?(after.first)
        end
      end

      def note_lock(option)
        @has_lock = true
        @has_lock_list = true if option == "of"
      end
    end
  end
end
