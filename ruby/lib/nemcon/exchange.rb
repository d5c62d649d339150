# frozen_string_literal: true

module Nemcon
  # An HTTP request and its response, by which an operator finds the transaction that the request's code has begun
  # (docs/operate/operations.md#finding-an-order).
  class Exchange
    TRACEPARENT = /\A[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}\z/
    MOST_CHARACTERS = 255

    # The id of the last one.
    attr_accessor :transaction

    # The router and the error pages change the path in `env`.
    def initialize(env)
      @method, @mount, @path, @traceparent = env.values_at(*%w[REQUEST_METHOD SCRIPT_NAME PATH_INFO HTTP_TRACEPARENT])
    end

    def begin_headers
      path = "#{@mount&.b}#{@path&.b}".b.gsub(/[^!-~]/n) { format("%%%02X", _1.ord) }
      traceparent = @traceparent if @traceparent&.b&.match?(TRACEPARENT)
      { "Nemcon-Request" => "#{@method} #{path}"[0, MOST_CHARACTERS], "traceparent" => traceparent }
    end

    def with_transaction(response)
      return response unless transaction

      status, headers, body = response
      [status, headers.merge("nemcon-transaction" => transaction), body]
    end
  end
  private_constant :Exchange
end
