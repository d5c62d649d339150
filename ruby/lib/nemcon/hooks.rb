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

  # Makes the block that a method is given wait for the commit.
  class BlockAfterCommit < Module
    def initialize(name)
      super()
      define_method(name) { |&block| super() { Nemcon.after_commit(&block) } }
    end
  end

  # Puma restarts by `exec`, which runs no `at_exit`.
  module Restarts
    def exec(...)
      Effects.await_all
      super
    end
  end
  private_constant :Record, :AfterCommit, :BlockAfterCommit, :Restarts
end
