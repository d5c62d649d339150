# frozen_string_literal: true

module Nemcon
  # Keeps what a run has changed in memory from its rerun, which would otherwise repeat or skip a write. A record is an
  # earlier one if it was made or loaded before the run.
  class EarlierRecords
    def self.current = Request.active&.part&.earlier_records

    # Shows a run each record that is made or saved.
    module Record
      SAVES = %i[with_transaction_returning_status update_columns increment! delete].freeze
      HOOKS = [*SAVES, :association, :init_internals, :remember_transaction_record_state,
               :restore_transaction_record_state].freeze

      SAVES.each do |name|
        define_method(name) do |*arguments, &block|
          EarlierRecords.current&.note_save(self)
          super(*arguments, &block)
        end
        ruby2_keywords name
      end

      def association(name) = super.tap { EarlierRecords.current&.note_association(_1) }

      # Returns what makes the record as new or as changed as it is now, like a rollback of Active Record.
      def nemcon_undoing
        state = clone(freeze: false).instance_eval do
          @attributes = @attributes.deep_dup
          @_start_transaction_state = nil
          remember_transaction_record_state
          @_start_transaction_state
        end
        lambda do
          @_start_transaction_state = state
          restore_transaction_record_state(true)
          @_start_transaction_state = nil
        end
      end

      private

      def init_internals
        EarlierRecords.current&.note_new(self)
        super
      end
    end

    # Shows a run each relation that keeps what it reads, as it does for `first` and `take` too.
    module Relation
      READS = %i[load find_nth find_take].freeze
      HOOKS = [*READS, :reset].freeze

      READS.each do |name|
        define_method(name) do |*arguments, &block|
          EarlierRecords.current&.note_relation(self) unless loaded?
          super(*arguments, &block)
        end
      end
      private :find_nth, :find_take
    end

    # Shows a run each collection that it reads or changes through a proxy, which the application may have kept.
    module Collection
      USES = %i[load_target size concat create create! build add_to_target delete destroy delete_all replace].freeze

      USES.each do |name|
        define_method(name) do |*arguments, &block|
          EarlierRecords.current&.note_association(self)
          super(*arguments, &block)
        end
        ruby2_keywords name
      end
    end

    # @param on_earlier gets each earlier record before its first save
    def initialize(&on_earlier)
      @on_earlier = on_earlier
      @own = ObjectSpace::WeakMap.new
      @relations = ObjectSpace::WeakMap.new
      @own_associations = ObjectSpace::WeakMap.new
      @undoings = {}.compare_by_identity
      @associations = {}.compare_by_identity
    end

    def note_new(record) = @own[record] = true

    def note_relation(relation) = @relations[relation] = true

    def note_save(record)
      return if @undoings.key?(record)

      @on_earlier.call(record) unless @own.key?(record)
      @undoings[record] = record.nemcon_undoing
    end

    def note_association(association)
      return @own_associations[association] = true if @own.key?(association.owner)

      @associations[association] ||= association.instance_variables.to_h do |name|
        [name, association.instance_variable_get(name).then { _1.is_a?(Array) || _1.is_a?(Set) ? _1.dup : _1 }]
      end
    end

    # After an abort, each saved record keeps its values, as a form needs them.
    def undo
      @undoings.each_value(&:call)
      # The `reset` of a proxy would also drop the records that were built in its association.
      @relations.each_key { _1.is_a?(ActiveRecord::Associations::CollectionProxy) ? _1.reset_scope : _1.reset }
      @associations.each do |association, usual|
        association.instance_variables.each { association.instance_variable_set(_1, usual[_1]) }
      end
    end

    # Before a rerun it loses them, and what it has loaded, since the application may have kept the record.
    def forget
      @undoings.each_key(&:restore_attributes)
      @own_associations.each_key(&:reset)
    end
  end
  private_constant :EarlierRecords
end
