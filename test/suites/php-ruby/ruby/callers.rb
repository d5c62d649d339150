# frozen_string_literal: true

# The program of test/contract/callers.ts on Rails: `callers.rb URL PORT`. The step `EVAL CODE` runs Ruby.

require_relative "../../../support/frameworks/compile_cache"
require "logger"
require "rails"
%w[active_record active_job action_controller].each { require "#{_1}/railtie" }
require "puma"
require "puma/server"
require_relative "../../../../ruby/lib/nemcon/rails"

ENV["DATABASE_URL"] = ARGV.fetch(0).sub(/\Amysql/, "mysql2")[/[^?]*/].then { "#{_1}?pool=20" }

class Callers < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Dir.pwd
  config.api_only = true
  config.eager_load = false
  config.cache_classes = true
  config.cache_store = :memory_store
  config.secret_key_base = "test"
  config.hosts.clear
  config.logger = ActiveSupport::TaggedLogging.new(Logger.new($stderr))
  config.log_level = :error
  config.active_record.migration_error = false
end
Callers.initialize!

class Raised < StandardError; end

class Item < ActiveRecord::Base
  self.table_name = "item"
end

class Order < ActiveRecord::Base; end

# Runs the steps of a request.
class StepsController < ActionController::API
  def serve
    @own = {}
    steps.each { step(_1) }
    head @status || 200
  end

  def reserve
    Item.create!(name: "for order #{params[:order]}")
    head 200
  end

  def transact
    @own = { runs: 0, hooks: "", ended: "committed", detail: "" }
    step(asked["before"]) if asked["before"]
    noting { @own[:value] = Nemcon.transact(**options) { work } }
    @own[:after] = step(asked["after"]) if asked["after"]
    render json: @own
  end

  private

  def asked = @asked ||= JSON.parse(request.raw_post)
  def steps = asked["steps"]

  def options
    { key: asked["key"], fingerprint: asked["fingerprint"],
      key_at: asked["keyAt"], timeout: asked["timeoutMs"] / 1000.0, database: asked["hasDatabase"],
      attempts: asked["attempts"] }.compact
  end

  def work
    @own[:runs] += 1
    last = steps.map { step(_1) }.last
    asked["returnsLast"] ? last : asked["value"]
  end

  def noting
    yield
  rescue Nemcon::Failure => e
    @own.merge!(ended: e.reason, detail: e.detail)
  rescue StandardError => e
    @own.merge!(ended: "own error", detail: e.full_message(highlight: false))
  rescue NotImplementedError
    @own[:ended] = "panicked"
  end

  def step(text)
    word, rest = text.split(" ", 2)
    case word
    when "CALL" then call(Net::HTTP::Post, rest)
    when "GET" then call(Net::HTTP::Get, rest)
    when "OUTSIDE" then Nemcon.outside { step(rest) }
    when "INNER" then Nemcon.transact { step(rest) }
    when "STATUS" then @status = rest.to_i
    when "RAISE" then raise Raised
    when "PANIC" then raise NotImplementedError
    when "TRY" then suppress(StandardError) { step(rest) }
    when "FIRST" then step(rest) if @own[:runs] == 1
    when "HOOKS" then add_hooks
    when "EVAL" then instance_eval(rest)
    else ActiveRecord::Base.connection.execute(text)
    end
  end

  def add_hooks
    Nemcon.after_commit { @own[:hooks] += "committed;" }
    Nemcon.on_abort { @own[:hooks] += "aborted;" }
  end

  # Runs code that has its own settings in place of the variables.
  def configured(code)
    config = Rails.configuration
    usual = %w[NEMCON_PARTICIPANT NEMCON_SERVICES].index_with { ENV.delete(_1) }
    instance_eval(code)
  ensure
    ENV.update(usual)
    config.nemcon.participant = config.nemcon.services = nil
  end

  # Returns the tags that a line of the log would have, and the id.
  def logged = [Rails.logger.formatter.current_tags.dup, Nemcon.transaction_id]

  # The newest Ruby takes them from the installed one, since they have no compiled code.
  def load_faraday
    $LOAD_PATH.concat(Dir["/usr/share/rubygems-integration/all/gems/{faraday,excon,multipart-post}-*/lib"])
    require "faraday"
  end

  def call(kind, target)
    address, body = target.split(" ", 2)
    url = URI(address)
    sent = kind.new(url, "Content-Type" => "text/plain")
    response = Net::HTTP.start(url.host, url.port) { _1.request(sent, body || "{}") }
    call(kind, "#{response["Location"]}/") if response["Location"]
  end
end

require_relative "drawn"

Callers.routes.draw do
  post "/drawn" => "drawn#serve"
  post "/transact" => "steps#transact"
  post "/reserve" => "steps#reserve"
  match "/" => "steps#serve", via: :all
end

server = Puma::Server.new(Callers, Puma::Events.try(:strings), { min_threads: 16, max_threads: 16 })
puts server.add_tcp_listener("127.0.0.1", ARGV.fetch(1).to_i).addr[1]
$stdout.flush
server.run.join
