# frozen_string_literal: true

module Nemcon
  class Sql
    # Tells an UPDATE that stores values of the application from one that computes them from the row.
    class Assignments
      CLAUSES = %w[from where returning order limit].freeze
      CHANGE_TIME_COLUMN = /\A(last_?|date_?)?(updated?|modified)_?(at|on|date|time)?\z/
      OPERATORS = %w[+ - * / % | & # ^].freeze
      # Before a parenthesis, these words only choose or convert a value.
      CHOOSING = %w[coalesce ifnull nullif if cast when then else in and or values].freeze
      # A qualified name may stand for the row of an upsert, or for a list of values that the statement joins.
      DATA = %w[? . true false null values].freeze

      # @param tokens what follows SET
      # @param proposed the name under which an upsert knows the row that it has tried to insert
      def initialize(tokens, proposed)
        @tokens = tokens
        @proposed = proposed
      end

      # One stored value is enough, also beside a relative one. The time of the last change does not count, since ORMs
      # add it to `free = free - 1`.
      def overwrite?
        list.map { columns_and_value(_1) }.any? do |columns, value|
          data?(value) && !relative?(columns, value) && !columns.all?(CHANGE_TIME_COLUMN)
        end
      end

      private

      def list
        list = [[]]
        depth = 0
        @tokens.each_with_index do |token, at|
          depth += 1 if ["(", "["].include?(token)
          depth -= 1 if [")", "]"].include?(token)
          break if depth.negative? || (depth.zero? && ends_list?(at))

          depth.zero? && token == "," ? list << [] : list.last << token
        end
        list
      end

      def ends_list?(at)
        is_next_arm_of_merge = @tokens[at] == "when" && @tokens[at, 3].include?("matched")
        is_next_arm_of_merge || (CLAUSES.include?(@tokens[at]) && @tokens[at - 1] != "distinct")
      end

      def columns_and_value(assignment)
        sign = assignment.index("=") || 0
        columns = assignment[0..sign].each_cons(2).filter_map { |token, after| Lexer.name(token) unless after == "." }
        [columns, assignment.drop(sign + 1)]
      end

      def relative?(columns, value)
        computes?(value) && value.each_index.any? { columns.include?(Lexer.name(value[_1])) && old_value?(value, _1) }
      end

      # `note = coalesce($1, note)` and `free = given.free` name their column too, and compute nothing from it.
      def computes?(value)
        (value & OPERATORS).any? ||
          value.each_cons(2).any? { |token, after| after == "(" && Lexer.name(token) && !CHOOSING.include?(token) }
      end

      def old_value?(value, at)
        third, second, first = [3, 2, 1].map { at >= _1 ? value[at - _1] : "" }
        before = first == "." ? third : first
        after = value[at + 1]
        is_proposed = first == "." ? Lexer.name(second) == @proposed : second == "values" && first == "("
        # A type, a function or a table may have the column's name.
        is_other_name = ["::", "as"].include?(before) || ["(", "."].include?(after)
        # ORMs write several rows back at once, as CASE WHEN id = 1 THEN 5 ELSE free END.
        is_unchanged = before == "else" && after == "end"
        !(is_proposed || is_other_name || is_unchanged)
      end

      def data?(value) = value.any? { DATA.include?(_1) || _1.match?(/\A\.?\d/) }
    end
  end
end
