# frozen_string_literal: true

require "concurrent"
require "logger"
require "net/http"
require "rack"
require "rack/session/abstract/id"
require "rails"

require_relative "cache_changes"
require_relative "calls"
require_relative "connection"
require_relative "connection_settings"
require_relative "effects"
require_relative "exchange"
require_relative "failure"
require_relative "faraday_adapters"
require_relative "graphql"
require_relative "hooks"
require_relative "log"
require_relative "middleware"
require_relative "part"
require_relative "mysql"
require_relative "no_database"
require_relative "pending_work"
require_relative "postgres"
require_relative "request"
require_relative "requirements"
require_relative "run"
require_relative "saved_records"
require_relative "server"
require_relative "sessions"
require_relative "settings"
require_relative "sidecar"
require_relative "sql"
require_relative "sqlite"
require_relative "surroundings"
require_relative "threads"
require_relative "tls_files"
require_relative "transaction"

module Nemcon
  # Installs the gem into the application.
  class Railtie < Rails::Railtie
    config.nemcon = Settings.new(independent_databases: %w[cache], one_snapshot: false)
    config.app_middleware.insert_before ActionDispatch::Callbacks, Middleware
    config.app_middleware.unshift FinalResponse
    config.after_initialize do |app|
      raise "nemcon-rails needs the isolation_level :thread." if app.config.active_support.isolation_level == :fiber

      Rails.cache.singleton_class.prepend(CacheChanges::Store)
    end

    at_exit { Effects.await_all }
    Requirements.prepend_to(Net::HTTP, %i[request connect], Calls)
    Kernel.singleton_class.prepend(Restarts)
    Rack::Session::Abstract::Persisted.prepend(SessionStore::Installation)
    Thread.prepend(Threads)
    Thread.singleton_class.prepend(ThreadStarts)
    Requirements.prepend_to(Concurrent::RubyExecutorService, %i[post], Tasks)

    ActiveSupport.on_load(:active_record) do
      adapters = ActiveRecord::ConnectionAdapters
      Requirements.prepend_to(self, %i[committed! rolledback!], Record)
      Requirements.prepend_to(self, SavedRecords::Record::HOOKS, SavedRecords::Record)
      Requirements.prepend_to(ActiveRecord::SchemaDumper, %i[ignored?], SchemaDump)
      Requirements.prepend_to(adapters::AbstractAdapter, Connection::HOOKS, Connection)
      Requirements.prepend_to(adapters::ConnectionHandler, %i[retrieve_connection_pool], Replicas)
      adapters::AbstractAdapter.include(ConnectionSettings::Checkout)
      if ActiveRecord.version >= Gem::Version.new("7.2")
        Requirements.prepend_to(ActiveRecord.singleton_class, %i[after_all_transactions_commit], AllTransactions)
        Requirements.prepend_to(ActiveRecord::Transaction, %i[after_commit after_rollback], TransactionBlocks)
      end
      if ActiveRecord.respond_to?(:with_transaction_isolation_level)
        Requirements.prepend_to(adapters::ConnectionPool, %i[with_pool_transaction_isolation_level], DefaultLevels)
        Requirements.prepend_to(adapters::TransactionManager, %i[begin_transaction], SavepointLevels)
      end
    end
    ActiveSupport.on_load(:active_record_sqlite3adapter) { prepend SqliteWaits if ActiveRecord::VERSION::MAJOR < 8 }
    ActiveSupport.on_load(:action_controller) do
      Requirements.prepend_to(self, %i[rescue_with_handler], Controller)
    end
    ActiveSupport.on_load(:action_mailer) do
      Requirements.prepend_to(Mail::Message, %i[deliver deliver!], MailCopy, AfterCommit.new(:deliver, :deliver!))
    end
    ActiveSupport.on_load(:action_cable) do
      Requirements.prepend_to(ActionCable::Server::Broadcasting::Broadcaster, %i[broadcast coder], Broadcasts)
    end
    ActiveSupport.on_load(:active_job) do
      Requirements.prepend_to(self, %i[enqueue], JobCopy, AfterCommit.new(:enqueue))
      ActiveJob.singleton_class.prepend(AfterCommit.new(:perform_all_later)) if defined?(ActiveJob.perform_all_later)
      around_perform { |_job, perform| Request.active&.part ? perform.call : Nemcon.outside(&perform) }
    end
  end
  private_constant :Railtie
end
