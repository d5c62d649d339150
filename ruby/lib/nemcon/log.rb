# frozen_string_literal: true

module Nemcon
  # Writes to the application's log.
  module Log
    SECRET = /~[\w-]{22}/

    # The text has the id too, since not every logger has tags.
    def self.error(text, transaction = Nemcon.transaction_id)
      Rails.logger.error(["nemcon", transaction, text.scrub.gsub(SECRET, "~...")].compact.join(": "))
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
