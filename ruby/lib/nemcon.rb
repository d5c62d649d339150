# frozen_string_literal: true

# Lets the requests of a Rails application on PostgreSQL, MySQL or SQLite join nemcon's transactions. Handlers need no
# change: a request with the header Nemcon-Ticket joins by itself. The calls below also work without a ticket.
module Nemcon
  class << self
    # Runs the block as one transaction with the named services that it calls. Within a transaction it becomes a part
    # of that one.
    #
    # @example
    #   Nemcon.transact(key: "order #{id}") { Order.create!(id: id).reserve!.id }
    # @param key [String, nil] makes the block take effect once. Its value then has to be plain data, and returns as
    #   from JSON
    # @param fingerprint [String, nil] describes the request that the key stands for. A repeat with another one fails
    # @param key_at [String, nil] the participant that stores the key, if that is not the application's own
    # @param attempts [Integer] how often the block may run, as after a conflict. More than once promises that it can be
    #   repeated
    # @param timeout [Numeric] the seconds for all runs together
    # @param protocol [String, nil] the commit protocol, if that is not the coordinator's default
    # @param database [Boolean] false if the block only calls other services
    # @raise [Failure] if anything but the block's own exception has kept it from committing
    # @return [Object] the block's value, and only after a commit. After ActiveRecord::Rollback it is nil
    def transact(key: nil, fingerprint: nil, key_at: nil, attempts: 1, timeout: 10, protocol: nil, database: true,
                 &work)
      fields = { key: key, fingerprint: fingerprint, keyAt: key_at, protocol: protocol }.transform_values { _1&.to_s }
      fields[:attempts] = attempts unless attempts == 1
      Transaction.new(fields, timeout: timeout, database: database, &work).perform
    end

    # The value for the header Nemcon-Context, which Net::HTTP sends by itself.
    #
    # @example With a client that does not use Net::HTTP
    #   Typhoeus.post(url, headers: { "Nemcon-Context" => Nemcon.context })
    # @return [String, nil] nil in a thread that no request has started, since it may be working for any request
    def context = Request.active&.context || (Request::NO_CONTEXT if Thread.current == Thread.main)

    # The id of the transaction that the running code has begun or joined. It differs for each run of a block.
    #
    # @example
    #   Sentry.set_tags("nemcon.transaction" => Nemcon.transaction_id)
    # @return [String, nil]
    def transaction_id = Request.active&.transaction

    # Runs the block once the transaction has committed, unless the local transaction around this call has rolled back.
    # Without a ticket the block runs at once.
    #
    # @example
    #   Nemcon.after_commit { redis.publish("orders", id) }
    # @return [void]
    def after_commit(&work)
      part = Request.part
      part ? part.defer { |has_committed| work.call if has_committed } : work.call
    end

    # Runs the block once the transaction has aborted, or has committed without the local transaction around this call.
    # Without a ticket the block never runs.
    #
    # @example
    #   Nemcon.on_abort { File.delete(path) }
    # @return [void]
    def on_abort(&work) = Request.part&.defer { |has_committed| work.call unless has_committed }

    # Aborts the transaction, and keeps the handler's response. Without a ticket it does nothing.
    #
    # @example
    #   Nemcon.set_rollback_only
    #   redirect_to cart_path, alert: "Sold out."
    # @raise [Failure] after the response
    # @return [void]
    def set_rollback_only = Request.part&.set_rollback_only

    # The block's calls, jobs, mail and writes to other databases take effect whatever the decision is.
    #
    # @example
    #   Nemcon.outside { AuditJob.perform_later("order attempted") }
    # @return [Object] the block's value
    def outside(&block) = Request.new(Request::NO_CONTEXT).serve(&block)
  end
end

require_relative "nemcon/version"
require_relative "nemcon/railtie"
