# frozen_string_literal: true

require "openssl"

module Nemcon
  # The PEM files for nemcon's addresses. They are read again when they change, so that their renewal needs no restart.
  class TlsFiles
    def initialize(**files)
      @files = files.compact_blank
      options
    end

    # The attributes for Net::HTTP.
    def options
      versions = @files.values.map { File.mtime(_1) }
      @latest = [versions, { **trust, **identity }] unless @latest&.first == versions
      @latest.last
    rescue SystemCallError, OpenSSL::OpenSSLError, KeyError, ArgumentError => e
      # A renewal replaces the files one after the other, and the old ones do until all are there.
      return @latest.last if @latest

      raise Failure.new("CONFIG_INVALID",
                        "The files for TLS, #{@files.values.join(" and ")}, can't be used: #{e.message}")
    end

    private

    def trust
      return {} unless @files[:tls_authority]

      { cert_store: OpenSSL::X509::Store.new.tap { _1.add_file(@files[:tls_authority].to_s) } }
    end

    def identity
      return {} unless @files[:tls_certificate] || @files[:tls_key]

      texts = File.read(@files.fetch(:tls_certificate)).split(/(?<=END CERTIFICATE-----)/).compact_blank
      own, *chain = texts.map { OpenSSL::X509::Certificate.new(_1) }
      key = OpenSSL::PKey.read(File.read(@files.fetch(:tls_key)), "")
      raise ArgumentError, "the key belongs to another certificate" unless own&.check_private_key(key)

      { cert: own, extra_chain_cert: chain, key: key }
    end
  end
  private_constant :TlsFiles
end
