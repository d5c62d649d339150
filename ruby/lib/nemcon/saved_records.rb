# frozen_string_literal: true

module Nemcon
  # Makes the records that a block has saved new or changed again after its abort, as a rollback of Active Record does.
  # To Active Record each save has committed, since the part's transaction is not joinable.
  class SavedRecords
    # Shows the running block each record before it is saved.
    module Record
      HOOKS = %i[with_transaction_returning_status remember_transaction_record_state
                 restore_transaction_record_state].freeze

      def with_transaction_returning_status(...)
        Request.active&.part&.saved_records&.note(self)
        super
      end

      # Returns what makes the record as new or as changed as it is now.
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
    end

    def initialize = @undoings = {}.compare_by_identity

    def note(record) = @undoings[record] ||= record.nemcon_undoing

    # Each record keeps its values, as a form needs them.
    def undo = @undoings.each_value(&:call)
  end
  private_constant :SavedRecords
end
