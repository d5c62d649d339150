# frozen_string_literal: true

module Nemcon
  # Sends the context with each call of Net::HTTP, which Faraday and most other clients use. A call that has failed
  # for nemcon fails the request, whatever the handler does.
  module Calls
    # The sidecar takes calls to other services on loopback.
    LOOPBACK = %w[127.0.0.1 localhost ::1].freeze

    def request(call, body = nil)
      call["Nemcon-Context"] = Nemcon.context if Nemcon.context
      nemcon_note_foreign_call(call.method) unless Middleware::SAFE_METHODS.include?(call.method)
      is_to_service = LOOPBACK.include?(address) && ![Request::NO_CONTEXT, Request::UNPROXIED].include?(Nemcon.context)
      Request.part&.note_call if is_to_service && !%w[GET HEAD].include?(call.method)
      return super.tap { Request.part&.note_call_response(_1) } unless block_given?

      # The caller's block may raise or return.
      super do |response|
        Request.part&.note_call_response(response)
        yield response
      end
    end

    private

    # The text leaves out the path, which may hold a secret.
    def nemcon_note_foreign_call(method)
      return if LOOPBACK.include?(address) && Request.part&.call_port?(port)

      Request.part&.note_lasting("#{method} #{use_ssl? ? "https" : "http"}://#{address}:#{port}")
    end
  end
  private_constant :Calls
end
