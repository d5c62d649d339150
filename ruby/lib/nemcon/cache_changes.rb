# frozen_string_literal: true

module Nemcon
  # Lets Rails.cache follow the decision. Until then another request can fill a deleted key with the old rows, and a key
  # that the work has written may have rows that never commit.
  class CacheChanges
    # Sessions and counters of requests hold no rows.
    OF_REQUESTS = /\A(_session_id|rack::attack):/

    # Shows the part what its work does to the store.
    module Store
      def write(name, value, options = nil)
        super.tap { |is_written| Request.part&.cache_changes&.note_write(self, name, options) if is_written }
      end

      def write_multi(entries, options = nil)
        entries.each_key { Request.part&.cache_changes&.note_write(self, _1, options) }
        super
      end

      def delete(name, options = nil)
        Request.part&.cache_changes&.note_deletion(self, name, options)
        super
      end

      def delete_multi(names, options = nil)
        names.each { Request.part&.cache_changes&.note_deletion(self, _1, options) }
        super
      end

      def delete_matched(*given)
        Request.part&.defer { delete_matched(*given) }
        super
      end

      def clear(*given)
        Request.part&.defer { clear(*given) }
        super
      end
    end

    def initialize(part)
      @part = part
      @last_changes = {}
    end

    # A key that is written with unless_exist serves as a lock, which another request may hold after the decision.
    def note_write(store, name, options) = note(store, name, options, options&.dig(:unless_exist) ? :lock : :write)

    def note_deletion(store, name, options) = note(store, name, options, :deletion)

    private

    def note(store, name, options, change)
      return if name.is_a?(String) && name.b.match?(OF_REQUESTS)

      entry = [store, AfterCommit.copy_of(name), options&.slice(:namespace).presence]
      @last_changes[entry] = change unless @last_changes[entry] == :lock
      follow unless @last_changes[entry] == :lock || @is_following
    end

    def follow
      @is_following = true
      @part.defer do |has_committed|
        @last_changes.to_a.each do |(store, name, options), change|
          store.delete(name, options) if change == :deletion || (change == :write && !has_committed)
        end
      end
    end
  end
  private_constant :CacheChanges
end
