# frozen_string_literal: true

module Nemcon
  # Sends a ticket or the context with each call of Net::HTTP, which Faraday and most other clients use. A call that
  # has failed for nemcon fails the request, whatever the handler does.
  module Calls
    # The sidecar takes calls to other services on loopback.
    LOOPBACK = %w[127.0.0.1 localhost ::1].freeze
    BODY_HEADER = /\A(content-.*|transfer-encoding|expect)\z/

    def request(call, body = nil)
      # Without a connection, Net::HTTP opens one and calls this method again.
      return super if @nemcon_is_calling || !started?

      nemcon_calling(call) do |named|
        note = lambda do |response|
          named&.report&.store(:answer, Run.answer(response.code, response))
          is_of_write = named && !Middleware::SAFE_METHODS.include?(call.method)
          Request.part&.note_redirect(response["Location"]) if is_of_write && response.is_a?(Net::HTTPRedirection)
          Request.part&.note_call_response(response)
        end
        next super(call, body, &nil).tap(&note) unless block_given?

        # The caller's block may raise or return.
        super(call, body) { yield _1.tap(&note) }
      end
    end

    private

    # A service that can't be reached gets no request, and the work may ignore the error.
    def connect
      super
    rescue StandardError
      nemcon_enter(method: "CONNECT", path: "", isUnreached: true) unless @nemcon_is_calling || Request.part&.failure
      raise
    end

    def nemcon_calling(call)
      @nemcon_is_calling = true
      named = nemcon_enter(method: call.method, path: call.path[/[^?]*/], accept: call["Nemcon-Accept"].to_s)
      named ? nemcon_add_ticket(call, named) : nemcon_add_context(call)
      yield named
    ensure
      @nemcon_is_calling = false
      named&.has_ended = true
      # The application may send the same object to another address.
      %w[Nemcon-Ticket Nemcon-Call].each { call.delete(_1) } if named
    end

    # Returns nil unless the address is a named service's.
    def nemcon_enter(description) = Request.part&.enter_call(address, port, nemcon_origin, description)

    def nemcon_add_ticket(call, named)
      if named.is_futile
        raise Failure.new("NOT_ACTIVE", "The call was not sent, since an earlier one has not succeeded.")
      end

      call.delete("Nemcon-Context")
      nemcon_probe(call, named) if named.needs_probe
      call["Nemcon-Ticket"] = named.ticket
      call["Nemcon-Call"] = named.progress
      Request.part.note_call unless Middleware::SAFE_METHODS.include?(call.method)
    end

    # Keeps the call from a service that would commit it alone.
    def nemcon_probe(call, named)
      headers = call.each_header.to_h.reject { |name, _| BODY_HEADER.match?(name) }
      response = request(Net::HTTP::Head.new(call.path, headers.merge("nemcon-ticket" => "probe")))
      named.report[:probe] = Run.answer(response.code, response)
      return if response["Nemcon-Failure"]&.start_with?("TICKET_REFUSED")

      raise Failure.new("NOT_JOINED",
                        "The call was not sent, since its service has answered a probe with #{response.code}.")
    end

    def nemcon_add_context(call)
      Nemcon.context ? call["Nemcon-Context"] = Nemcon.context : nemcon_check_unknown_thread(call.method)
      Request.part&.check_not_redirected(address, port) unless Middleware::SAFE_METHODS.include?(call.method)
      is_to_service = LOOPBACK.include?(address) && ![Request::NO_CONTEXT, Request::UNPROXIED].include?(Nemcon.context)
      Request.part&.note_call if is_to_service && !%w[GET HEAD].include?(call.method)
    end

    # Such a thread may be working for any transaction.
    def nemcon_check_unknown_thread(method)
      return if Middleware::SAFE_METHODS.include?(method) || !Rails.application
      return unless Services.new(Rails.configuration.nemcon).participant_at(address, port)

      raise Failure.new("INVALID_REQUEST",
                        "This thread belongs to no request or transaction, so its call to a named service would " \
                        "commit alone. Call within Nemcon.transact or Nemcon.outside.")
    end

    def nemcon_origin = "#{use_ssl? ? "https" : "http"}://#{address.include?(":") ? "[#{address}]" : address}:#{port}"
  end
  private_constant :Calls
end
