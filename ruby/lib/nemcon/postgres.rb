# frozen_string_literal: true

require "json"

module Nemcon
  # The request prepares its own transaction, which the participant ends.
  class Postgres < Part
    ADAPTERS = %w[PostgreSQL PostGIS].freeze
    LEVELS = ["read uncommitted", "read committed", "repeatable read", "serializable"].freeze
    JOIN = "SELECT nemcon.join_checked($1), current_setting('transaction_isolation'), txid_current()"
    # Between these two, a statement fails where it would wait for a lock.
    BEGIN_GUARD = "SELECT set_config('nemcon.lock_timeout', current_setting('lock_timeout'), true), " \
                  "set_config('lock_timeout', '1', true)"
    END_GUARD = "SELECT set_config('lock_timeout', current_setting('nemcon.lock_timeout'), true); RELEASE nemcon"
    MOST_STATEMENTS = 1000
    LONGEST_STATEMENT = 10_000
    LONGEST_KEY = 200
    OLD_SNAPSHOT = "The request reads after an INSERT that may serve as a lock, but its snapshot is older than that " \
                   "row. Use the isolation level read committed, or set config.nemcon.one_snapshot."

    # Rails never prepares a write, so it keeps its bound values. A large one would cost many times more in the text.
    module Adapter
      %i[insert update].each do |name|
        define_method(name) do |*arguments, &block|
          was_unprepared = nemcon_part && prepared_statements_disabled_cache.delete?(object_id)
          super(*arguments, &block)
        ensure
          prepared_statements_disabled_cache.add(object_id) if was_unprepared
        end
        ruby2_keywords name
      end
    end

    def statement(text, binds) = super.tap { note_found(text, binds, _1) if @last&.include?("refuse_unseen_reads") }

    def check_isolation(level)
      return if LEVELS.index(level.to_s.tr("_", " "))&.<=(LEVELS.index(@level))

      refuse("The isolation level #{level} has to be the connection's default.")
    end

    # The writes wait for the locks of the aborted transaction by themselves.
    def write_again = yield

    private

    def take_turn = @db.extend(Adapter)
    def abandon(_why) = nil
    def join = (@last, @level, @number = @driver.exec_params(JOIN, [@ticket]).values.first)
    def query(sql) = @driver.exec(sql).values.dig(0, 0)

    def prepare
      @driver.exec_params("SELECT set_config('nemcon.statements', $1, true)", [JSON.generate(@found)]) if @found
      query_after_release(@last)
    end

    # The savepoint of a lone statement is released with the gem's next one, which saves a round trip. Rails' local
    # transactions begin and end within it meanwhile.
    def query_after_release(*statements)
      if @owes_release && @db.open_transactions == 1
        @owes_release = false
        statements.unshift("RELEASE nemcon")
      end
      failing_part_on_error { query(statements.join("; ")) } if statements.any?
    end

    # A release would also end the later savepoints that the application sets by SQL.
    def send_savepoint(text)
      query_after_release unless text.b.include?("active_record_")
      yield
    end

    def read_outcome
      ask_database("SELECT txid_status(#{Integer(@number)})")
    rescue ActiveRecord::StatementInvalid => e
      # The server has not reached this number, so a failover has lost the part.
      Errors.sql_state(e) == "22023" ? "aborted" : raise
    end

    # By the statements that have found a row, the database can prove that a later call has used other rows than the
    # earlier calls of its transaction.
    def note_found(text, binds, result)
      return unless result.try(:cmd_tuples)&.positive? && text?(text, LONGEST_STATEMENT)

      keys = @db.send(:type_casted_binds, binds).map { _1 if _1.is_a?(Integer) || text?(_1, LONGEST_KEY) }
      @found << [text, *keys] if (@found ||= []).size < MOST_STATEMENTS
    end

    def text?(value, longest)
      value.is_a?(String) && value.size <= longest && value.dup.force_encoding("UTF-8").valid_encoding? &&
        !value.include?("\0")
    end

    # Nobody knows what a statement has done whose result was not awaited.
    def check_open
      return super if @driver.nil? || @driver.finished? || @driver.transaction_status != PG::PQTRANS_ACTIVE

      refuse("A statement was interrupted, as by Timeout.timeout. Use PostgreSQL's statement_timeout.")
    end

    def open?
      @driver && !@driver.finished? && [PG::PQTRANS_INTRANS, PG::PQTRANS_INERROR].include?(@driver.transaction_status)
    end

    # A prepared statement fails once its table has a new column, and within a transaction Rails can't prepare it again.
    # A rerun would meet the same statement on other connections and in other processes.
    def handle = @db.unprepared_statement { super }

    def roll_back
      super
      # The rollback undoes a SET, and Rails would go on believing in the search path that it has set.
      @db.instance_variable_set(:@schema_search_path, nil) if @has_set
      @db.clear_cache! if @has_stale_statement && @db.active?
    end

    def execute(sql, _binds, &send)
      check_snapshot(sql) if LEVELS.last(2).include?(@level) && !Rails.configuration.nemcon.one_snapshot
      return guarded(&send) if @has_read && sql.overwrites? && @driver.transaction_status == PG::PQTRANS_INTRANS

      # SET TRANSACTION READ ONLY lasts until the release.
      with_statement_savepoint(&send).tap { query_after_release if sql.sets? }
    rescue StandardError => e
      fail_for_stale_statement if Errors.stale_statement?(e)
      Errors.outage?(e) || Errors.sql_state(e)&.match?(/\A(40...|25001|2D000)\z/) ? fail_with(e) : raise
    ensure
      @has_set = true if sql.sets?
      @has_read = true if sql.reads?
    end

    # Without a ticket, each local transaction would have a snapshot of its own.
    def check_snapshot(sql)
      local = @db.transaction_manager.instance_variable_get(:@stack)[1] || sql
      @inserted ||= []
      refuse(OLD_SNAPSHOT) if @inserter && !@inserter.equal?(local) && sql.reads? && (sql.tables.reads - @inserted).any?
      return unless sql.inserts?

      @inserter ||= local
      @inserted |= sql.tables.writes
    end

    # Code can still ask for a prepared statement by itself.
    def fail_for_stale_statement
      @has_stale_statement = true
      fail_with(Failure.new("CONFLICT", "A table has changed since a statement was prepared."))
    end

    # Outside a local transaction, an error undoes only its statement.
    def with_statement_savepoint(&send)
      @db.open_transactions > 1 ? send.call : in_savepoint(&send).tap { @owes_release = true }
    end

    def in_savepoint(*first)
      query_after_release("SAVEPOINT nemcon", *first)
      begin
        yield
      rescue StandardError
        failing_part_on_error { query("ROLLBACK TO nemcon; RELEASE nemcon") }
        raise
      end
    end

    # A value that is written back to a locked row may stem from before the write of the lock's holder.
    def guarded(&send)
      in_savepoint(BEGIN_GUARD) { send.call.tap { query(END_GUARD) } }
    rescue StandardError => e
      # The second run waits for the holder, or repeats the error. If it changes no row, a version column has noticed.
      result = with_statement_savepoint(&send)
      return result if !%w[55P03 57014].include?(Errors.sql_state(e)) || result.try(:cmd_tuples)&.zero?

      fail_with(Failure.new("CONFLICT", "Another transaction was changing this row."))
    end
  end
  private_constant :Postgres
end
