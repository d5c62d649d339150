# frozen_string_literal: true

module Nemcon
  # Writes to the application's log, and tells its subscribers of failures.
  module Log
    SECRET = /~[\w-]{22}/

    # The text has the id too, since not every logger has tags.
    def self.error(text, transaction = Nemcon.transaction_id)
      Rails.logger.error(["nemcon", transaction, text.scrub.gsub(SECRET, "~...")].compact.join(": "))
    end

    # A subscriber works outside the transaction, and can't change the response.
    def self.publish(failure, transaction)
      payload = { reason: failure.reason, detail: failure.detail.gsub(SECRET, "~..."), transaction_id: transaction }
      Nemcon.outside { ActiveSupport::Notifications.instrument("request_failed.nemcon", payload) }
    rescue StandardError, ScriptError => e
      error("A subscriber of request_failed.nemcon has raised #{e.class}: #{e.message}", transaction)
    end

    # A logger that broadcasts would run the block of `tagged` once for each of its loggers.
    def self.tagged(transaction)
      logger = Rails.logger if transaction && Rails.logger.respond_to?(:push_tags)
      logger&.push_tags("nemcon.transaction=#{transaction}")
      yield
    ensure
      logger&.pop_tags
    end
  end
  private_constant :Log
end
