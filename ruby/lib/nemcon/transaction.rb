# frozen_string_literal: true

module Nemcon
  # One call of `Nemcon.transact`, with all its runs.
  class Transaction
    # How much longer a commit is asked for. It outlasts a failover.
    OUTCOME_PATIENCE_S = 30
    # Bounds what a run that makes fewer calls has to give back.
    MOST_TICKETS_AHEAD = 16
    # The calls of each block's latest run, so that its next begin brings their tickets.
    EXPECTED = Concurrent::Map.new
    JUMP = "The block was left by return, break or throw, so nothing has committed. Use next, or " \
           "raise. Before Ruby 3.3, Timeout.timeout also leaves it so."

    # @param fields those of each begin
    def initialize(fields, timeout:, database:, &work)
      @fields = fields
      @deadline = Server.now + timeout.to_f
      @has_database = database
      @work = work
      @exchange = Request.active&.exchange
    end

    def perform
      around = Request.active&.part
      return join(around) if around

      check_surroundings
      @fields[:participant] = participant if @has_database
      answer = run_once
      answer = run_again(answer) while answer["next"] == "again" && !interrupted? && pause(answer["afterMs"])
      result_of(noted(answer))
    rescue ActiveRecord::Rollback
      nil
    end

    private

    def join(around)
      if @fields[:key]
        raise Failure.new("INVALID_REQUEST",
                          "Work within a transaction can't have a key of its own. Give the key to the caller who " \
                          "begins that transaction.")
      end
      refusing_jumps.tap { around = nil }
    ensure
      around&.set_rollback_only
    end

    def check_surroundings
      if Request.part || Request.active&.context == Request::READ_ONLY
        raise Failure.new("INVALID_REQUEST",
                          "This thread works for a transaction that it has not joined, so a new one would commit " \
                          "alone. If it may, begin it in Nemcon.outside.")
      end
      return unless @has_database && ActiveRecord::Base.connection_pool.active_connection?&.transaction_open?

      raise Failure.new("INVALID_REQUEST",
                        "A transaction of Active Record is open, which would commit alone. Put Nemcon.transact " \
                        "around it.")
    end

    def participant
      Rails.configuration.nemcon.given(:participant).presence&.to_s or
        raise Failure.new("CONFIG_INVALID",
                          "The participant of the database is not known. Set NEMCON_PARTICIPANT or " \
                          "config.nemcon.participant.")
    end

    def pause(millis) = Server.now + (millis / 1000.0) < @deadline && sleep(millis / 1000.0)

    # A signal, an exit or a timeout of the application goes on, whatever else has failed.
    def interrupted? = @thrown && (!@thrown.is_a?(StandardError) || @thrown.instance_of?(Timeout::Error) || @has_jumped)

    def run_again(answer)
      @fields[:past] = answer["past"]
      run_once
    rescue Failure
      # A begin that the deadline has cut off says less than the run before it.
      Server.now < @deadline ? raise : answer.merge("next" => "return")
    end

    def run_once
      @part = @thrown = @value = @failure = @has_worked = nil
      run = Run.new.tap(&:services)
      opened = noted(run.start(@fields, EXPECTED.fetch(site, []), @deadline, @exchange&.begin_headers || {}))
      return opened unless opened["run"]

      begin
        work_in(run, opened["ticket"])
      ensure
        note_calls(run.targets)
        answer = close(run)
      end
      answer
    ensure
      # The cause of a failed begin may be a service that this work does not call.
      note_calls([]) unless opened&.values_at("run", "isRepeat")&.any?
    end

    # A repeat names the transaction that has committed.
    def noted(answer)
      @id = answer["transaction"].presence || @id
      @exchange&.transaction = @id if @id
      answer
    end

    def site = @work.source_location
    def note_calls(targets) = EXPECTED[site] = targets.first(MOST_TICKETS_AHEAD)

    def work_in(run, ticket)
      @ending = { threw: "a jump" }
      request = Request.new(Request::UNPROXIED, transaction: run.transaction)
      request.serve do
        @part = request.part = Part.begun(ticket, run)
        @part.run { [200, {}, []].tap { call_work } }
      end
      @ending = @part.rollback_only? ? { threw: "set_rollback_only" } : { value: @value }
    rescue Exception => e # rubocop:disable Lint/RescueException
      @thrown = e unless e.is_a?(StandardError)
      @ending = { threw: (@thrown || e).class.name || "an error" }
      @failure = Errors.to_failure(e) unless @thrown || @part&.failure
      # nemcon knows more of the part's own failure.
      @thrown = nil if @thrown.equal?(@part&.failure)
    end

    def call_work
      @part.forget_cached_reads
      @has_worked = true
      @result = refusing_jumps
      return unless @fields[:key]

      @value = JSON.generate(plain(@result))
      # A repeat must not return anything else than the first call.
      @result = JSON.parse(@value)
    rescue Exception => e # rubocop:disable Lint/RescueException
      raise @thrown = e
    end

    # Rails has committed after a jump in some versions, and rolled back in others. Timeout.timeout may also cause one.
    def refusing_jumps
      has_ended = false
      @work.call.tap { has_ended = true }
    rescue Exception # rubocop:disable Lint/RescueException
      has_ended = true
      raise
    ensure
      @has_jumped = !has_ended
      raise Failure.new("INVALID_REQUEST", JUMP) unless has_ended || Thread.current.status == "aborting"
    end

    # A block's last value is often an accident, and a model's JSON may hold secrets.
    def plain(value)
      case value
      when nil, true, false, Integer, Float, String, Symbol then value
      when Array then value.map { plain(_1) }
      when Hash then value.transform_values { plain(_1) }
      else raise Failure.new("INVALID_REQUEST", "With a key the block's value is stored, and #{value.class} is no " \
                                                "plain data. End the block with an id, a hash or nil.")
      end
    end

    # An interrupt waits for the outcome, or the jobs and mail of a commit would be lost.
    def close(run)
      answer = nil
      Thread.handle_interrupt(Net::OpenTimeout => :immediate, Object => :never) { answer = report(run) }
    ensure
      @part&.settle(answer["isRepeat"] ? "aborted" : answer["outcome"]) if answer
    end

    # Without nemcon's answer, it says what this process and its database know.
    def report(run)
      failure = @failure || @part&.failure
      may_commit = !failure && !@ending[:threw]
      ending = { **@ending, failure: failure&.message&.scrub, isUnstarted: (true unless @has_worked) }
      run.close(@part, ending, may_commit ? OUTCOME_PATIENCE_S : 0)
    rescue Failure => e
      { "transaction" => run.transaction, "outcome" => may_commit ? @part.outcome_in_database : "aborted",
        "reason" => e.reason, "detail" => e.detail, "isOwn" => !failure }
    end

    def result_of(answer)
      case answer["outcome"]
      when "committed" then answer["isRepeat"] ? JSON.parse(answer["value"]) : @result
      when "aborted"
        raise @thrown if @thrown && (answer["isOwn"] || interrupted?)

        failure = Failure.new(answer["reason"], answer["detail"], retryable: answer["retryable"], transaction_id: @id)
        raise failure, cause: @thrown
      else
        ask = "The transaction may have committed: ask by nemcon tx show #{answer["transaction"]}"
        raise Failure.new("OUTCOME_UNKNOWN", "#{answer["detail"]} #{ask}", transaction_id: answer["transaction"])
      end
    end
  end
  private_constant :Transaction
end
