# frozen_string_literal: true

module Nemcon
  # Raised where a request with a ticket can't go on. Its transaction aborts even if the application rescues this.
  # The message is the value of the header Nemcon-Failure: a reason such as CONFLICT, and a detail without row data.
  # `Nemcon.transact` raises it too, and only after the reason OUTCOME_UNKNOWN may its transaction have committed.
  class Failure < StandardError
    # @return [String] one of nemcon's stable reasons
    attr_reader :reason

    # @return [String]
    attr_reader :detail

    # @return [String, nil] the id of its transaction, if one has begun
    attr_reader :transaction_id

    # @api private
    def self.from_header(value) = new(*value.partition(" ").values_at(0, 2))

    def initialize(reason, detail = nil, retryable: false, transaction_id: Nemcon.transaction_id)
      super(detail.to_s.empty? ? reason : "#{reason} #{detail}")
      @reason = reason.to_s.scrub
      @detail = detail.to_s.scrub
      @transaction_id = transaction_id
      @is_retryable = retryable == true
    end

    # @return [Boolean] whether the same work may succeed later
    def retryable? = @is_retryable
  end

  # Classifies the errors of Active Record and of its drivers.
  module Errors
    CONFLICT_STATES = %w[40001 40P01 XA102].freeze
    # MySQL's client, or a server that closes the connection, reports these without a state of their own.
    MYSQL_OUTAGE_NUMBERS = [2002, 2003, 2006, 2013, 2026, 2055, 4031].freeze

    class << self
      def to_failure(error)
        return error if error.is_a?(Failure)

        state = sql_state(error)
        if conflict?(error)
          Failure.new("CONFLICT", "The request has lost a conflict.")
        elsif outage?(error)
          outage
        elsif state&.start_with?("NC")
          Failure.new(state == "NC004" ? "INVALID_REQUEST" : "TICKET_REFUSED", error.message[/nemcon: (.*)/, 1])
        else
          Failure.new("OPERATION_FAILED", "The request failed with #{state || error.class}.")
        end
      end

      # Its reason tells the caller that a retry may succeed.
      def outage = Failure.new("RESOURCE_FAILED", "The request has no connection to its database.")

      def outage?(error)
        kinds = [ActiveRecord::ConnectionNotEstablished]
        kinds.push(PG::ConnectionBad, PG::UnableToSend) if defined?(PG::Error)
        kinds.push(Mysql2::Error::TimeoutError) if defined?(Mysql2::Error) && !number(error)
        sql_state(error)&.start_with?("08", "57P0") || MYSQL_OUTAGE_NUMBERS.include?(number(error)) ||
          kinds.any? { with_cause(error).any?(_1) }
      end

      # The name of the server's function does not depend on its language, as the message does.
      def stale_statement?(error)
        return false unless sql_state(error) == "0A000"

        result_of(error).error_field(PG::PG_DIAG_SOURCE_FUNCTION) == "RevalidateCachedQuery"
      end

      def sql_state(error) = result_of(error)&.error_field(PG::PG_DIAG_SQLSTATE) || of_mysql(error)&.sql_state

      # MySQL's own number for the error.
      def number(error) = of_mysql(error)&.error_number

      private

      def conflict?(error)
        CONFLICT_STATES.include?(sql_state(error)) ||
          (defined?(SQLite3::BusyException) && with_cause(error).any?(SQLite3::BusyException))
      end

      def result_of(error) = (with_cause(error).grep(PG::Error).first&.result if defined?(PG::Error))

      def of_mysql(error) = (with_cause(error).grep(Mysql2::Error).first if defined?(Mysql2::Error))

      def with_cause(error) = [error, error.cause]
    end
  end
  private_constant :Errors
end
