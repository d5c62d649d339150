# frozen_string_literal: true

require "set"

module Nemcon
  class Sql
    # Finds the keywords that a statement uses as names, and quotes them, so that no reader takes one for a clause.
    class Keywords
      BEFORE_OPERAND = %w[select distinct from join into update only table truncate set where on and or not , = < + - |]
                       .to_set.freeze
      # The most tokens from UPDATE to SET, as in UPDATE ONLY database.schema.table * AS alias SET.
      LONGEST_TARGET = 10

      def initialize(tokens)
        @tokens = tokens.dup
        @earlier = Set.new
      end

      def with_names_quoted
        @tokens.each_with_index do |token, at|
          next unless Lexer.word?(token)

          @at = at
          @earlier.empty? || keyword?(token) ? @earlier << token : @tokens[at] = %("#{token}")
        end
      end

      private

      def near(distance) = (@tokens[@at + distance] unless (@at + distance).negative?)

      def operand? = BEFORE_OPERAND.include?(near(-1))

      def keyword?(word)
        return false if near(-1) == "." || near(1) == "."
        return false if near(-1) == "as" && @earlier.disjoint?(Set["create", "alter", "prepare"])

        case word
        when "delete" then near(1) == "from" && !operand?
        when "matched" then @earlier.include?("merge")
        when "merge" then near(1) == "into"
        when "set" then !operand? || (near(-1) == "update" && %w[do then].include?(near(-2)))
        when "share" then %w[for in].include?(near(-1)) || near(-2) == "for"
        when "truncate" then false
        when "update" then update?
        when "values" then near(1) == "(" && near(-1) != "into"
        when "with" then near(1) == "recursive" || (near(1) != "ordinality" && ["as", "("].include?(near(2)))
        else true
        end
      end

      def update?
        return true if near(-1) == "for" || (near(-1) == "key" && %w[no duplicate].include?(near(-2)))
        return true if %w[do then].include?(near(-1)) && near(1) == "set"

        target = @tokens[@at + 1, LONGEST_TARGET].take_while { !["(", ")", ",", "="].include?(_1) }
        !operand? && target.drop(1).include?("set")
      end
    end
  end
end
