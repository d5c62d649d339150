# frozen_string_literal: true

module Nemcon
  class Sql
    # A statement of a part on MySQL. It knows the places of its tokens, so it can derive other statements from itself.
    class Mysql < Sql
      QUERY_VERBS = %w[select values table do].freeze
      WRITING_VERBS = %w[insert replace update delete].freeze
      OTHER_VERBS = %w[call show describe desc explain].freeze
      MODIFIERS = %w[low_priority high_priority delayed quick ignore into].freeze
      LOCK_FUNCTION = /\A(get_lock|release_lock|release_all_locks)\z/
      CATALOGS = %w[information_schema performance_schema].freeze
      CHARACTERISTIC = /\A(isolation level \w+( \w+)?|read only|read write)\z/

      attr_reader :text

      # @param modes [Array<String>] the connection's sql_mode
      def initialize(text, modes = [])
        super(text, :mysql, modes)
        @text = text.dup
        @tokens = @lexer.tokens.reject { _1.text == ";" }
        @places = @tokens.map(&:place)
        # MySQL reserves its keywords, so one can be a name only within a qualified name, or as a variable.
        @words = @tokens.each_with_index.map do |token, at|
          is_name = at.positive? && [".", "@"].include?(@tokens[at - 1].text) && Lexer.word?(token.text)
          is_name ? %("#{token.text}") : token.text
        end
      end

      def unsupported
        return "Several statements in one text" if @statements.size > 1
        return if @words.empty? || savepoint? || characteristics

        is_known = [QUERY_VERBS, WRITING_VERBS, OTHER_VERBS].any? { _1.include?(verb) }
        is_known ? called_function(@words, LOCK_FUNCTION)&.upcase : @words.first.upcase
      end

      # What a SET TRANSACTION asks of the next transaction, such as "read only". It is nil for any other statement.
      def characteristics
        return unless @words.first(2) == %w[set transaction]

        list = @words.drop(2).join(" ").split(" , ")
        list if list.any? && list.all?(CHARACTERISTIC)
      end

      def reads? = !catalog? && (tables.reads - ["dual"]).any?

      # A procedure may do anything, and InnoDB keeps the catalog too.
      def takes_snapshot? = OTHER_VERBS.include?(verb) || catalog? || (query? && unlocked_blocks.any?)

      def writes? = WRITING_VERBS.include?(verb)

      def takes_locks? = writes? || verb == "call" || blocks.any?(&:has_lock)

      def call? = verb == "call"

      # Whether it reads the application's tables beside the catalog, which takes no locking clause.
      def mixes_catalog? = catalog? && (tables.reads - catalog_tables - ["dual"]).any?

      # Its words and quoted names, in lower case.
      def names = @names ||= lowered(@words.uniq.filter_map { Lexer.name(_1) })

      # The names before a parenthesis.
      def calls = lowered(@words.each_cons(2).filter_map { |word, after| Lexer.name(word) if after == "(" })

      def written = lowered(targets)

      # The tables that it writes. Of an UPDATE or a DELETE these are all that it joins.
      def targets
        return [] unless writes?

        words = @words.drop(after_modifiers).map { _1 == "straight_join" ? "join" : _1 }
        return [Lexer.name(words[words[1] == "." ? 2 : 0].to_s)].compact if %w[insert replace].include?(verb)

        # DELETE FROM a USING b AS a names its tables after USING.
        using = words.each_cons(2).find_index { |word, after| word == "using" && after != "(" }
        Tables.new([[verb, *(using ? ["from", *words.drop(using + 1)] : words)]]).writes
      end

      # The query for the rows to which an UPDATE writes values of the application. It is nil for any other statement.
      #
      # @return [Array(String, Array), nil] its text, and those of the binds that belong to it
      def overwritten_rows(binds)
        set = verb == "update" && find_outermost(["set"], verb_at)
        return unless set && Assignments.new(@statements.first.drop(set + 1), nil).overwrite?

        rest = find_outermost(%w[where order limit], set) || @words.size
        with, joined, clauses = kept = [0...verb_at, after_modifiers...set, rest...@words.size]
        text = "#{source_of(with)} SELECT 1 FROM #{source_of(joined)} #{source_of(clauses)}"
        [text.strip, binds.empty? ? [] : binds_in(kept, binds.dup)]
      end

      # Whether it is a query that reads the application's rows from the snapshot.
      def reads_snapshot? = query? && !catalog? && unlocked_blocks.any?

      # Whether a locking clause with OF may leave some tables of its query block to the snapshot.
      def locks_part_of_join? = blocks.any?(&:locks_part_of_join?)

      def set_operator = (@words & Block::SET_OPERATORS).first&.upcase

      # The text with a locking clause for each query block that has none, since a clause reaches only its own block.
      def with_shared_locks
        ends = unlocked_blocks.map { @places[_1.last].end }.sort.reverse
        ends.reduce(@text.b) { |text, place| text.insert(place, " LOCK IN SHARE MODE") }.force_encoding(@text.encoding)
      end

      private

      def verb = @words[verb_at]

      def lowered(names) = names.map { _1.dup.force_encoding("UTF-8").scrub.downcase }

      # Common table expressions and parentheses may come first.
      def verb_at
        @verb_at ||= (find_outermost(QUERY_VERBS + WRITING_VERBS, 0) if @words.first == "with") ||
                     (@words.index { QUERY_VERBS.include?(_1) } if ["with", "("].include?(@words.first)) || 0
      end

      def after_modifiers = (verb_at + 1..).find { !MODIFIERS.include?(@words[_1]) }

      def query? = QUERY_VERBS.include?(verb)

      def catalog? = catalog_tables.any?

      def catalog_tables
        @catalog_tables ||= @words.each_cons(3).filter_map do |word, dot, table|
          Lexer.name(table) if dot == "." && CATALOGS.include?(Lexer.name(word))
        end
      end

      def find_outermost(words, from)
        depth = 0
        (from...@words.size).find do |at|
          depth += { "(" => 1, ")" => -1 }.fetch(@words[at], 0)
          depth.zero? && words.include?(@words[at])
        end
      end

      def binds_in(ranges, binds)
        @tokens.each_with_index.flat_map do |token, at|
          own = binds.shift(@lexer.parameter_count(token))
          ranges.any? { _1.cover?(at) } ? own : []
        end
      end

      def source(at) = @text.byteslice(@places[at])

      # A space stands for each comment, since the range may begin or end within a /*! … */.
      def source_of(range)
        range.map { _1 > range.begin && @places[_1 - 1].end < @places[_1].begin ? " #{source(_1)}" : source(_1) }.join
      end

      def unlocked_blocks = blocks.select(&:reads_without_lock?)

      def blocks = @blocks ||= Block.all_in(@words)
    end
  end
end
