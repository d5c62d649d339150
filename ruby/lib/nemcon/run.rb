# frozen_string_literal: true

module Nemcon
  # The tickets and the calls of one part. It judges nothing, since nemcon does that by its report
  # (docs/internals/packages.md#beginning-a-transaction).
  class Run
    # For a report without which the transaction aborts too.
    ABORT_PATIENCE_S = 5
    # Only the caller who has begun a transaction knows its deadline.
    JOINED_TIMEOUT_S = 10
    # More than any result that nemcon stores. Cut there, a longer one still fits into a request, and nemcon aborts
    # with the name of its limit.
    MOST_VALUE_LENGTH = 256 * 1024
    ID_OF_TICKET = /\A[a-zA-Z][\w-]{0,62}\.[\da-z]{4,8}\.[\da-z]{8,11}(?:-[\da-z]{8})?(?=~)/
    # Until its report has an answer, a call counts as failed.
    Call = Struct.new(:target, :ticket, :progress, :needs_probe, :is_futile, :report, :has_ended) do
      def name = report.values_at(:address, :method, :path)

      # Whether it has ended without a plain 2xx.
      def setback?
        answer = report[:answer] or return !is_futile && (has_ended || report[:isUnreached])
        answer[:status] >= 300 || answer[:headers].any?
      end
    end

    # A response as nemcon takes it.
    def self.answer(status, headers)
      own = %w[nemcon-failure nemcon-rollback].index_with { headers[_1] }
      { status: status.to_i, headers: own.compact }
    end

    # Anybody can send a ticket, so only the form of an id is taken.
    def self.transaction_in(ticket) = ticket&.scrub&.[](ID_OF_TICKET)

    # @param joins the ticket of a request in the middle of a chain
    def initialize(joins = nil)
      @joins = joins
      @unused = []
      @calls = []
      @lock = Monitor.new
    end

    def services = @services ||= Services.new(Rails.configuration.nemcon)

    def transaction = @transaction || @joins[:ticket][/[^~]*/]

    def own? = @joins.nil?

    def targets = @calls.map(&:target)

    # Returns nemcon's answer, whose tickets for the expected calls stay here.
    def start(fields, expected, deadline, headers = {})
      @deadline = deadline
      @server = Server.current
      request = { **fields, process: @server.process, leftMs: [left_ms, 1].max, calls: expected }
      opened = @server.ask("/v1/runs", request, deadline, headers)
      @state, @transaction = opened.values_at("run", "transaction")
      @unused = opened.fetch("tickets", []).zip(expected).map { |given, target| call_of(target, given) }
      opened
    end

    # Gives a call its ticket.
    def enter(target, description)
      @lock.synchronize do
        raise Failure.new("NOT_ACTIVE", "The call has begun after the end of its work.") if @is_over

        start({ joins: @joins }, [target], Server.now + JOINED_TIMEOUT_S) unless @state
        call = take_ticket(target, description).tap { _1.report.merge!(description) }
        # A report has no room for every futile call, and only the first repeat of a call changes its verdict.
        @calls << call if !call.is_futile || repeats_sent_call?(call)
        call
      end
    end

    # Reports a part that has ended. Returns nil if nemcon has nothing to hear.
    #
    # @param patience_s how long after the deadline it goes on asking
    def close(part, ending, patience_s = 0)
      report = @lock.synchronize do
        @is_over = true
        return unless @state

        { run: @state, calls: @calls.map { _1.report.dup }, unused: @unused.map(&:ticket),
          failure: part&.failure&.message&.scrub, leftMs: @joins ? JOINED_TIMEOUT_S * 1000 : left_ms, **ending }
      end
      report[:value] &&= report[:value][0, MOST_VALUE_LENGTH]
      send_report(report, patient_deadline + patience_s)
    end

    private

    def left_ms = [((@deadline - Server.now) * 1000).ceil, 0].max

    def patient_deadline = [@deadline, Server.now + ABORT_PATIENCE_S].max

    def send_report(report, deadline)
      @server.ask("/v1/runs/end", report, deadline)
    rescue Failure => e
      e.retryable? ? raise : abort_after(e, report, deadline)
    end

    # After the refusal of a report, the parts would keep their locks until the timeout. If an earlier copy has
    # committed, the answer says so.
    def abort_after(refusal, report, deadline)
      @server.ask("/v1/runs/end", { **report.slice(:run, :leftMs), failure: refusal.message.scrub }, deadline)
    rescue Failure
      raise refusal, cause: refusal.cause
    end

    def repeats_sent_call?(call)
      earlier = @calls.reverse_each.find { _1.name == call.name }
      earlier && !earlier.is_futile
    end

    # After any setback nemcon is asked, since the call may then be futile.
    def take_ticket(target, description)
      setbacks = @calls.select(&:setback?).map { _1.report.dup }
      at = @unused.index { _1.target == target } if setbacks.empty?
      at ? @unused.delete_at(at) : ask_for_ticket(target, setbacks: setbacks, **description.slice(:method, :path))
    end

    def ask_for_ticket(target, **fields)
      request = { **target, **fields, run: @state, leftMs: [left_ms, 1].max, calls: @calls.size }
      call_of(target, @server.ask("/v1/runs/ticket", request, own? ? @deadline : patient_deadline))
    rescue Failure => e
      # A ticket may have been given, so only another run can commit.
      raise e.retryable? ? Failure.new("RESOURCE_FAILED", e.detail, retryable: true) : e
    end

    def call_of(target, given)
      needs_probe = given["probe"] && services.probed?(target[:participant])
      Call.new(target, given["ticket"], given["call"], needs_probe, given["isFutile"],
               { **target, ticket: given["ticket"] })
    end
  end
  private_constant :Run
end
