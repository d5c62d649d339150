# frozen_string_literal: true

module Nemcon
  # What a thread works for: an HTTP request, or a block of `Nemcon.outside`.
  class Request
    NO_CONTEXT = "none"
    # The context of a request that has a ticket, and has not passed its proxy. With "none", calls would commit alone.
    UNPROXIED = "unproxied"
    # The context of a call that has come from within a transaction without a ticket.
    READ_ONLY = "readonly"

    class << self
      # The request that this thread works for, also after its response.
      def origin = Thread.current.thread_variable_get(:nemcon)

      # The same until its response.
      def active = origin&.then { _1 unless _1.ended? }

      # The part whose decision this thread follows.
      def part = origin&.part&.then { _1 unless _1.expired? }

      def within(request)
        outer = origin
        Thread.current.thread_variable_set(:nemcon, request)
        yield
      ensure
        Thread.current.thread_variable_set(:nemcon, outer)
      end

      # Returns a block that works for this thread's request in any thread.
      def bind(block)
        request = origin
        block && proc { |*arguments| within(request) { block.call(*arguments) } }.ruby2_keywords
      end
    end

    attr_accessor :context, :part
    attr_reader :exchange, :transaction

    def initialize(context, exchange: Request.active&.exchange, transaction: nil)
      @context = context
      @exchange = exchange
      @transaction = transaction
      @has_ended = @has_refused_write = false
    end

    # Refuses a write of a call that lacks its ticket.
    def check_read_only(connection, text)
      config = connection.pool.try(:db_config) if context == READ_ONLY
      return if !config || Rails.configuration.nemcon.independent_databases.map(&:to_s).include?(config.name)

      sql = Sql.of(connection, text)
      return unless sql.writes? || sql.calls_writing_function?(connection)

      @has_refused_write = true
      raise Middleware.bypassed_proxy
    end

    def refused_write? = @has_refused_write

    def serve(&block)
      Log.tagged(transaction) { Request.within(self, &block) }
    ensure
      finish
    end

    def finish = @has_ended = true

    def ended? = @has_ended
  end
  private_constant :Request
end
