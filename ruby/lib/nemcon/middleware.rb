# frozen_string_literal: true

require "rack"

module Nemcon
  # Runs a request that has a ticket as a part.
  class Middleware
    TRANSACTION_CONTEXT = /\A([0-9a-f]{32}|unproxied|readonly)\z/
    SAFE_METHODS = %w[GET HEAD OPTIONS TRACE].freeze
    HIDES_STATUS = %r{\Aapplication/(grpc|connect\+)}i
    HIDDEN_STATUS = "The status of gRPC, gRPC-Web or a stream of Connect can't be read by this middleware, so a " \
                    "failure would commit. Use unary calls of Connect's own protocol."
    UNMARKED = "This service takes a write only with a ticket, or with the header Nemcon-Context: none. Name it in " \
               "the caller's services, call it in outside, or open the route by the option plain or NEMCON_PLAIN."

    def self.bypassed_proxy
      Failure.new("INVALID_REQUEST",
                  "This call is made within a transaction, and has no ticket, so it would commit alone. " \
                  "Name this service in the caller's services or NEMCON_SERVICES, send the call to a " \
                  "--call port of the caller's sidecar, or give it the context none.")
    end

    def self.failed(env, status, failure, transaction = Nemcon.transaction_id)
      env["nemcon.failure"] = failure
      Log.error("A request with a ticket is rolled back: #{failure.message}", transaction)
      [status, { "nemcon-failure" => failure.message.b.gsub(/[^ -~]/n, "?")[0, 300] }, []]
    end

    def initialize(app) = @app = app

    def call(env)
      context = env["HTTP_NEMCON_CONTEXT"] || Request::NO_CONTEXT
      transaction = Run.transaction_in(env["HTTP_NEMCON_TICKET"])
      request = Request.new(context, exchange: env["nemcon.exchange"], transaction: transaction)
      return request.serve { join(request, env) } if env.key?("HTTP_NEMCON_TICKET")
      return serve_read_only(request, env) if request.context.b.match?(TRANSACTION_CONTEXT)

      unmarked_write?(env) ? refuse_unmarked(env["PATH_INFO"]) : serve_plain(request, env)
    end

    private

    # Such a request may have come from a client that its caller does not see.
    def unmarked_write?(env)
      return false if SAFE_METHODS.include?(env["REQUEST_METHOD"]) || env["HTTP_NEMCON_CONTEXT"] == Request::NO_CONTEXT

      !Rails.configuration.nemcon.open?("#{env["SCRIPT_NAME"]}#{env["PATH_INFO"]}")
    end

    def refuse_unmarked(path)
      minute = Time.now.to_i / 60
      Log.error("A request to #{path.inspect} was refused. #{UNMARKED}", nil) unless @minute_of_warning == minute
      @minute_of_warning = minute
      [403, { "nemcon-failure" => "INVALID_REQUEST #{UNMARKED}", "content-type" => "text/plain" }, [UNMARKED]]
    end

    # A call with the context of a transaction gets its ticket from the caller's proxy. Without one it may only read.
    def serve_read_only(request, env)
      return failed(env, 500, Middleware.bypassed_proxy) unless SAFE_METHODS.include?(env["REQUEST_METHOD"])

      request.context = Request::READ_ONLY
      response = serve_plain(request, env)
      return response unless request.refused_write?

      response.last.close
      failed(env, 500, Middleware.bypassed_proxy)
    rescue StandardError
      request.refused_write? ? failed(env, 500, Middleware.bypassed_proxy) : raise
    end

    # The request lasts until the server closes its body, since a streamed body may call services.
    def serve_plain(request, env)
      status, headers, body = Request.within(request) { @app.call(env) }
      response = [status, headers, Rack::BodyProxy.new(Body.new(request, body)) { request.finish }]
    ensure
      request.finish unless response
    end

    def join(request, env)
      unless env["HTTP_NEMCON_TICKET"].b.match?(/\A[\w.-]+~[\w-]{22}\z/)
        return failed(env, 400, Failure.new("TICKET_REFUSED", "This is no ticket."))
      end
      raise Failure.new("INVALID_REQUEST", HIDDEN_STATUS) if env["CONTENT_TYPE"].to_s.b.match?(HIDES_STATUS)

      request.context = Request::UNPROXIED if [Request::NO_CONTEXT, ""].include?(request.context)
      request.part = env["nemcon.part"] = Part.for(env)
      request.part.run { @app.call(env) }
    rescue Failure => e
      failed(env, 500, e)
    end

    def failed(...) = Middleware.failed(...)
  end

  # Runs the methods of a response's body for its request.
  class Body
    def initialize(request, body)
      @request = request
      @body = body
    end

    def respond_to_missing?(name, _include_private = false) = @body.respond_to?(name)

    def method_missing(name, *arguments, &block)
      @body.respond_to?(name) ? Request.within(@request) { @body.public_send(name, *arguments, &block) } : super
    end
  end

  # Shows the part its final status, and adds nemcon's headers. It is the first middleware, so that it also sees what
  # `exceptions_app` answers, and answers the probe by which a caller learns that this service joins.
  class FinalResponse
    LIBRARY = "nemcon-rails/#{VERSION}".freeze

    def initialize(app) = @app = app

    def call(env)
      exchange = env["nemcon.exchange"] = Exchange.new(env)
      exchange.with_transaction(env.key?("HTTP_NEMCON_TICKET") ? answer_ticket(env) : @app.call(env))
    end

    private

    def answer_ticket(env)
      status, headers, body = env["HTTP_NEMCON_TICKET"] == "probe" ? refuse_probe : @app.call(env)
      part = env["nemcon.part"]
      status, headers, body = after_calls(env, part, status, headers, body) if part
      Log.publish(env["nemcon.failure"], Run.transaction_in(env["HTTP_NEMCON_TICKET"])) if env["nemcon.failure"]
      part&.note_status(status.to_i)
      own = { "nemcon-library" => LIBRARY, "nemcon-rollback" => part&.rollback_header(status.to_i) }
      [status, headers.merge(own.compact), body]
    end

    def after_calls(env, part, status, headers, body)
      failure, is_own = part.report_calls(status.to_i)
      return [status, headers, body] unless failure

      failed = Middleware.failed(env, 500, failure, part.transaction_id)
      return [status, headers.merge(failed[1]), body] if is_own

      body.close if body.respond_to?(:close)
      failed
    end

    def refuse_probe = [400, { "nemcon-failure" => "TICKET_REFUSED This is no ticket." }, []]
  end

  # Shows the part each exception that leaves an action, whether `rescue_from` or a middleware renders it.
  module Controller
    def rescue_with_handler(...)
      Request.part&.note_exception
      super
    end
  end
  private_constant :Middleware, :Body, :FinalResponse, :Controller
end
