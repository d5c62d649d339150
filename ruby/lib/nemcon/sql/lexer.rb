# frozen_string_literal: true

require "strscan"

module Nemcon
  class Sql
    # Splits SQL into tokens, so that no word in a string or a comment counts. A token is a string: a word in lower
    # case, a quoted name in double quotes, a number, a symbol, or VALUE for any string or parameter.
    class Lexer
      VALUE = "?"
      WORD = /[a-z_\x80-\xff][\w$\x80-\xff]*+/ni
      NUMBER = /\d++(?:\.\d*+)?|\.\d++/
      SYMBOL = /::|./m
      # `place` is the range of its bytes. The first comma of a list's sample has all that was skipped.
      Token = Struct.new(:text, :place)

      # The first rule that matches counts. Whatever is left open takes the rest of the text.
      RULES = {
        postgres: {
          space: /\s++|--[^\n\r]*+/,
          nested_comment: %r{/\*},
          value: /e'(?:[^'\\]++|\\.|'')*+'?|(?:'[^']*+'?)++|\$\d++|\?/mi,
          dollar_quote: /\$(?:[a-z_\x80-\xff][\w\x80-\xff]*+)?\$/ni,
          name: /(?:"[^"]*+"?)++/
        },
        sqlite: {
          space: %r{\s++|--[^\n]*+|/\*.*?(?:\*/|\z)}m,
          value: /(?:'[^']*+'?)++|\?\d*+|[:@$]\w++/,
          name: /(?:"[^"]*+"?)++|(?:`[^`]*+`?)++|\[[^\]]*+\]?/
        },
        mysql: {
          code_comment: %r{/\*!\d*+},
          space: %r{\s++|(?:--(?=\s|\z)|\#)[^\n]*+|/\*.*?(?:\*/|\z)}m,
          name: /(?:`[^`]*+`?)++/,
          value: /'(?:[^'\\]++|\\.|'')*+'?|"(?:[^"\\]++|\\.|"")*+"?|\?/m
        }
      }.freeze
      # The rules that MySQL's sql_mode replaces.
      MODES = {
        "ANSI_QUOTES" => { name: /(?:`[^`]*+`?)++|(?:"[^"]*+"?)++/ },
        "NO_BACKSLASH_ESCAPES" => { value: /(?:'[^']*+'?)++|(?:"[^"]*+"?)++|\?/ }
      }.freeze

      class << self
        def word?(token) = token.match?(/\A[a-z_\x80-\xff]/n)

        # Returns what a word or a quoted name spells, and nil for any other token.
        def name(token) = token.start_with?('"') ? token[1..-2] : (token if word?(token))
      end

      def initialize(text, dialect, modes = [])
        @scanner = StringScanner.new(text.b)
        @rules = RULES.fetch(dialect).merge(*MODES.slice(*modes).values)
        @string_marks = dialect == :mysql && !modes.include?("NO_BACKSLASH_ESCAPES") ? /''?|\\./m : /''?/
      end

      def tokens
        @tokens ||= [].tap do |tokens|
          until @scanner.eos?
            start = @scanner.pos
            Array(skip_list || next_token).each do |text|
              tokens << Token.new(text, start...@scanner.pos)
              start = @scanner.pos
            end
          end
        end
      end

      # How many question marks a token stands for.
      def parameter_count(token)
        [VALUE, ","].include?(token.text) ? @scanner.string[token.place].scan(@rules[:value]).count("?") : 0
      end

      # Returns the tokens of each statement that has any.
      def statements
        statements = [[]]
        tokens.each { _1.text == ";" ? statements << [] : statements.last << _1.text }
        statements.reject(&:empty?)
      end

      private

      def skip_list = (Lists.of(@rules[:value]).skip(@scanner) if @scanner.match?(/,/))

      # Returns nil for a space or a comment.
      def next_token
        return mark_code_comment(false) if @is_in_code_comment && @scanner.skip("*/")
        return skip_string if @scanner.skip("'")

        kind, = @rules.find { |_kind, pattern| @scanner.skip(pattern) }
        case kind
        when :space then nil
        when :code_comment then mark_code_comment(true)
        when :nested_comment then skip_nested_comment
        when :value then VALUE
        when :dollar_quote then skip_dollar_quote
        when :name then %("#{@scanner.matched[1..-2].downcase}")
        else @scanner.scan(WORD)&.downcase || @scanner.scan(NUMBER) || @scanner.scan(SYMBOL)
        end
      end

      # A search finds the end of a long string several times sooner than the rule for a value.
      def skip_string
        nil while @scanner.skip_until(@string_marks) && @scanner.matched_size == 2
        @scanner.terminate unless @scanner.matched?
        VALUE
      end

      # MySQL runs the text of a comment /*! … */, so only its marks are skipped.
      def mark_code_comment(is_open)
        @is_in_code_comment = is_open
        nil
      end

      def skip_nested_comment
        depth = 1
        depth += @scanner.matched == "/*" ? 1 : -1 while depth.positive? && @scanner.skip_until(%r{/\*|\*/|\z})
        nil
      end

      def skip_dollar_quote
        mark = @scanner.matched
        closing = @scanner.string.index(mark, @scanner.pos)
        closing ? @scanner.pos = closing + mark.size : @scanner.terminate
        VALUE
      end
    end
  end
end
