# frozen_string_literal: true

module Nemcon
  # Shows every statement of Active Record to the part.
  module Connection
    HOOKS = %i[log transaction expire add_transaction_record prepared_statements_disabled_cache type_casted_binds]
            .freeze

    attr_accessor :nemcon_part

    # Rails refuses a level in a savepoint, and from 8.1 on ignores it.
    def transaction(isolation: nil, **options, &block)
      return super unless nemcon_part && isolation

      nemcon_part.check_isolation(isolation)
      super(**options, &block)
    end

    # The pool would give the open transaction to another request.
    def expire(...)
      nemcon_part.refuse("The request has released its connection.") if nemcon_part && nemcon_part == Request.part
      super
    end

    # Gems add objects of their own to a transaction, to learn how it ends.
    def add_transaction_record(record, ...)
      return super if !nemcon_part || record.is_a?(ActiveRecord::Base)

      record.singleton_class.prepend(ForeignRecord)
      # Outside a local transaction the object would get the end of the request's own, which is always a rollback.
      open_transactions > 1 ? super : record.committed!(should_run_callbacks: true)
    end

    def async_enabled? = !nemcon_part && super

    private

    def log(statement, *details, **options, &block)
      text, name, binds =
        statement.is_a?(String) ? [statement, *details] : [statement.processed_sql, statement.name, statement.binds]
      ConnectionSettings.note_statement(text)
      return nemcon_part.statement(text, binds || []) { super } if nemcon_part
      return super if name == "SCHEMA"

      Request.part&.check_other_connection(self, text)
      Request.active&.check_read_only(self, text)
      super
    end
  end

  # From Rails 8.1 on, a block can give its transactions a level. Rails would take the request's own transaction for
  # one of the application's, and refuse.
  module DefaultLevels
    def with_pool_transaction_isolation_level(level, is_open, &block)
      connection = active_connection?
      super(level, connection&.nemcon_part ? connection.open_transactions > 1 : is_open, &block)
    end
  end

  # Such a level then reaches each savepoint.
  module SavepointLevels
    def begin_transaction(isolation: nil, **options)
      part = @connection.nemcon_part
      return super unless part && isolation

      part.check_isolation(isolation)
      super(**options)
    end
  end

  # Gives a request its own connection in the role of a replica, which would have none of the transaction's writes.
  # Rails still refuses writes in that role.
  module Replicas
    def retrieve_connection_pool(name, **options)
      own = Request.active&.part&.pool_of_this_thread or return super
      roles = ActiveRecord.respond_to?(:reading_role) ? ActiveRecord : ActiveRecord::Base
      return super unless options.fetch(:role) { ActiveRecord::Base.current_role } == roles.reading_role

      super(name, **options.except(:strict), role: roles.writing_role).equal?(own) ? own : super
    end
  end

  # Before Rails 8, a connection that waits for SQLite's lock stops all threads, also the one that has the lock.
  module SqliteWaits
    private

    def configure_connection
      super
      timeout_s = @config[:timeout].to_i / 1000.0
      deadline = nil
      return if timeout_s.zero?

      (@raw_connection || @connection).busy_handler do |attempts|
        now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
        deadline = now + timeout_s if attempts.zero?
        sleep 0.002
        now < deadline
      end
    end
  end

  # Keeps the participant's tables out of schema.rb. With `ignore_tables`, a structure.sql would lose them too, and
  # keep the triggers that write to them.
  module SchemaDump
    private

    def ignored?(table) = table.start_with?("nemcon_") || super
  end
  private_constant :Connection, :DefaultLevels, :SavepointLevels, :Replicas, :SqliteWaits, :SchemaDump
end
