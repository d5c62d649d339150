# frozen_string_literal: true

module Nemcon
  # Shows the part each call by an adapter of Faraday that does not use Net::HTTP. Every adapter calls this method
  # before it sends.
  module FaradayAdapters
    # These use Net::HTTP, or send nothing.
    HARMLESS = %w[NetHttp NetHttpPersistent Test Rack].map { "Faraday::Adapter::#{_1}" }.freeze

    # An application that has Faraday in its bundle may load it only within the work.
    def self.watch
      require "faraday" if !defined?(::Faraday::Adapter) && Gem.loaded_specs.key?("faraday")
      return if !defined?(::Faraday::Adapter) || ::Faraday::Adapter < self

      Requirements.prepend_to(::Faraday::Adapter, %i[call], self)
    end

    def call(env)
      part = Request.part
      part.check_unseen_call(self.class, env[:url]) if part && self.class.ancestors.none? { HARMLESS.include?(_1.name) }
      super
    end
  end
  private_constant :FaradayAdapters
end
