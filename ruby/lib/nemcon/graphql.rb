# frozen_string_literal: true

require "json"
require "zlib"

module Nemcon
  # Recognizes a GraphQL result with errors, which reports a failure with the status 200.
  module Graphql
    class << self
      # Takes the chunks of a response's body, which may hold a batch of results.
      def errors?(chunks)
        text = chunks.map(&:b).join
        text = Zlib.gunzip(text) if text.start_with?("\x1F\x8B".b)
        text.include?('"errors"') && [JSON.parse(text)].flatten(1).any? { failed?(_1) }
      rescue JSON::ParserError, Zlib::Error
        false
      end

      private

      def failed?(result)
        errors = result["errors"] if result.is_a?(Hash)
        errors.is_a?(Array) && errors.any? { _1.is_a?(Hash) && _1.key?("message") }
      end
    end
  end
  private_constant :Graphql
end
