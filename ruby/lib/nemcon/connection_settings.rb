# frozen_string_literal: true

module Nemcon
  # The settings of a request's connection to PostgreSQL at one moment, such as its tenant's search path. Work after the
  # decision has another connection, which gets them for as long as it is checked out.
  class ConnectionSettings
    COMMENTS = %r{(?>\s|--.*|/\*(?m:.*?)\*/)*+}
    # Without the lookahead, Ruby would first search the whole text for the word.
    SETS = /\A#{COMMENTS}(?=(re)?set\s)/i
    MAY_CHANGE = /\A#{COMMENTS}(?=((re)?set|rollback)\s)/i
    NAME = /\b(?:re)?set\s+(?:session\s+)?([\w."]+)/i
    # PostgreSQL can't list custom settings, so each name that the process sets is added. A value may precede the join.
    NAMES = Concurrent::Map.new.tap { |names| %w[search_path timezone role].each { names[_1] = true } }

    class << self
      def note_statement(text)
        return unless SETS.match?(text = text.valid_encoding? ? text : text.b)

        text.gsub(/'[^']*'/, "").scan(NAME) { |(name)| NAMES[name.downcase.delete('"')] = true }
      end

      def changed_by?(text) = MAY_CHANGE.match?(text.valid_encoding? ? text : text.b)

      def read(driver, names = NAMES.keys)
        calls = names.map { "current_setting(#{driver.escape_literal(_1)}, true)" }
        names.zip(driver.exec("SELECT #{calls.join(", ")}").values.first).to_h
      end

      def current = Thread.current.thread_variable_get(:nemcon_settings)

      def within(settings)
        Thread.current.thread_variable_set(:nemcon_settings, settings)
        yield
      ensure
        Thread.current.thread_variable_set(:nemcon_settings, nil)
      end
    end

    def initialize(pool, driver)
      @pool = pool
      @values = self.class.read(driver)
    end

    # Returns what gives the connection its own settings back.
    def apply(connection)
      return unless connection.pool.equal?(@pool)

      usual = self.class.read(driver_of(connection), @values.keys)
      changed = @values.reject { |name, value| value.to_s == usual[name].to_s }
      return if changed.empty?

      write(connection, changed)
      -> { write(connection, usual.slice(*changed.keys)) }
    end

    private

    # Asking for the driver ends Rails' lazy transactions.
    def driver_of(connection) = connection.raw_connection.tap { connection.enable_lazy_transactions! }

    def write(connection, values)
      driver = driver_of(connection)
      calls = values.map { "set_config(#{driver.escape_literal(_1)}, #{driver.escape_literal(_2.to_s)}, false)" }
      driver.exec("SELECT #{calls.join(", ")}")
      connection.instance_variable_set(:@schema_search_path, nil)
    end

    # The callbacks of a connection.
    module Checkout
      def self.included(adapter)
        adapter.set_callback(:checkout, :after) { @nemcon_restore = ConnectionSettings.current&.apply(self) }
        adapter.set_callback(:checkin, :before, :nemcon_restore_settings)
      end

      private

      # The pool's next user must not get this tenant.
      def nemcon_restore_settings
        @nemcon_restore&.call
      rescue StandardError
        disconnect!
      ensure
        @nemcon_restore = nil
      end
    end
  end
  private_constant :ConnectionSettings
end
