# frozen_string_literal: true

require "json"
require "net/http"
require "openssl"

module Nemcon
  # nemcon's HTTP API, at one or several addresses.
  class Server
    # How long one of several servers may be silent before the next one is asked.
    SILENCE_S = 3
    ROUND_PAUSE_S = 0.1
    OUTAGES = [SystemCallError, IOError, SocketError, Timeout::Error, OpenSSL::SSL::SSLError, Net::ProtocolError,
               Net::HTTPBadResponse].freeze
    BY_SETTINGS = Concurrent::Map.new
    # What the header Nemcon-Repeat says of one request's copies.
    Copies = Struct.new(:id, :unanswered, :first_sent_at) do
      def header = "#{id} #{unanswered} #{((Server.now - first_sent_at) * 1000).floor}"
    end

    class << self
      # A forked worker must not share its parent's connections.
      def current
        settings = Settings::OF_SERVER.index_with { Rails.configuration.nemcon.given(_1) }
        BY_SETTINGS.compute_if_absent([Process.pid, settings]) { new(**settings) }
      end

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end

    # Tells nemcon whose probes it has seen.
    attr_reader :process

    def initialize(url:, caller_token:, plaintext:, **files)
      @urls = Settings.list(url).map { checked_url(_1, caller_token.present? && plaintext != "allowed") }
      refuse("The address of nemcon is not known. Set NEMCON_URL or config.nemcon.url.") if @urls.empty?
      authorization = "Bearer #{caller_token}" if caller_token.present?
      @headers = { "Content-Type" => "application/json", "Authorization" => authorization }
      @idle = @urls.to_h { [_1, Concurrent::Array.new] }
      @url = @urls.first
      @process = SecureRandom.uuid
      @tls = TlsFiles.new(**files)
    end

    # The address, if it may be a sidecar's, which is a single one without TLS.
    def sidecar = (@url if @urls.one? && @url.scheme == "http")

    # Repeats a request at the next address for as long as that may help.
    def ask(path, fields, deadline, headers = {})
      body = JSON.generate(fields.compact)
      copies = Copies.new(SecureRandom.uuid, 0, Server.now)
      told = nil
      (1..).each do |tries|
        wait_s = [deadline - Server.now, (SILENCE_S unless @urls.one?)].compact.min
        is_ok, answer = post(path, body, wait_s, { **headers, "Nemcon-Repeat" => copies.header })
        return answer if is_ok

        raise Failure.new(answer["reason"], answer["detail"], retryable: answer["retryable"])
      rescue Failure => e
        raise unless e.retryable?

        copies.unanswered += 1 unless answer
        # The end of the time says less than the failure before it.
        told = e if told.nil? || Server.now < deadline
        pause_s = (tries % @urls.size).zero? ? ROUND_PAUSE_S : 0
        Server.now + pause_s < deadline ? sleep(pause_s) : raise(told)
      end
    end

    # Without a body it is a GET.
    def exchange(path, body, wait_s, headers = {})
      url = @url
      http = @idle[url].pop || Net::HTTP.new(url.hostname, url.port, nil)
      http.open_timeout = http.read_timeout = [wait_s, 0.001].max
      call = (body ? Net::HTTP::Post : Net::HTTP::Get).new(path, @headers.merge(headers).compact)
      # Within a request, this would count as a call to a service.
      Nemcon.outside { started(http, url).request(call, body) }.tap { @idle[url] << http }
    rescue *OUTAGES => e
      raise unreachable(url, e.message, true)
    end

    private

    # Returns whether nemcon has carried the request out, and its answer. Raises if there is none.
    def post(path, body, wait_s, headers)
      url = @url
      response = exchange(path, body, wait_s, headers)
      answer = JSON.parse(response.body.to_s)
      return [true, answer] if response.is_a?(Net::HTTPOK)

      move_on(url) if answer.fetch("reason") && answer["retryable"]
      [false, answer]
    rescue JSON::ParserError, KeyError
      # A load balancer answers with a 5xx while it has no server.
      raise unreachable(url, "it has answered #{response.code}", response.is_a?(Net::HTTPServerError))
    end

    # Net::HTTP opens a kept connection again by itself, with the options that it has then.
    def started(http, url)
      @tls.options.each { http.public_send(:"#{_1}=", _2) } if url.scheme == "https"
      return http if http.started?

      http.use_ssl = url.scheme == "https"
      http.start
    end

    def checked_url(text, has_secret)
      url = Services.uri(text)
      unless url.is_a?(URI::HTTP) && url.host
        refuse("NEMCON_URL has #{text}. Set it to the address of nemcon serve, such as http://127.0.0.1:7410.")
      end
      return url unless has_secret && url.scheme == "http" && !Calls::LOOPBACK.include?(url.hostname)

      refuse("Others could read the token on its way to #{url}. " \
             "Use an https address, or set NEMCON_PLAINTEXT=allowed behind a service mesh.")
    end

    def move_on(url) = @url = @urls[(@urls.index(url) + 1) % @urls.size]

    def unreachable(url, why, may_pass)
      move_on(url)
      detail = "#{url} can't be asked: #{why}. Check that nemcon serve runs at this address, " \
               "and with TLS that the address has https and the files are right."
      Failure.new("COORDINATOR_UNREACHABLE", detail, retryable: may_pass)
    end

    def refuse(why) = raise(Failure.new("CONFIG_INVALID", why))
  end
  private_constant :Server
end
