# frozen_string_literal: true

module Nemcon
  class Sql
    # Skips the middle of a list of constants, or of rows of them, since a token for each would cost more than Rails
    # spends on the statement. A sample takes its place. It has each kind of constant that was skipped, because a sign
    # may make an assignment relative, and a word may be taken for a name.
    class Lists
      # A match sees only so much of the text, which bounds its memory, and leaves a long string to the lexer.
      WINDOW_BYTES = 16_384

      # @param value [Regexp] the lexer's rule for a string or a parameter
      def self.of(value) = (@all ||= {})[value] ||= new(value)

      def initialize(value)
        # A double quote may begin a name.
        value = /(?!")#{value}/
        number = Lexer::NUMBER
        kinds = {
          /#{number}|#{value}/ => %w[?], /-#{number}/ => %w[- ?], /x(?=')#{value}/i => %w[x ?],
          /-?#{number}e-\d++/i => %w[? e - ?], /-?#{number}e\+\d++/i => %w[? e + ?],
          **%w[null true false default current_timestamp].to_h { [/#{_1}/i, [_1]] },
          /now\(\)/i => %w[now ( )], /current_timestamp\(\d\)/i => %w[current_timestamp ( ? )],
          /strftime\(#{value}, #{value}\)/i => %w[strftime ( ? , ? )]
        }
        # Each kind sets one group when it is first met, and another from then on: readers tell one table from several.
        item = kinds.keys.each_with_index.map { |kind, at| "#{kind}(?(#{(2 * at) + 2})()|())" }.join("|")
        @samples = kinds.values.flat_map { [_1, _1] }
        @items = /\A(?>,\s*(?:#{item})\s*(?=,))+/
        @rows = /\A(?>,\s*\((?:\s*(?:#{item})\s*(?:,|(?=\))))+\)\s*(?=,))+/
      end

      # Skips from a comma to a later one, and returns the tokens of the sample. Returns nil if it has skipped nothing.
      def skip(scanner)
        window = scanner.peek(WINDOW_BYTES)
        found = (items = @items.match(window)) || @rows.match(window) or return
        scanner.pos += found.end(0)
        sample = @samples.zip(found.captures).flat_map { |tokens, group| group ? [",", *tokens] : [] }
        items ? sample : [",", "(", *sample.drop(1), ")"]
      end
    end
  end
end
