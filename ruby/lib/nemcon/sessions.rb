# frozen_string_literal: true

module Nemcon
  # What a request has done to its session in one store.
  class SessionChanges
    # Whether the store's statements are in the request's transaction.
    attr_accessor :is_joined

    def initialize(part, request)
      @part = part
      @request = request
      @changes = []
      @deleted_ids = []
    end

    # Keeps a change for after the decision. Returns whether the store must not get it now.
    def hold(id, is_deletion: false, &change)
      return false unless awaits_answer?

      @changes << [id, change]
      @deleted_ids << id.to_s if is_deletion
      !is_joined
    end

    def awaits_answer?
      @awaits_answer = @part.on_answer { save(_1) } if @awaits_answer.nil?
      @awaits_answer
    end

    def deleted?(id) = @deleted_ids.include?(id.to_s)

    private

    def save(answer)
      if is_joined
        @part.write_again { apply } if answer == "aborted"
      elsif answer != "discarded"
        apply
      end
    end

    def apply
      @changes.each do |id, change|
        # Some stores take the id from the request, and not from their argument.
        @request.session_options[:id] = id
        change.call
      end
    end
  end

  # Saves a request's session once, for the response that the client gets.
  module SessionStore
    COOKIE_STORES = %w[ActionDispatch::Session::CookieStore Rack::Session::Cookie].freeze

    # Each store defines the methods below by itself, so they are prepended to each instance.
    module Installation
      def initialize(...)
        super
        singleton_class.prepend(SessionStore) if (self.class.ancestors.map(&:name) & COOKIE_STORES).empty?
      end
    end

    # A 5xx leaves the session as it was, so its cookie must not name a new one.
    def commit_session(request, response)
      super unless response.status.to_i >= 500 && request.session.loaded? && nemcon_changes(request)&.awaits_answer?
    end

    def find_session(request, id)
      changes = nemcon_changes(request) or return super
      count = Request.part.statement_count
      found = super(request, (id unless changes.deleted?(id)))
      changes.is_joined ||= Request.part.statement_count > count
      found
    end

    def write_session(request, id, data, options)
      is_held = nemcon_changes(request)&.hold(id) do
        nemcon_keeping_id(id) { super(request, id, data, options) } or Log.error("A session could not be saved.")
      end
      is_held ? id : super
    end

    def delete_session(request, id, options)
      is_held = nemcon_changes(request)&.hold(id, is_deletion: true) do
        super(request, id, options.to_hash.merge(drop: true))
      end
      is_held ? (generate_sid unless options[:drop]) : super
    end

    def generate_sid(...) = Thread.current[:nemcon_session_id] || super

    private

    def nemcon_changes(request)
      part = Request.active&.part or return
      (request.env["nemcon.sessions"] ||= {})[self] ||= SessionChanges.new(part, request)
    end

    # A store may make up a new id for a session that it does not find, but the client's cookie has this one.
    def nemcon_keeping_id(id)
      Thread.current[:nemcon_session_id] = id
      yield
    ensure
      Thread.current[:nemcon_session_id] = nil
    end
  end
  private_constant :SessionChanges, :SessionStore
end
