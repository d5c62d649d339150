# frozen_string_literal: true

require "json"

module Nemcon
  # What a part asks nemcon beside its run.
  module Sidecar
    UNKNOWN_STATES = %w[heuristic forgotten].freeze
    DECIDED_STATES = ["committed", "aborting", "aborted", *UNKNOWN_STATES].freeze

    def self.ask(path, ticket = nil, body = nil)
      response = Server.current.exchange(path, body, 300, "Nemcon-Ticket" => ticket)
      answer = JSON.parse(response.body)
      return answer if response.is_a?(Net::HTTPSuccess)

      Log.error("#{path}: #{answer["detail"]}")
      raise Failure.from_header(response["Nemcon-Failure"] || answer["reason"].to_s)
    rescue Failure => e
      raise e.reason == "COORDINATOR_UNREACHABLE" ? Failure.new("PARTICIPANT_UNREACHABLE", e.detail) : e
    end

    # Outlasts any outage, as the transaction does.
    def self.await_decision(transaction)
      Server.current # A missing address is no outage.
      (0..).each do |attempt|
        state = ask("/v1/transactions/#{transaction}")["state"]
        return state if DECIDED_STATES.include?(state)

        sleep [0.005 * (attempt + 1), 0.25].min
      rescue StandardError => e
        Log.error("The decision of #{transaction} can't be learned yet: #{e.message}")
        sleep 1
      end
    end
  end
  private_constant :Sidecar
end
