# frozen_string_literal: true

require "concurrent"
require "logger"
require "net/http"
require "rack"
require "rack/session/abstract/id"
require "rails"

require_relative "calls"
require_relative "connection"
require_relative "effects"
require_relative "failure"
require_relative "graphql"
require_relative "hooks"
require_relative "log"
require_relative "middleware"
require_relative "part"
require_relative "mysql"
require_relative "pending_work"
require_relative "postgres"
require_relative "request"
require_relative "sessions"
require_relative "sidecar"
require_relative "sql"
require_relative "sqlite"
require_relative "threads"

module Nemcon
  # Installs the gem into the application.
  class Railtie < Rails::Railtie
    config.nemcon = Settings.new(independent_databases: %w[cache], one_snapshot: false)
    config.app_middleware.insert_before ActionDispatch::Callbacks, Middleware
    config.app_middleware.unshift FinalResponse
    config.after_initialize do |app|
      raise "nemcon-rails needs the isolation_level :thread." if app.config.active_support.isolation_level == :fiber
    end

    at_exit { Effects.await_all }
    Net::HTTP.prepend(Calls)
    Kernel.singleton_class.prepend(Restarts)
    Rack::Session::Abstract::Persisted.prepend(SessionStore::Installation)
    Thread.prepend(Threads)
    Thread.singleton_class.prepend(ThreadStarts)
    Concurrent::RubyExecutorService.prepend(Tasks)

    ActiveSupport.on_load(:active_record) do
      prepend Record
      ActiveRecord::SchemaDumper.prepend(SchemaDump)
      ActiveRecord::ConnectionAdapters::AbstractAdapter.prepend(Connection)
      ActiveRecord::ConnectionAdapters::ConnectionHandler.prepend(Replicas)
      if ActiveRecord.respond_to?(:after_all_transactions_commit)
        ActiveRecord.singleton_class.prepend(AllTransactions)
        ActiveRecord::Transaction.prepend(TransactionBlocks)
      end
    end
    ActiveSupport.on_load(:active_record_sqlite3adapter) { prepend SqliteWaits if ActiveRecord::VERSION::MAJOR < 8 }
    ActiveSupport.on_load(:action_controller) { prepend Controller }
    ActiveSupport.on_load(:action_mailer) { Mail::Message.prepend(MailCopy, AfterCommit.new(:deliver, :deliver!)) }
    ActiveSupport.on_load(:active_job) do
      prepend JobCopy, AfterCommit.new(:enqueue)
      ActiveJob.singleton_class.prepend(AfterCommit.new(:perform_all_later)) if defined?(ActiveJob.perform_all_later)
      around_perform { |_job, perform| Request.active&.part ? perform.call : Nemcon.outside(&perform) }
    end
  end
  private_constant :Railtie
end
