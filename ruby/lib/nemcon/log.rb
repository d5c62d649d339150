# frozen_string_literal: true

module Nemcon
  # Writes to the application's log.
  module Log
    def self.error(text) = Rails.logger.error("nemcon: #{text}")
  end
  private_constant :Log
end
