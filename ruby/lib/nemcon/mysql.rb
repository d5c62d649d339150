# frozen_string_literal: true

require "set"

module Nemcon
  # The request runs an XA transaction by the statements in its ticket's row, and the participant ends it.
  class Mysql < Part
    ADAPTERS = %w[Mysql2].freeze
    Ticket = Struct.new(:state, :opening, :closing, :abandoning, :outcome, :unsafe_tables, :level, :modes, :autocommit)
    TICKET_QUERY = "SELECT state, first, last, abandon, outcome, unsafe_tables, @@transaction_isolation, " \
                   "@@sql_mode, @@autocommit FROM nemcon_tickets WHERE hash = SHA2('%s', 256)"
    # The application's own options for results must not change what the gem reads.
    PLAIN_ROWS = { as: :array, cast: false, stream: false, async: false }.freeze
    DENIED_ERRORS = [1142, 1143].freeze
    NO_TICKETS_ERRORS = [*DENIED_ERRORS, 1146].freeze
    CANCELLED_ERROR = 1317
    TICKET_IN_USE_ERROR = 1440
    ROW_HELD_ERROR = 3572

    # Lets the part begin its transaction by itself, and choose the text of a query.
    module Adapter
      def begin_db_transaction = (super if !nemcon_part || transaction_open?)

      def active? = nemcon_part ? nemcon_part.watch_ping { super } : super

      def execute(text, ...) = super(nemcon_text(text), ...)

      private

      # Each version of Rails has some of these, and calls them before it looks for a prepared statement.
      def raw_execute(text, ...) = super(nemcon_text(text), ...)
      def exec_stmt_and_free(text, ...) = super(nemcon_text(text), ...)

      def nemcon_text(text) = nemcon_part ? nemcon_part.translate(text) : text
    end

    def check_isolation(level)
      return if level.to_s.tr("_ ", "-").casecmp?(@row.level)

      refuse("The isolation level #{level} has to be the connection's default.")
    end

    # The writes wait for the locks of the aborted transaction by themselves.
    def write_again = yield

    # Without a ticket the query would have a new snapshot, with the writes of those who have had the request's locks.
    def translate(text)
      return text unless !@failure && old_snapshot? && behind_locks?(sql = read(text))

      sql.set_operator ? rerun_serializable(sql.set_operator) : sql.with_shared_locks
    end

    # A ping raises no error, and a connection that it finds lost looks as if the handler had closed it.
    def watch_ping
      was_open = open?
      yield.tap { |is_alive| @failure ||= Errors.outage if was_open && !(is_alive && open?) }
    end

    def statement(text, binds)
      note_transaction_start if outside_local_transaction?
      super
    rescue ActiveRecord::ActiveRecordError => e
      fatal?(e) ? break_off(e) : raise
    end

    private

    def abandon(_why) = nil
    def query(text) = @driver.query(text, PLAIN_ROWS)&.first
    def read_outcome = ask_database(@row.outcome)
    def outside_local_transaction? = @db.open_transactions <= 1

    # A statement passes several of Adapter's methods, and is read once.
    def read(text) = @latest = @latest&.text == text ? @latest : Sql::Mysql.new(text, @modes || [])

    # From 7.1 on, Rails connects at the first use, and then sends a SET that a part would refuse.
    def take_turn = unwatched { @db.extend(Adapter).raw_connection }

    # With `reconnect: true` the driver fails a statement of a transaction, but a ping opens another session.
    def open? = @driver && !@is_broken && !@driver.closed? && [nil, @driver.thread_id].include?(@session)

    # Adapter holds the BEGIN back, since XA can't start within a transaction.
    def begin_transaction = @db.begin_transaction(joinable: false, _lazy: false)

    def join
      @row = read_ticket
      raise Failure.new("TICKET_REFUSED", "This ticket is unknown, over, or not for this database.") unless @row
      raise Failure.new("TICKET_REFUSED", "This ticket has been used.") unless @row.state == "unused"

      refuse("The connection needs autocommit.") unless @row.autocommit == "1"
      @modes = @row.modes.split(",")
      @listed = @row.unsafe_tables.to_s.split("\n").to_set
      @level = @row.level == "REPEATABLE-READ" && @listed.include?("level serializable") ? "SERIALIZABLE" : @row.level
      @written = []
      @session = @driver.thread_id
      @is_in_xa = true
      run_list(@row.opening, "TICKET_REFUSED")
    end

    def prepare
      run_list(@row.closing, "INVALID_REQUEST")
      @is_in_xa = false
    end

    def read_ticket
      query(format(TICKET_QUERY, @driver.escape(@ticket)))&.then { Ticket.new(*_1) }
    rescue Mysql2::Error => e
      raise if Errors.outage?(e)

      if query("SELECT VERSION()").first.include?("MariaDB")
        refuse("MariaDB can lose a part's commit. The service needs MySQL, PostgreSQL, " \
               "or the join through the coordinator.")
      end
      raise unless NO_TICKETS_ERRORS.include?(e.error_number)

      raise Failure.new("TICKET_REFUSED",
                        "The service can't read nemcon_tickets. The participant needs parts: allowed, and nemcon " \
                        "doctor names missing rights. MySQL says: #{e.message}")
    end

    # @param reason of a failure that the participant's statements name themselves
    def run_list(list, reason)
      # A procedure's further results would keep the connection from taking a statement.
      @driver.abandon_results!
      list.split("; ").each { query(_1) }
    rescue Mysql2::Error => e
      raise Failure.new("TICKET_REFUSED", "This ticket is in use.") if e.error_number == TICKET_IN_USE_ERROR

      if DENIED_ERRORS.include?(e.error_number)
        refuse("The service lacks a right, and nemcon doctor names missing rights. MySQL says: #{e.message}")
      end
      cause = e.message.b[/nemcon: ([^']*)/, 1] or raise
      raise Failure.new(reason, cause)
    end

    # A ROLLBACK fails within XA, so a connection that can't leave it is closed.
    def roll_back
      leave_xa if @is_in_xa && @db.nemcon_part && open?
      super
    end

    def leave_xa
      run_list(@row.abandoning, "OPERATION_FAILED")
    rescue StandardError
      @is_broken = true
    end

    def fatal?(error)
      Errors.outage?(error) || Errors.number(error) == CANCELLED_ERROR || Errors.sql_state(error)&.match?(/\A(40|XA)/)
    end

    # The savepoints may be gone, so no further statement is sent.
    def break_off(error)
      @is_broken = true
      fail_with(error)
    end

    # Outside a local transaction, each statement is a transaction of its own, or begins or ends a local one.
    def note_transaction_start
      @is_snapshot_old = @has_snapshot
      @is_read_only = @is_next_read_only
      @is_next_read_only = false
    end

    def behind_locks?(sql) = (@has_locks || sql.takes_locks?) && sql.reads_snapshot?

    def old_snapshot? = (outside_local_transaction? ? @has_snapshot : @is_snapshot_old) && @level == "REPEATABLE-READ"

    def execute(sql, binds)
      return note_characteristics(sql.characteristics) if sql.characteristics

      hidden = hidden_in(sql)
      check_search(sql)
      check_writes(sql) if sql.writes?
      check_reads(sql, hidden) if old_snapshot? || lone_call?(sql)
      guard(sql, binds) if @has_read && @level != "SERIALIZABLE"
      yield
    ensure
      note(sql, hidden)
    end

    # Without a ticket, each statement of the procedure would have a new snapshot.
    def lone_call?(sql) = sql.call? && outside_local_transaction? && @level == "REPEATABLE-READ"

    # A statement that fails counts too, such as an INSERT that finds its key.
    def note(sql, hidden)
      @has_read ||= sql.reads?
      @has_snapshot ||= hidden || sql.takes_snapshot?
      @has_locks ||= hidden || sql.takes_locks?
      @written |= sql.written
    end

    # The name by which a statement may reach reads and locks that its text does not show.
    def hidden_in(sql) = listed("read", sql.names) || listed("call", sql.calls) || listed("write", sql.written)

    def listed(use, names) = names.find { @listed.include?("#{use} #{_1}") }

    def rerun_serializable(through)
      detail = "NEEDS_SERIALIZABLE The request would read an old snapshot through #{through}. " \
               "Give the pool the level read committed, or allow a second attempt, which is serializable."
      fail_with(Failure.new("CONFLICT", detail))
    end

    # MySQL takes no SET TRANSACTION within XA, so the part does what it asks for.
    def note_characteristics(list)
      refuse("SET TRANSACTION has to come before its local transaction.") unless outside_local_transaction?
      list.filter_map { _1[/\Aisolation level (.*)/, 1] }.each { check_isolation(_1) }
      @is_next_read_only = list.include?("read only") || (@is_read_only && !list.include?("read write"))
      nil
    end

    def check_reads(sql, hidden)
      rerun_serializable(hidden) if hidden
      rerun_serializable("a join with FOR UPDATE OF") if sql.locks_part_of_join?
      rerun_serializable("a query of the catalog") if sql.mixes_catalog?
      # Adapter has not seen this query.
      rerun_serializable("a query") if behind_locks?(sql)
    end

    def check_search(sql)
      table = sql.names.include?("against") && sql.calls.include?("against") && (sql.names & @written).first
      return unless table

      refuse("A full-text search would miss the request's own writes to #{table}, " \
             "which MySQL indexes at the commit. Search before the write.")
    end

    def check_writes(sql)
      refuse("A READ ONLY transaction can't write.") if @is_read_only
      table = sql.written.find { @listed.include?(_1) }
      return unless table

      refuse("A write to the table #{table} can't be rolled back, since it is not InnoDB's, " \
             "or leads to such a table by a trigger or a view.")
    end

    # A value that is written back to a locked row may stem from before the write of the lock's holder.
    def guard(sql, binds)
      rows, own_binds = sql.overwritten_rows(binds)
      return unless rows && held?(rows, own_binds)

      # If no row is left after the wait, a version column has noticed the holder's write.
      return if lock_rows("#{rows} FOR UPDATE", own_binds).empty?

      fail_with(Failure.new("CONFLICT", "Another transaction was changing this row."))
    end

    # The UPDATE itself reports an error in its clauses.
    def held?(rows, binds)
      lock_rows("#{rows} FOR UPDATE NOWAIT", binds)
      false
    rescue ActiveRecord::StatementInvalid => e
      fatal?(e) ? raise : Errors.number(e) == ROW_HELD_ERROR
    end

    def lock_rows(text, binds) = unwatched { @db.exec_query(text, "nemcon", binds) }
  end
  private_constant :Mysql
end
