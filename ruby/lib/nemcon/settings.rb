# frozen_string_literal: true

module Nemcon
  # The settings in `config.nemcon`. The README describes them.
  Settings = Struct.new(:independent_databases, :one_snapshot, :participant, :services, :no_probe, :plain, :url,
                        :tls_authority, :tls_certificate, :tls_key, :caller_token, :plaintext, keyword_init: true)

  # Each setting that all stacks have defaults to its environment variable.
  class Settings
    OF_SERVER = %i[url tls_authority tls_certificate tls_key caller_token plaintext].freeze

    # Takes an array, or a text with commas.
    def self.list(value) = Array(value).flat_map { _1.to_s.split(",") }.map(&:strip).reject(&:empty?)

    # Gems such as dotenv set variables after this one has loaded.
    def given(name) = self[name] || ENV.fetch("NEMCON_#{name.upcase}", nil)

    # Whether the route takes a write that says nothing of a transaction.
    def open?(path)
      prefixes = Settings.list(given(:plain))
      prefixes.empty? ? given(:participant).present? : path.b.start_with?(*prefixes.map(&:b))
    end

    # The token is a secret.
    def inspect = to_h.except(:caller_token).inspect
    alias to_s inspect
    def pretty_print(printer) = printer.text(inspect)
  end

  # The services whose calls get tickets.
  class Services
    ENTRY = %r{\A(?<scheme>https?://)?(?<host>[^/=:\[]+|\[[\h:]+\])(?::(?<port>\d+))?/?=(?<participant>.+)\z}

    def self.uri(text)
      URI(text)
    rescue URI::InvalidURIError
      nil
    end

    def initialize(settings)
      given = settings.given(:services)
      entries = given.is_a?(Hash) ? given.map { _1.join("=") } : Settings.list(given)
      @participants = entries.to_h { parse(_1) }
      @unprobed = Settings.list(settings.given(:no_probe))
    end

    def participant_at(host, port) = @participants[[host.downcase, port]] || @participants[[host.downcase, nil]]

    def probed?(participant) = !@unprobed.include?(participant)

    private

    def parse(entry)
      parts = ENTRY.match(entry) or
        raise Failure.new("CONFIG_INVALID",
                          "NEMCON_SERVICES, or config.nemcon.services, has #{entry}. Give an origin or a host " \
                          "without a path, and its participant, as in stock:8001=stock.")
      port = parts[:port]&.to_i || { "http://" => 80, "https://" => 443 }[parts[:scheme]]
      [[parts[:host].delete("[]").downcase, port], parts[:participant]]
    end
  end
  private_constant :Settings, :Services
end
