# frozen_string_literal: true

module Nemcon
  # A request's work in the transaction, on the connection of its thread. The first failure ends all of it.
  # A subclass for each database defines `take_turn`, `join`, `execute`, `prepare`, `abandon`, `open?`,
  # `check_isolation` and `write_again`, and `read_outcome` if its database can tell that.
  class Part
    # For so long after the response, the request's threads follow its decision. A thread may outlive any request.
    LATE_WORK_WINDOW_S = 60

    attr_reader :statement_count, :failure, :transaction_id
    # It is nil unless the work has begun its own transaction.
    attr_reader :saved_records

    # The part of work that has begun its transaction. Without a ticket it has no database.
    def self.begun(ticket, run)
      ticket ? self.for({ "HTTP_NEMCON_TICKET" => ticket }, run) : NoDatabase.new(nil, {}, run)
    end

    def self.for(env, run = nil)
      pool = ActiveRecord::Base.connection_pool
      db = pool.respond_to?(:lease_connection) ? pool.lease_connection : pool.connection
      kind = [Sqlite, Postgres, Mysql].find { _1::ADAPTERS.include?(db.adapter_name) }
      raise Failure.new("INVALID_REQUEST", "The gem nemcon-rails can't join on #{db.adapter_name}.") unless kind
      raise Failure.new("INVALID_REQUEST", "A transaction is open before the request joins.") if db.transaction_open?

      kind.new(db, env, run)
    rescue ActiveRecord::ConnectionNotEstablished => e
      raise Errors.to_failure(e)
    end

    def initialize(db, env, run)
      @db = db
      @pool = db&.pool
      @env = env
      @thread = Thread.current
      @ticket = env["HTTP_NEMCON_TICKET"]
      @transaction_id = Nemcon.transaction_id
      @effects = (run ? OwnEffects : Effects).new(env, @transaction_id)
      @run = run || Run.new({ ticket: @ticket, call: env["HTTP_NEMCON_CALL"].to_s.scrub })
      @saved_records = SavedRecords.new if run
      @calls = []
      @statement_count = 0
      FaradayAdapters.watch
    end

    # Returns the handler's response, unless the transaction has to abort for a cause that the handler may not know.
    def run(&handler)
      open_transaction
      response = handle(&handler)
      return response if response[0] >= 500

      check_ending(response[0])
      return response if @is_rollback_only

      finish(response[0])
      transaction = @run.transaction unless @is_rollback_only
      response
    rescue StandardError
      note_exception
      raise
    ensure
      roll_back
      # Work that has begun its transaction reports its end next, with a better cause.
      abandon(@failure&.message || "OPERATION_FAILED The request has failed.") unless transaction || @run.own?
      @transaction = transaction
      @ended_at = Time.now
      @effects.start(transaction, Nemcon.context)
    end

    # It is nil after the response, when a change of the cache no longer precedes the decision.
    def cache_changes = (@cache_changes ||= CacheChanges.new(self) unless @ended_at)

    def expired? = @ended_at && Time.now - @ended_at > LATE_WORK_WINDOW_S

    def pool_of_this_thread = (@db.pool if Thread.current == @thread && !@ended_at)

    # The proxy keeps the response from its client until each callback has run.
    def defer(is_callback: false, &block)
      return (Nemcon.outside { block.call(committed?) } unless Sidecar::UNKNOWN_STATES.include?(decision)) if @ended_at

      failing_part_on_error { Server.current }
      @effects.add(local_state, failing_part_on_error { connection_settings }, is_callback: is_callback, &block)
    end

    def set_rollback_only
      raise Failure.new("INVALID_REQUEST", "Nemcon.set_rollback_only was called after the response.") if @transaction

      @is_rollback_only = true
      nil
    end

    def rollback_only? = @is_rollback_only

    # Takes the outcome of the transaction that the work has begun.
    def settle(outcome)
      @saved_records.undo if outcome == "aborted"
      @effects.run_here(outcome)
    end

    # Returns "committed", "aborted" or "unknown", as the database has it for a prepared part.
    def outcome_in_database
      Nemcon.outside { read_outcome }.presence_in(%w[committed aborted]) || "unknown"
    rescue StandardError => e
      Log.error("The database can't tell the outcome: #{e.message}", transaction_id)
      "unknown"
    end

    # Active Record would answer from what it has read before the join.
    def forget_cached_reads = @db.clear_query_cache

    # Returns the call with its ticket, or nil if the address is not a named service's.
    def enter_call(host, port, origin, description)
      participant = failing_part_on_error { @run.services }.participant_at(host, port) or return
      raise @failure if @failure
      # A thread that has outlived a committed request calls alone.
      return if @ended_at && committed?

      failing_part_on_error { @run.enter({ participant: participant, address: origin }, description) }
    end

    # Takes a call that is about to leave without a ticket.
    def check_unseen_call(client, url)
      return if @ended_at && committed?
      return unless failing_part_on_error { @run.services }.participant_at(url.hostname, url.port)

      refuse("A call by #{client} gets no ticket, so it would commit alone at a named service. " \
             "Use the adapter :net_http, or call within Nemcon.outside.")
    end

    def note_redirect(location) = @redirect = Services.uri(location.to_s)

    def check_not_redirected(host, port)
      return unless @redirect && [@redirect.hostname, @redirect.port] == [host, port]

      refuse("A named service has redirected a write to #{host}:#{port}, where it would commit alone. " \
             "Name that address in NEMCON_SERVICES.")
    end

    # In the middle of a chain, nemcon judges the request's calls. Returns nil if the transaction goes on, and
    # otherwise the failure, and whether the response is its cause.
    def report_calls(status)
      response = Run.answer(status, "nemcon-rollback" => rollback_header(status))
      answer = @run.close(self, { response: { **response, accept: @env["HTTP_NEMCON_ACCEPT"].to_s.scrub } }) or return
      [Failure.new(answer["reason"], answer["detail"]), answer["isOwn"]] unless answer["outcome"] == "open"
    rescue Failure => e
      [e, false]
    end

    def note_exception = @has_exception = true

    def note_call = @calls << local_state

    def note_call_response(response)
      failure = response["Nemcon-Failure"]
      @failure = Failure.from_header(failure) if failure && !@failure && !@ended_at
    end

    # Takes the status that the application finally answers with.
    def note_status(status) = @status = status

    # The block gets the proxy's answer. It is not called after a 5xx.
    def on_answer(&block)
      context = Nemcon.context
      return false if @ended_at || context == Request::UNPROXIED

      @effects.on_answer(context) { |answer| block.call(answer) if @status && @status < 500 }
    end

    # The value for the header Nemcon-Rollback, if the response's status hides a failure.
    def rollback_header(status)
      return if status >= 500
      return "always" if @is_rollback_only

      "after-call" if status < 400 && exception?
    end

    def refuse(why) = fail_with(Failure.new("INVALID_REQUEST", why))

    def statement(text, binds, &send)
      @statement_count += 1
      @are_settings_known = false if ConnectionSettings.changed_by?(text)
      sql = read(text)
      return send_savepoint(text, &send) if sql.savepoint? && open?
      raise @failure if @failure

      refuse("The request's connection was used in another thread.") unless Thread.current == @thread
      refuse("#{sql.unsupported} can't be sent under a ticket.") if sql.unsupported
      check_open
      execute(sql, binds, &send)
    end

    def check_other_connection(other, text)
      return check_late_statement(other, text) if @ended_at

      # A connection has no pool while it is being opened.
      config = other.pool.try(:db_config) or return
      return if independent?(config)

      if config.database == @db.pool.db_config.database
        refuse("A second connection, as of another thread, is not in the request's transaction.")
      elsif may_write?(other, text)
        refuse("A write to the database #{config.name} would commit alone. Put it into Nemcon.after_commit, " \
               "or name that database in config.nemcon.independent_databases.")
      end
    end

    private

    def read(text) = Sql.of(@db, text)

    def read_outcome = nil

    def send_savepoint(_text) = yield

    # The connection may have been lost while nemcon was asked.
    def ask_database(query)
      @pool.with_connection { |db| db.tap(&:verify!).uncached { db.select_value(query, "nemcon") } }
    end

    def decision = @decision ||= @transaction ? Sidecar.await_decision(@transaction) : "aborted"

    def committed? = decision == "committed"

    def independent?(config)
      names = Rails.configuration.nemcon.independent_databases.map(&:to_s)
      names.include?(config.name) && config.name != @db.pool.db_config.name
    end

    def may_write?(connection, text)
      sql = Sql.of(connection, text)
      sql.may_write? || sql.calls_writing_function?(connection)
    end

    def check_late_statement(connection, text)
      return if committed? || !may_write?(connection, text)

      Log.error("A thread's write is refused, since the transaction of its request has aborted.", transaction_id)
      raise Failure.new("INVALID_REQUEST", "The request's transaction has aborted.")
    end

    def open_transaction
      failing_part_on_error do
        take_turn
        @db.nemcon_part = self
        begin_transaction
        @driver = @db.raw_connection
        join
        @db.execute("SELECT 1", "nemcon")
        refuse("The gem nemcon-rails can't see the statements of this version of Rails.") if @statement_count.zero?
      end
    end

    # The handler's transactions become savepoints, so that its rollbacks keep their meaning.
    def begin_transaction = unwatched { @db.begin_transaction(joinable: false, _lazy: false) }

    # The body is read here, since it may run SQL.
    def handle
      status, headers, body = yield
      return [status.to_i, headers, body] if body.respond_to?(:to_path)

      begin
        chunks = [].tap { |all| body.each { all << _1.dup } }
        note_exception if Graphql.errors?(chunks)
        [status.to_i, headers, chunks]
      ensure
        body.close if body.respond_to?(:close)
      end
    ensure
      raise @failure if @failure
    end

    # Warden reports a failure by `throw`, and sets this key before its failure app answers.
    def exception? = @has_exception || @env.key?("warden.options")

    def check_ending(status)
      check_open
      refuse("A local transaction was left open, or ended twice.") unless @db.open_transactions == 1
      return if status >= 400 || rollback_header(status) || @calls.none? { _1&.rolledback? }

      refuse("A local rollback can't undo a call to a service. " \
             "Call Nemcon.set_rollback_only, or answer with a status of 400 or more.")
    end

    def finish(status)
      @effects.note_rollbacks
      @is_refusal = status >= 400 || exception?
      failing_part_on_error { prepare }
      raise @failure if @failure # Another thread was refused meanwhile.
    end

    def check_open
      return if open? && @db.transaction_open?

      refuse("The request's transaction has ended, by a rollback or with its connection.")
    end

    def roll_back
      return unless @db.nemcon_part

      @db.nemcon_part = nil
      is_reusable = open? && @db.open_transactions == 1 && @db.pool.active_connection?
      is_reusable ? unwatched { @db.rollback_transaction } : @db.throw_away!
    rescue StandardError
      @db.throw_away!
    end

    # After an error, a local transaction takes no statement until its rollback.
    def connection_settings
      return unless is_a?(Postgres) && Thread.current == @thread
      return @settings if @are_settings_known || @driver.transaction_status != PG::PQTRANS_INTRANS

      @are_settings_known = true
      @settings = ConnectionSettings.new(@db.pool, @driver)
    end

    def local_state = (@db.current_transaction.state if @db.open_transactions > 1)

    def unwatched(&block)
      part = @db.nemcon_part
      @db.nemcon_part = nil
      Nemcon.outside(&block)
    ensure
      @db.nemcon_part = part
    end

    def failing_part_on_error
      yield
    rescue StandardError => e
      fail_with(e)
    end

    def fail_with(error)
      Log.error("#{error.class}: #{error.message}", transaction_id) unless @failure || error.is_a?(Failure)
      raise @failure ||= Errors.to_failure(error)
    end
  end
  private_constant :Part
end
