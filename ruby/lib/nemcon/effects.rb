# frozen_string_literal: true

module Nemcon
  # Work that follows the decision. It runs in a thread of its own, since the decision waits for the response.
  class Effects
    Work = Struct.new(:local_state, :settings, :surroundings, :block, :is_callback, :is_undone)
    THREADS = ThreadGroup.new
    EXIT_TIMEOUT_S = 10

    def self.await_all
      deadline = Time.now + EXIT_TIMEOUT_S
      waiting = THREADS.list.select { _1.name == "nemcon" }.reject { _1.join([deadline - Time.now, 0].max) }
      Log.error("The process ends before the work that follows #{waiting.size} decisions.") if waiting.any?
    end

    def initialize(env, transaction_id)
      @env = env
      @transaction_id = transaction_id
      @works = []
      @answer_listeners = []
      @uploads = []
    end

    def add(local_state, settings, is_callback:, &block)
      # Rack would delete the uploads that a commit callback of Active Storage still needs.
      @uploads.concat(@env["rack.tempfiles"]&.slice!(0..) || [])
      @works << Work.new(local_state, settings, Surroundings.new, block, is_callback)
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
    def start(transaction, context)
      return if @works.empty? && !@answer

      @answer ||= PendingWork.open(context) if context != Request::UNPROXIED && @works.any?(&:is_callback)
      pending = PendingWork.open if @works.any?
      thread = Nemcon.outside { Thread.new { run(transaction, pending) } }
      thread.name = "nemcon"
      THREADS.add(thread) if thread.alive?
    end

    private

    def run(transaction, pending)
      answer = @answer&.await_answer
      @answer_listeners.each { |listener| perform { listener.call(answer) } }
      # A response may be discarded in an outage, whose end the client must not wait for.
      @answer&.close if answer == "discarded" || @works.none?(&:is_callback)
      run_works(transaction) if @works.any?
    ensure
      @answer&.close
      @uploads.each(&:close!)
      pending&.close
    end

    def run_works(transaction)
      state = transaction ? Sidecar.await_decision(transaction) : "aborted"
      if Sidecar::UNKNOWN_STATES.include?(state)
        return log("The transaction is #{state}, so the work that follows its decision does not run.")
      end

      # Without a ticket, callbacks run before the response, so the client's next request may rely on their writes.
      last_callback = @works.reverse_each.find(&:is_callback)
      @works.each do |work|
        ConnectionSettings.within(work.settings) do
          perform { work.surroundings.around { work.block.call(state == "committed" && !work.is_undone) } }
        end
        @answer&.close if work.equal?(last_callback)
      end
    end

    def perform(&block)
      Nemcon.outside { Rails.application.executor.wrap(&block) }
    rescue StandardError => e
      log_failure(e)
    end

    def log(text) = Log.error(text, @transaction_id)

    def log_failure(error) = log("Work after a decision has failed: #{error.full_message(highlight: false)}")
  end

  # Work that follows a transaction that this thread has begun. A further thread would need a further connection.
  class OwnEffects < Effects
    def start(*) = nil

    def run_here(outcome)
      return if @works.empty?
      return log("The outcome is unknown, so the work that follows it does not run.") if outcome == "unknown"

      usual = Surroundings.new
      Nemcon.outside { @works.each { run_one(_1, outcome == "committed" && !_1.is_undone) } }
    ensure
      usual&.restore
    end

    private

    def run_one(work, has_committed)
      with_settings(work.settings) { work.surroundings.around { work.block.call(has_committed) } }
    rescue StandardError => e
      log_failure(e)
    end

    def with_settings(settings)
      return yield unless settings

      ActiveRecord::Base.connection_pool.with_connection do |connection|
        restore = settings.apply(connection)
        yield
      ensure
        restore&.call
      end
    end
  end
  private_constant :Effects, :OwnEffects
end
