# frozen_string_literal: true

module Nemcon
  # A model's after_commit or after_rollback follows the decision.
  module Record
    def committed!(should_run_callbacks: true)
      return super unless should_run_callbacks && Request.part
      return super if _commit_callbacks.empty? && _rollback_callbacks.empty?

      # The copy remembers what this transaction did, also if the request saves the record again.
      copy = clone
      copy.nemcon_detach unless frozen?
      Request.part.defer { |has_committed| has_committed ? copy.committed! : copy.rolledback! }
      super(should_run_callbacks: false)
    end

    protected

    # A clone shares its values with the record, so it would show later assignments as unsaved changes.
    def nemcon_detach
      @attributes = @attributes.deep_dup
      @mutations_from_database = nil
    end
  end

  # So does an object that a gem has added to a transaction in place of a record.
  module ForeignRecord
    def committed!(**options)
      return super unless Request.part && options.fetch(:should_run_callbacks, true)

      Request.part.defer do |has_committed|
        has_committed ? super(**options) : rolledback!(force_restore_state: true, should_run_callbacks: true)
      end
    end
  end

  # From Rails 7.2 on, so do the blocks that a local transaction is given.
  module TransactionBlocks
    def after_commit(&block) = super { Nemcon.after_commit(&block) }

    # An abort undoes a local transaction that has committed.
    def after_rollback(&block)
      @internal_transaction&.after_commit { Nemcon.on_abort(&block) }
      super
    end
  end

  # Makes the calls of a method wait for the commit.
  class AfterCommit < Module
    def initialize(*names)
      super()
      names.each do |name|
        define_method(name) do |*arguments, **options|
          return super(*arguments, **options) unless Request.part

          Nemcon.after_commit { super(*arguments, **options) }
          tap { try(:successfully_enqueued=, true) }
        end
      end
    end
  end

  # From Rails 7.2 on, a block that waits for all local transactions also waits for the commit.
  module AllTransactions
    def after_all_transactions_commit(&block) = super { Nemcon.after_commit(&block) }
  end

  # Puma restarts by `exec`, which runs no `at_exit`.
  module Restarts
    def exec(...)
      Effects.await_all
      super
    end
  end
  private_constant :Record, :ForeignRecord, :TransactionBlocks, :AfterCommit, :AllTransactions, :Restarts
end
