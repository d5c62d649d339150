# frozen_string_literal: true

require "json"
require "net/http"

module Nemcon
  # The HTTP API at $NEMCON_URL.
  module Sidecar
    UNKNOWN_STATES = %w[heuristic forgotten].freeze
    DECIDED_STATES = ["committed", "aborting", "aborted", *UNKNOWN_STATES].freeze

    def self.url = URI(ENV.fetch("NEMCON_URL") { raise Failure, "INVALID_REQUEST The service needs NEMCON_URL." })

    def self.exchange(path, ticket, body)
      Net::HTTP.start(url.hostname, url.port, nil, read_timeout: 300) do |http|
        body ? http.post(path, body, "Content-Type" => "application/json", "Nemcon-Ticket" => ticket) : http.get(path)
      end
    end

    def self.ask(path, ticket = nil, body = nil)
      # Within the request, this would count as a call to a service.
      response = Nemcon.outside { exchange(path, ticket, body) }
      answer = JSON.parse(response.body)
      return answer if response.is_a?(Net::HTTPSuccess)

      Log.error("#{path}: #{answer["detail"]}")
      raise Failure, response["Nemcon-Failure"] || answer["reason"]
    rescue SystemCallError, IOError
      raise Failure, "PARTICIPANT_UNREACHABLE The sidecar does not answer."
    end

    # Outlasts any outage, as the transaction does.
    def self.await_decision(transaction)
      url # A missing address is no outage.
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
