# frozen_string_literal: true

# Lets the requests of a Rails application on SQLite or PostgreSQL join nemcon's transactions.
# Save this file as lib/nemcon.rb, and add `require_relative "../lib/nemcon"` to config/application.rb.

require "io/wait"
require "json"
require "net/http"
require "socket"
require "concurrent"
require "rack"
require "rack/session/abstract/id"
require "rails/railtie"

# What an application may call. Without a ticket each block runs at once, except that of `on_abort`.
module Nemcon
  # The names of databases in database.yml whose writes may commit alone.
  INDEPENDENT_DATABASES = %w[cache].freeze

  class << self
    # The value for the header Nemcon-Context, which Net::HTTP sends by itself. An unknown thread has none, since it
    # may be working for any request.
    def context = request&.context || ("none" if Thread.current == Thread.main)

    def after_commit(&work)
      part ? part.defer { |has_committed| work.call if has_committed } : work.call
    end

    def on_abort(&work) = part&.defer { |has_committed| work.call unless has_committed }

    # Aborts the transaction, and keeps the handler's response. Without a ticket it does nothing.
    def set_rollback_only = part&.set_rollback_only

    # The block's calls, jobs, mail and writes to other databases take effect whatever the decision is.
    def outside(&block) = serve(Request.new("none"), &block)

    # The request that this thread works for, also after its response.
    def origin = Thread.current.thread_variable_get(:nemcon)

    def request = (origin unless origin&.has_ended)

    def part = origin&.part&.then { _1 unless _1.expired? }

    def serve(request, &block)
      within(request, &block)
    ensure
      request.has_ended = true
    end

    def within(request)
      outer = origin
      Thread.current.thread_variable_set(:nemcon, request)
      yield
    ensure
      Thread.current.thread_variable_set(:nemcon, outer)
    end

    def log(text) = Rails.logger.error("nemcon: #{text}")
  end

  # The context of a request that has a ticket, and has not passed its proxy. With "none" its calls would commit alone.
  UNPROXIED = "unproxied"

  Request = Struct.new(:context, :part, :has_ended)

  # The message is a value for the header Nemcon-Failure: a reason, and a detail without row data.
  class Failure < StandardError
    def self.of(error)
      return error if error.is_a?(Failure)

      state = sql_state(error)
      if %w[40001 40P01].include?(state) || (defined?(SQLite3) && [error, error.cause].any?(SQLite3::BusyException))
        new("CONFLICT The request has lost a conflict.")
      elsif outage?(error)
        new("RESOURCE_FAILED The request has no connection to its database.")
      elsif state&.start_with?("NC")
        new("#{state == "NC004" ? "INVALID_REQUEST" : "TICKET_REFUSED"} #{error.message[/nemcon: (.*)/, 1]}")
      else
        new("OPERATION_FAILED The request failed with #{state || error.class}.")
      end
    end

    def self.outage?(error)
      kinds = [ActiveRecord::ConnectionNotEstablished, *([PG::ConnectionBad, PG::UnableToSend] if defined?(PG::Error))]
      sql_state(error)&.start_with?("08", "57P0") || kinds.any? { [error, error.cause].any?(_1) }
    end

    # The name of the server's function does not depend on its language, as the message does.
    def self.stale_statement?(error)
      return false unless sql_state(error) == "0A000"

      result_of(error).error_field(PG::PG_DIAG_SOURCE_FUNCTION) == "RevalidateCachedQuery"
    end

    def self.sql_state(error) = result_of(error)&.error_field(PG::PG_DIAG_SQLSTATE)

    def self.result_of(error) = ([error, error.cause].grep(PG::Error).first&.result if defined?(PG::Error))
  end

  # The HTTP API at $NEMCON_URL.
  module Sidecar
    def self.url = URI(ENV.fetch("NEMCON_URL") { raise Failure, "INVALID_REQUEST The service needs NEMCON_URL." })

    def self.exchange(path, ticket, body)
      Net::HTTP.start(url.hostname, url.port, nil, read_timeout: 300) do |http|
        body ? http.post(path, body, "Content-Type" => "application/json", "Nemcon-Ticket" => ticket) : http.get(path)
      end
    end

    def self.ask(path, ticket = nil, body = nil)
      # Within the request, this would count as a call to a service.
      response = Nemcon.outside { exchange(path, ticket, body) }
      answer = JSON.parse(response.body)
      return answer if response.is_a?(Net::HTTPSuccess)

      Nemcon.log("#{path}: #{answer["detail"]}")
      raise Failure, response["Nemcon-Failure"] || answer["reason"]
    rescue SystemCallError, IOError
      raise Failure, "PARTICIPANT_UNREACHABLE The sidecar does not answer."
    end

    # Outlasts any outage, as the transaction does.
    def self.await_decision(transaction)
      url # A missing address is no outage.
      (0..).each do |attempt|
        state = ask("/v1/transactions/#{transaction}")["state"]
        return state if %w[committed aborting aborted heuristic forgotten].include?(state)

        sleep [0.005 * (attempt + 1), 0.25].min
      rescue StandardError => e
        Nemcon.log("The decision of #{transaction} can't be learned yet: #{e.message}")
        sleep 1
      end
    end
  end

  # An open connection that tells the sidecar of work that follows the response.
  class PendingWork
    OPEN_TIMEOUT_S = 5
    # The sidecar holds its answer back while a signal waits, for as long as its times.stopMs.
    ANSWER_TIMEOUT_S = 300

    # With a context, the proxy holds the client's answer and any rerun until the connection is closed.
    # Returns nil if the sidecar does not offer this.
    def self.open(context = nil)
      url = Sidecar.url
      socket = Socket.tcp(url.hostname, url.port, connect_timeout: OPEN_TIMEOUT_S)
      body = JSON.generate({ context: context }.compact)
      headers = "Host: #{url.host}:#{url.port}\r\nContent-Type: application/json\r\nContent-Length: #{body.bytesize}"
      socket.write("POST /v1/pending-work HTTP/1.1\r\n#{headers}\r\n\r\n#{body}")
      head = socket.gets("\r\n\r\n") if socket.wait_readable(ANSWER_TIMEOUT_S)
      head&.match?(/\A\S+ 200\b/) ? new(socket) : socket.close
    rescue Failure, SystemCallError, SocketError, IOError
      socket&.close
    end

    def initialize(socket) = @socket = socket

    # Returns "committed" or "aborted" if the client gets this response, and otherwise "discarded".
    def await_answer
      @socket.gets&.chomp || "discarded"
    rescue SystemCallError
      "discarded"
    end

    def close = @socket.close
  end

  # A statement in lower case, without its comments, the content of its strings, and the quotes of its names.
  class Sql
    DATA = %r{(--[^\n]*|/\*.*?\*/)|"([^"]*)"|\be'(?:[^'\\]++|\\.|'')*+'|'[^']*'|(\$\w*\$).*?\3}mi
    UNSUPPORTED = /(?:\A|;)\ ?(begin|commit|end|abort|rollback(?!(?:\ transaction)?\ to\ )|set\ local|notify|vacuum)\b
      |\b(set_config|pg_notify|pg_(?:try_)?advisory_lock\w*)\ ?\(/x
    UPDATE = /\b(?:update|into) .*? set (.*?)(?: from | where | returning | when (?:not )?matched |;|\z)/
    # A relative assignment is not to a version column, has an operator or a function, and names its own column.
    RELATIVE = %r{\b(?!(?:\w*version|\w*revision)\b)(\w+)\ ?=
      (?=[^=]*(?:[-+*/%|&^]|\b(?!(?:coalesce|nullif|cast|when|then|else|in|and|or)\b)\w+\ ?\())
      [^=]*(?<!excluded\.|else\ |as\ |::)\b\1\b}x

    def initialize(text)
      code = text.b.gsub(DATA) { Regexp.last_match(1) ? " " : Regexp.last_match(2) || "''" }
      @code = code.downcase.split.join(" ")
    end

    def unsupported = UNSUPPORTED.match(@code)&.then { _1[1]&.upcase || _1[2] }
    def savepoint? = @code.match?(/\A(savepoint|release|rollback( transaction)? to) [^;]*;?\z/)
    def reads? = @code.match?(/\b(select\b.*\bfrom|table)\b(?! ?pg_)/)
    def overwrites? = @code.scan(UPDATE).any? { |(assignments)| !RELATIVE.match?(assignments) }

    # The values that the statement gives SQLite's PRAGMA foreign_keys.
    def foreign_keys_values = @code.scan(/\bpragma (?:\w+\.)?foreign_keys ?[=(] ?(\w*)/).flatten

    def writes?
      !@code.match?(/\A[( ]*(select|with|show|set|pragma|begin|commit|rollback|savepoint|release)\b/) ||
        @code.match?(/\b(into|update|delete)\b/)
    end
  end

  # Work that follows the decision. It runs in a thread of its own, since the decision waits for the response.
  class Deferred
    Work = Struct.new(:local_state, :block, :is_undone)
    THREADS = ThreadGroup.new
    at_exit { Deferred.await_all }

    def self.await_all
      deadline = Time.now + 10
      waiting = THREADS.list.select { _1.name == "nemcon" }.reject { _1.join([deadline - Time.now, 0].max) }
      Nemcon.log("The process ends before the work that follows #{waiting.size} decisions.") if waiting.any?
    end

    def initialize(env)
      @env = env
      @works = []
      @answer_listeners = []
      @uploads = []
    end

    def add(local_state, &block)
      # Rack would delete the uploads that a commit callback of Active Storage still needs.
      @uploads.concat(@env["rack.tempfiles"]&.slice!(0..) || [])
      @works << Work.new(local_state, with_request_state(block))
    end

    # Calls the block after the decision, and before the proxy answers the client or runs the request again. Returns
    # false if it will not be called, as for a request that is not the first of its chain.
    def on_answer(context, &block)
      @answer ||= PendingWork.open(context)
      @answer_listeners << block if @answer
      !@answer.nil?
    end

    # The end of the request's transaction would mark all local ones as rolled back.
    def note_rollbacks = @works.each { _1.is_undone = _1.local_state&.rolledback? }

    # The transaction is nil if the request has failed, which aborts it.
    def start(transaction)
      return if @works.empty? && !@answer

      pending = PendingWork.open if @works.any?
      thread = Nemcon.outside { Thread.new { run(transaction, pending) } }
      thread.name = "nemcon"
      THREADS.add(thread) if thread.alive?
    end

    private

    def run(transaction, pending)
      run_answer_listeners if @answer
      run_works(transaction) if @works.any?
    ensure
      @uploads.each(&:close!)
      pending&.close
    end

    def run_answer_listeners
      answer = @answer.await_answer
      @answer_listeners.each { |listener| perform { listener.call(answer) } }
    ensure
      @answer.close
    end

    def run_works(transaction)
      state = transaction ? Sidecar.await_decision(transaction) : "aborted"
      if %w[heuristic forgotten].include?(state)
        return Nemcon.log("#{transaction} is #{state}, so the work that follows its decision does not run.")
      end

      @works.each { |work| perform { work.block.call(state == "committed" && !work.is_undone) } }
    end

    def perform(&block)
      Nemcon.outside { Rails.application.executor.wrap(&block) }
    rescue StandardError => e
      Nemcon.log("Work after a decision has failed: #{e.full_message(highlight: false)}")
    end

    def with_request_state(block)
      locale = I18n.locale
      zone = Time.zone
      currents = ActiveSupport::CurrentAttributes.descendants.select(&:name).to_h { [_1, _1.attributes.dup] }
      store = RequestStore.store.dup if defined?(RequestStore)
      lambda do |has_committed|
        currents.each { |current, attributes| current.instance.attributes = attributes }
        RequestStore.store = store if store
        I18n.with_locale(locale) { Time.use_zone(zone) { block.call(has_committed) } }
      end
    end
  end

  # A request's work in the transaction, on the connection of its thread. The first failure ends all of it.
  class Part
    # For so long after the response, the request's threads follow its decision. A thread may outlive any request.
    LATE_WORK_WINDOW_S = 60

    attr_reader :statement_count

    def self.for(env)
      pool = ActiveRecord::Base.connection_pool
      db = pool.respond_to?(:lease_connection) ? pool.lease_connection : pool.connection
      kind = { "SQLite" => SqlitePart, "PostgreSQL" => PostgresPart, "PostGIS" => PostgresPart }[db.adapter_name]
      raise Failure, "INVALID_REQUEST The recipe can't join on #{db.adapter_name}." unless kind
      raise Failure, "INVALID_REQUEST A transaction is open before the request joins." if db.transaction_open?

      kind.new(db, env)
    rescue ActiveRecord::ConnectionNotEstablished => e
      raise Failure.of(e)
    end

    def initialize(db, env)
      @db = db
      @env = env
      @thread = Thread.current
      @ticket = env["HTTP_NEMCON_TICKET"]
      @deferred = Deferred.new(env)
      @calls = []
      @statement_count = 0
    end

    # Returns the handler's response, unless the transaction has to abort for a cause that the handler may not know.
    def run(&handler)
      open_transaction
      response = handle(&handler)
      return response if response[0] >= 500

      check_ending(response[0])
      return response if @is_rollback_only

      finish(response[0])
      transaction = @ticket[/[^~]*/] unless @is_rollback_only
      response
    rescue StandardError
      note_exception
      raise
    ensure
      roll_back
      abandon(@failure&.message || "OPERATION_FAILED The request has failed.") unless transaction
      @transaction = transaction
      @ended_at = Time.now
      @deferred.start(transaction)
    end

    def expired? = @ended_at && Time.now - @ended_at > LATE_WORK_WINDOW_S

    def defer(&block)
      return Nemcon.outside { block.call(committed?) } if @ended_at

      failing_part_on_error { Sidecar.url }
      @deferred.add(local_state, &block)
    end

    def set_rollback_only
      raise Failure, "INVALID_REQUEST Nemcon.set_rollback_only was called after the response." if @transaction

      @is_rollback_only = true
      nil
    end

    def note_exception = @has_exception = true

    def note_call = @calls << local_state

    def note_call_response(response)
      failure = response["Nemcon-Failure"]
      @failure = Failure.new(failure) if failure && !@failure && !@ended_at
    end

    # Takes the status that the application finally answers with.
    def note_status(status) = @status = status

    # The block gets the proxy's answer. It is not called after a 5xx.
    def on_answer(&block)
      context = Nemcon.context
      return false if @ended_at || context == UNPROXIED

      @deferred.on_answer(context) { |answer| block.call(answer) if @status && @status < 500 }
    end

    # The value for the header Nemcon-Rollback, if the response's status hides a failure.
    def rollback_header(status)
      return if status >= 500
      return "always" if @is_rollback_only

      "after-call" if status < 400 && exception?
    end

    def refuse(why) = fail_with(Failure.new("INVALID_REQUEST #{why}"))

    def statement(text, &send)
      @statement_count += 1
      sql = Sql.new(text)
      return send.call if sql.savepoint? && open?
      raise @failure if @failure

      refuse("The request's connection was used in another thread.") unless Thread.current == @thread
      refuse("#{sql.unsupported} can't be sent under a ticket.") if sql.unsupported
      check_open
      execute(sql, &send)
    end

    def check_other_connection(other, text)
      return check_late_statement(text) if @ended_at

      # A connection has no pool while it is being opened.
      config = other.pool.try(:db_config) or return
      return if independent?(config)

      if config.database == @db.pool.db_config.database
        refuse("A second connection, as of another thread, is not in the request's transaction.")
      elsif Sql.new(text).writes?
        refuse("A write to the database #{config.name} would commit alone. Put it into Nemcon.after_commit.")
      end
    end

    private

    def committed? = (@decision ||= @transaction ? Sidecar.await_decision(@transaction) : "aborted") == "committed"

    def independent?(config) = INDEPENDENT_DATABASES.include?(config.name) && config.name != @db.pool.db_config.name

    def check_late_statement(text)
      return if committed? || !Sql.new(text).writes?

      Nemcon.log("A thread's write is refused, since the transaction of its request has aborted.")
      raise Failure, "INVALID_REQUEST The request's transaction has aborted."
    end

    def open_transaction
      failing_part_on_error do
        take_turn
        @db.nemcon_part = self
        # The handler's transactions become savepoints, so that its rollbacks keep their meaning.
        unwatched { @db.begin_transaction(joinable: false, _lazy: false) }
        @driver = @db.raw_connection
        join
        @db.execute("SELECT 1", "nemcon")
        refuse("The recipe can't see the statements of this version of Rails.") if @statement_count.zero?
      end
    end

    # The body is read here, since it may run SQL.
    def handle
      status, headers, body = yield
      return [status.to_i, headers, body] if body.respond_to?(:to_path)

      begin
        [status.to_i, headers, [].tap { |chunks| body.each { chunks << _1.dup } }]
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
      @deferred.note_rollbacks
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
      Nemcon.log("#{error.class}: #{error.message}") unless @failure || error.is_a?(Failure)
      raise @failure ||= Failure.of(error)
    end
  end

  # The request reads its changed rows out and rolls back, and the sidecar commits them with the decision.
  class SqlitePart < Part
    FOREIGN_KEYS_SPELLINGS = { 0 => %w[off false no 0], 1 => %w[on true yes 1] }.freeze
    WRITE_TURN_TIMEOUT_S = 5

    # SQLite's only level is serializable.
    def check_isolation(_level) = nil

    # Repeats writes that the abort has undone, as soon as no prepared transaction's guards would refuse them.
    def write_again(&writes)
      deadline = Time.now + WRITE_TURN_TIMEOUT_S
      until ActiveRecord::Base.connection_pool.with_connection { write_unless_held(_1, &writes) }
        raise "A transaction in doubt has kept out a session." if Time.now > deadline

        sleep 0.005
      end
    end

    private

    def write_unless_held(db)
      db.transaction do
        # This write changes nothing, and takes the file's lock.
        db.execute("DELETE FROM nemcon_meta WHERE 0")
        is_free = db.uncached { db.select_value("SELECT 1 FROM nemcon_held LIMIT 1") }.nil?
        yield if is_free
        is_free
      end
    end

    def take_turn = @script = Sidecar.ask("/v1/parts", @ticket, "{}")
    def join = query(@script["first"])
    def open? = @driver && !@driver.closed? && @driver.transaction_active?
    def query(statements) = statements.map { |sql| @driver.prepare(sql) { _1.step&.first } }.last

    # A second connection to the request's file would wait for the request's own lock.
    def independent?(config) = super && config.database != @db.pool.db_config.database

    def execute(sql)
      values = sql.foreign_keys_values
      if values.any? && (values - FOREIGN_KEYS_SPELLINGS[query(["PRAGMA foreign_keys"])]).any?
        refuse("SQLite ignores PRAGMA foreign_keys within a ticket's transaction.")
      end
      yield
    end

    def prepare
      rows = query([query(@script["last"])])
      roll_back
      hand_in(rows)
    end

    # A call may have aborted the transaction already. A response that refuses the request is then still true.
    def hand_in(rows)
      Sidecar.ask(@script["close"], @ticket, rows)
    rescue Failure
      raise if !@is_refusal || @calls.empty?

      @is_rollback_only = true
    end

    # Frees the file at once.
    def abandon(why)
      Sidecar.ask("/v1/transactions/leave", @ticket, JSON.generate(failed: why)) if @script
    rescue StandardError => e
      Nemcon.log("The file stays locked until the caller aborts: #{e.message}")
    end
  end

  # The request prepares its own transaction, which the participant ends.
  class PostgresPart < Part
    LEVELS = ["read uncommitted", "read committed", "repeatable read", "serializable"].freeze

    def check_isolation(level)
      own = failing_part_on_error { query("SHOW transaction_isolation") }
      return if LEVELS.index(level.to_s.tr("_", " "))&.<=(LEVELS.index(own))

      refuse("The isolation level #{level} has to be the connection's default.")
    end

    # The writes wait for the locks of the aborted transaction by themselves.
    def write_again = yield

    private

    def take_turn = nil
    def abandon(_why) = nil
    def join = @last = @driver.exec_params("SELECT nemcon.join_checked($1)", [@ticket]).getvalue(0, 0)
    def prepare = query(@last)
    def query(sql) = @driver.exec(sql).values.dig(0, 0)

    def open?
      @driver && !@driver.finished? && [PG::PQTRANS_INTRANS, PG::PQTRANS_INERROR].include?(@driver.transaction_status)
    end

    # A prepared statement fails once its table has a new column, and within a transaction Rails can't prepare it again.
    # A rerun would meet the same statement on other connections and in other processes.
    def handle = @db.unprepared_statement { super }

    def roll_back
      super
      @db.clear_cache! if @has_stale_statement && @db.active?
    end

    def execute(sql, &send)
      return guarded(&send) if @has_read && sql.overwrites? && @driver.transaction_status == PG::PQTRANS_INTRANS

      with_statement_savepoint(&send)
    rescue StandardError => e
      fail_for_stale_statement if Failure.stale_statement?(e)
      Failure.outage?(e) || Failure.sql_state(e)&.match?(/\A(40...|25001|2D000)\z/) ? fail_with(e) : raise
    ensure
      @has_read = true if sql.reads?
    end

    # Code can still ask for a prepared statement by itself.
    def fail_for_stale_statement
      @has_stale_statement = true
      fail_with(Failure.new("CONFLICT A table has changed since a statement was prepared."))
    end

    # Outside a local transaction, an error undoes only its statement.
    def with_statement_savepoint(&send) = @db.open_transactions > 1 ? send.call : in_savepoint(&send)

    def in_savepoint
      failing_part_on_error { query("SAVEPOINT nemcon") }
      begin
        yield
      rescue StandardError
        failing_part_on_error { query("ROLLBACK TO nemcon; RELEASE nemcon") }
        raise
      end.tap { failing_part_on_error { query("RELEASE nemcon") } }
    end

    # A value that is written back to a locked row may stem from before the write of the lock's holder.
    def guarded(&send)
      in_savepoint do
        timeout = query("SELECT current_setting('lock_timeout'), set_config('lock_timeout', '1', true)")
        send.call.tap { query("SET LOCAL lock_timeout = #{@driver.escape_literal(timeout)}") }
      end
    rescue StandardError => e
      # The second run waits for the holder, or repeats the error. If it changes no row, a version column has noticed.
      result = with_statement_savepoint(&send)
      return result if !%w[55P03 57014].include?(Failure.sql_state(e)) || result.try(:cmd_tuples)&.zero?

      fail_with(Failure.new("CONFLICT Another transaction was changing this row."))
    end
  end

  # Runs a request that has a ticket as a part.
  class Middleware
    TRANSACTION_CONTEXT = /\A([0-9a-f]{32}|unproxied)\z/
    SAFE_METHODS = %w[GET HEAD OPTIONS TRACE].freeze
    BYPASSED_PROXY = "INVALID_REQUEST This call is made within a transaction, and has no ticket, so it would commit " \
                     "alone. Send it to a --call port of the caller's sidecar, or give it the context none."

    def initialize(app) = @app = app

    def call(env)
      request = Request.new(env["HTTP_NEMCON_CONTEXT"] || "none")
      return Nemcon.serve(request) { join(request, env) } if env.key?("HTTP_NEMCON_TICKET")

      bypassed_proxy?(request, env) ? failed(500, BYPASSED_PROXY) : serve_plain(request, env)
    end

    private

    # A call with the context of a transaction gets its ticket from the caller's proxy.
    def bypassed_proxy?(request, env)
      request.context.b.match?(TRANSACTION_CONTEXT) && !SAFE_METHODS.include?(env["REQUEST_METHOD"])
    end

    # The request lasts until the server closes its body, since a streamed body may call services.
    def serve_plain(request, env)
      status, headers, body = Nemcon.within(request) { @app.call(env) }
      response = [status, headers, Rack::BodyProxy.new(Body.new(request, body)) { request.has_ended = true }]
    ensure
      request.has_ended = true unless response
    end

    def join(request, env)
      unless env["HTTP_NEMCON_TICKET"].b.match?(/\A[\w.-]+~[\w-]{22}\z/)
        return failed(400, "TICKET_REFUSED This is no ticket.")
      end

      request.context = UNPROXIED if ["none", ""].include?(request.context)
      request.part = env["nemcon.part"] = Part.for(env)
      request.part.run { @app.call(env) }
    rescue Failure => e
      failed(500, e.message)
    end

    def failed(status, why)
      Nemcon.log("A request with a ticket is rolled back: #{why}")
      [status, { "nemcon-failure" => why.b.gsub(/[^ -~]/n, "?")[0, 300] }, []]
    end
  end

  # Runs the methods of a response's body for its request.
  class Body
    def initialize(request, body)
      @request = request
      @body = body
    end

    def respond_to_missing?(name, _include_private = false) = @body.respond_to?(name)

    def method_missing(name, *arguments, &block)
      @body.respond_to?(name) ? Nemcon.within(@request) { @body.public_send(name, *arguments, &block) } : super
    end
  end

  # Shows the part its final status, and adds the header Nemcon-Rollback. It is the first middleware, so that it also
  # sees what `exceptions_app` answers.
  class FinalResponse
    def initialize(app) = @app = app

    def call(env)
      status, headers, body = response = @app.call(env)
      part = env["nemcon.part"] or return response
      part.note_status(status.to_i)
      rollback = part.rollback_header(status.to_i)
      rollback ? [status, headers.merge("nemcon-rollback" => rollback), body] : response
    end
  end

  # Shows the part each exception that leaves an action, whether `rescue_from` or a middleware renders it.
  module Controller
    def rescue_with_handler(...)
      Nemcon.part&.note_exception
      super
    end
  end

  # What a request has done to its session in one store.
  class SessionChanges
    # Whether the store's statements are in the request's transaction.
    attr_accessor :is_joined

    def initialize(part, request)
      @part = part
      @request = request
      @changes = []
      @deleted_ids = []
    end

    # Keeps a change for after the decision. Returns whether the store must not get it now.
    def hold(id, is_deletion: false, &change)
      return false unless awaits_answer?

      @changes << [id, change]
      @deleted_ids << id.to_s if is_deletion
      !is_joined
    end

    def awaits_answer?
      @awaits_answer = @part.on_answer { save(_1) } if @awaits_answer.nil?
      @awaits_answer
    end

    def deleted?(id) = @deleted_ids.include?(id.to_s)

    private

    def save(answer)
      if is_joined
        @part.write_again { apply } if answer == "aborted"
      elsif answer != "discarded"
        apply
      end
    end

    def apply
      @changes.each do |id, change|
        # Some stores take the id from the request, and not from their argument.
        @request.session_options[:id] = id
        change.call
      end
    end
  end

  # Saves a request's session once, for the response that the client gets.
  module SessionStore
    COOKIE_STORES = %w[ActionDispatch::Session::CookieStore Rack::Session::Cookie].freeze

    # Each store defines the methods below by itself, so they are prepended to each instance.
    module Installation
      def initialize(...)
        super
        singleton_class.prepend(SessionStore) if (self.class.ancestors.map(&:name) & COOKIE_STORES).empty?
      end
    end

    # A 5xx leaves the session as it was, so its cookie must not name a new one.
    def commit_session(request, response)
      super unless response.status.to_i >= 500 && request.session.loaded? && nemcon_changes(request)&.awaits_answer?
    end

    def find_session(request, id)
      changes = nemcon_changes(request) or return super
      count = Nemcon.part.statement_count
      found = super(request, (id unless changes.deleted?(id)))
      changes.is_joined ||= Nemcon.part.statement_count > count
      found
    end

    def write_session(request, id, data, options)
      is_held = nemcon_changes(request)&.hold(id) do
        nemcon_keeping_id(id) { super(request, id, data, options) } or Nemcon.log("A session could not be saved.")
      end
      is_held ? id : super
    end

    def delete_session(request, id, options)
      is_held = nemcon_changes(request)&.hold(id, is_deletion: true) do
        super(request, id, options.to_hash.merge(drop: true))
      end
      is_held ? (generate_sid unless options[:drop]) : super
    end

    def generate_sid(...) = Thread.current[:nemcon_session_id] || super

    private

    def nemcon_changes(request)
      part = Nemcon.request&.part or return
      (request.env["nemcon.sessions"] ||= {})[self] ||= SessionChanges.new(part, request)
    end

    # A store may make up a new id for a session that it does not find, but the client's cookie has this one.
    def nemcon_keeping_id(id)
      Thread.current[:nemcon_session_id] = id
      yield
    ensure
      Thread.current[:nemcon_session_id] = nil
    end
  end

  # Shows every statement of Active Record to the part.
  module Connection
    attr_accessor :nemcon_part

    # Rails refuses a level in a savepoint, and from 8.1 on ignores it.
    def transaction(isolation: nil, **options, &block)
      return super unless nemcon_part && isolation

      nemcon_part.check_isolation(isolation)
      super(**options, &block)
    end

    # The pool would give the open transaction to another request.
    def expire(...)
      nemcon_part.refuse("The request has released its connection.") if nemcon_part && nemcon_part == Nemcon.part
      super
    end

    def async_enabled? = !nemcon_part && super

    private

    def log(statement, *details, **options, &block)
      text, name = statement.is_a?(String) ? [statement, details[0]] : [statement.processed_sql, statement.name]
      return nemcon_part.statement(text) { super } if nemcon_part

      Nemcon.part&.check_other_connection(self, text) unless name == "SCHEMA"
      super
    end
  end

  # Before Rails 8, a connection that waits for SQLite's lock stops all threads, also the one that has the lock.
  module SqliteWaits
    private

    def configure_connection
      super
      timeout_s = @config[:timeout].to_i / 1000.0
      deadline = nil
      return if timeout_s.zero?

      (@raw_connection || @connection).busy_handler do |attempts|
        now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
        deadline = now + timeout_s if attempts.zero?
        sleep 0.002
        now < deadline
      end
    end
  end

  # A model's after_commit or after_rollback follows the decision.
  module Record
    def committed!(should_run_callbacks: true)
      return super unless should_run_callbacks && Nemcon.part
      return super if _commit_callbacks.empty? && _rollback_callbacks.empty?

      # The copy remembers what this transaction did, also if the request saves the record again.
      copy = clone
      copy.nemcon_detach unless frozen?
      Nemcon.part.defer { |has_committed| has_committed ? copy.committed! : copy.rolledback! }
      super(should_run_callbacks: false)
    end

    protected

    # A clone shares its values with the record, so it would show later assignments as unsaved changes.
    def nemcon_detach
      @attributes = @attributes.deep_dup
      @mutations_from_database = nil
    end
  end

  # Makes the calls of a method wait for the commit.
  class AfterCommit < Module
    def initialize(*names)
      super()
      names.each do |name|
        define_method(name) do |*arguments, **options|
          return super(*arguments, **options) unless Nemcon.part

          Nemcon.after_commit { super(*arguments, **options) }
          tap { try(:successfully_enqueued=, true) }
        end
      end
    end
  end

  # Makes the block that a method is given wait for the commit.
  class BlockAfterCommit < Module
    def initialize(name)
      super()
      define_method(name) { |&block| super() { Nemcon.after_commit(&block) } }
    end
  end

  # Keeps the participant's tables out of schema.rb. With `ignore_tables`, a structure.sql would lose them too, and
  # keep the triggers that write to them.
  module SchemaDump
    private

    def ignored?(table) = table.start_with?("nemcon_") || super
  end

  # Puma restarts by `exec`, which runs no `at_exit`.
  module Restarts
    def exec(...)
      Deferred.await_all
      super
    end
  end

  # A thread that a request starts belongs to that request.
  module Threads
    def initialize(*arguments, &block) = super(*arguments, &Threads.bind(block))
    ruby2_keywords :initialize

    def self.bind(block)
      request = Nemcon.origin
      block && proc { |*arguments| Nemcon.within(request) { block.call(*arguments) } }.ruby2_keywords
    end
  end

  # So does a thread from `Thread.start`, which skips `initialize`.
  module ThreadStarts
    %i[start fork].each do |name|
      define_method(name) { |*arguments, &block| super(*arguments, &Threads.bind(block)) }
      ruby2_keywords name
    end
  end

  # So does a task of concurrent-ruby, whichever request has started the pool's thread.
  module Tasks
    def post(*arguments, &task) = super(*arguments, &Threads.bind(task))
  end

  # Sends the context with each call of Net::HTTP, which Faraday and most other clients use. A call that has failed
  # for nemcon fails the request, whatever the handler does.
  module Calls
    def request(call, body = nil)
      call["Nemcon-Context"] = Nemcon.context if Nemcon.context
      # The sidecar takes calls to other services on loopback.
      is_to_service = %w[127.0.0.1 localhost ::1].include?(address) && !["none", UNPROXIED].include?(Nemcon.context)
      Nemcon.part&.note_call if is_to_service && !%w[GET HEAD].include?(call.method)
      return super.tap { Nemcon.part&.note_call_response(_1) } unless block_given?

      # The caller's block may raise or return.
      super do |response|
        Nemcon.part&.note_call_response(response)
        yield response
      end
    end
  end

  # Installs all of the above.
  class Railtie < Rails::Railtie
    config.app_middleware.insert_before ActionDispatch::Callbacks, Middleware
    config.app_middleware.unshift FinalResponse
    config.after_initialize do |app|
      raise "nemcon.rb needs the isolation_level :thread." if app.config.active_support.isolation_level == :fiber
    end

    Net::HTTP.prepend(Calls)
    Kernel.singleton_class.prepend(Restarts)
    Rack::Session::Abstract::Persisted.prepend(SessionStore::Installation)
    Thread.prepend(Threads)
    Thread.singleton_class.prepend(ThreadStarts)
    Concurrent::RubyExecutorService.prepend(Tasks)

    ActiveSupport.on_load(:active_record) do
      prepend Record
      ActiveRecord::SchemaDumper.prepend(SchemaDump)
      ActiveRecord::ConnectionAdapters::AbstractAdapter.prepend(Connection)
      if ActiveRecord.respond_to?(:after_all_transactions_commit)
        ActiveRecord.singleton_class.prepend(BlockAfterCommit.new(:after_all_transactions_commit))
        ActiveRecord::Transaction.prepend(BlockAfterCommit.new(:after_commit))
      end
    end
    ActiveSupport.on_load(:active_record_sqlite3adapter) { prepend SqliteWaits if ActiveRecord::VERSION::MAJOR < 8 }
    ActiveSupport.on_load(:action_controller) { prepend Controller }
    ActiveSupport.on_load(:action_mailer) { Mail::Message.prepend(AfterCommit.new(:deliver, :deliver!)) }
    ActiveSupport.on_load(:active_job) do
      prepend AfterCommit.new(:enqueue)
      ActiveJob.singleton_class.prepend(AfterCommit.new(:perform_all_later)) if defined?(ActiveJob.perform_all_later)
      around_perform { |_job, perform| Nemcon.request&.part ? perform.call : Nemcon.outside(&perform) }
    end
  end
end
