# frozen_string_literal: true

# A Rails application with the gem, under Puma. launch.ts describes its requests.

require_relative "compile_cache"
require "logger"
require "rails"
%w[active_record active_job action_controller action_mailer].each { require "#{_1}/railtie" }
require "puma"
require "puma/server"
require "socket"
require "sqlite3"
require_relative "../../../ruby/lib/nemcon/rails"

# The initializer of the manual.
SQLite3::Database.prepend(Module.new { def transaction(mode = :immediate) = super })

# Delivers a mail to the log.
class LoggedMail
  def initialize(_settings) = nil
  def deliver!(mail) = Rails.logger.error(mail.subject)
end

# Keeps sessions in the application's database. Like the gem activerecord-session_store, it inserts a row as soon as
# it misses one, under a new id.
class DatabaseStore < ActionDispatch::Session::AbstractSecureStore
  private

  def find_session(_request, id) = row_for(id).then { |row, own_id| [own_id, JSON.parse(row.data)] }

  def write_session(_request, id, data, _options)
    row, own_id = row_for(id)
    row.update!(data: data.to_json)
    own_id
  end

  def delete_session(request, _id, options)
    StoredSession.where(id: current_session_id(request)&.private_id).delete_all
    generate_sid unless options[:drop]
  end

  def row_for(id)
    row = id && StoredSession.find_by(id: id.private_id)
    row ? [row, id] : generate_sid.then { [StoredSession.create!(id: _1.private_id, data: "{}"), _1] }
  end
end

# An exception that the controller renders as a redirect.
class Rejection < StandardError; end

# An exception that leaves the controller, and that `exceptions_app` renders as a redirect.
class Escape < StandardError; end

# Answers as Warden does with a failure app that redirects.
class Gatekeeper
  def initialize(app) = @app = app

  def call(env)
    catch(:warden) { return @app.call(env) }
    env["warden.options"] = {}
    [302, { "location" => "/shop" }, []]
  end
end

# Runs steps after the gem's middleware, and before the response.
class Handled
  def initialize(app) = @app = app

  def call(env)
    steps = env["handled"] = []
    return ActiveRecord::Base.transaction { @app.call(env) } if env.key?("HTTP_OPEN_BEFORE")

    @app.call(env).tap { Steps.new(steps.each, []).run_all }
  end
end

class Shop < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Dir.pwd
  config.eager_load = false
  config.cache_classes = true
  config.secret_key_base = "test"
  config.hosts.clear
  config.logger = Logger.new("service.log")
  config.log_level = :error
  config.action_controller.default_protect_from_forgery = false
  config.active_job.queue_adapter = :async
  config.active_record.migration_error = false
  config.middleware.use Gatekeeper
  config.middleware.insert_before ActionDispatch::ShowExceptions, Handled
  config.cache_store = :file_store, "cache"
  stores = { "server" => :cache_store, "database" => DatabaseStore, "cookie" => :cookie_store }
  config.session_store stores.fetch(ENV.fetch("SESSIONS", "server")), key: "shop"
  config.exceptions_app = lambda do |env|
    next [302, { "location" => "/shop" }, []] if env["action_dispatch.exception"].is_a?(Escape)

    ActionDispatch::PublicExceptions.new(Rails.public_path).call(env)
  end
end

url = ARGV.fetch(0)
own = url.start_with?("/") ? { "adapter" => "sqlite3", "database" => url, "timeout" => 200_000 } : { "url" => url }
if url.start_with?("mysql:")
  variables = { "transaction_isolation" => ENV["ISOLATION"]&.tr(" ", "-"), "sql_mode" => ENV["SQL_MODE"] }.compact
  own = { "url" => url.sub("mysql", "mysql2")[/[^?]*/], "encoding" => "utf8mb4", "variables" => variables }
  own.merge!(JSON.parse(ENV.fetch("CONNECTION", "{}")))
end
others = %w[other cache].to_h { [_1, { "adapter" => "sqlite3", "database" => "#{_1}.db", "timeout" => 200_000 }] }
others["cache"] = own if ENV.key?("CACHE_DATABASE")
others["replica"] = own.merge("replica" => true)
FileUtils.mkdir_p("config")
File.write("config/database.yml", { Rails.env.to_s => { "primary" => { "pool" => 32, **own }, **others } }.to_json)
Shop.initialize!
ActionMailer::Base.add_delivery_method(:logged, LoggedMail)
ActionMailer::Base.delivery_method = :logged

class Other < ActiveRecord::Base
  self.abstract_class = true
  establish_connection :other
end

class Cache < ActiveRecord::Base
  self.abstract_class = true
  establish_connection :cache
end

class StoredSession < ActiveRecord::Base
  self.table_name = "sessions"
end

if ENV["SESSIONS"] == "database"
  StoredSession.connection.execute("CREATE TABLE IF NOT EXISTS sessions (id varchar(255) PRIMARY KEY, data text)")
end

class Current < ActiveSupport::CurrentAttributes
  attribute :user
end

class Stock < ActiveRecord::Base
  self.table_name = "stock"
  after_create_commit { Rails.logger.error("created #{id} with #{saved_changes["free"][1]} by #{Current.user}") }
  after_update_commit { Rails.logger.error("updated #{id} to #{saved_changes["free"][1]}") }
  after_rollback { Rails.logger.error("rolled back #{id}") }
  after_commit { Rails.logger.error("unsaved changes of #{id}") if changed? }
end

class StepJob < ActiveJob::Base
  def perform(step) = Steps.new(["SLEEP 50", step].each, []).run_all
end

class Notices < ActionMailer::Base
  def notice(text) = mail(from: "shop@example.com", to: "anna@example.com", subject: text, body: "")
end

# Runs steps, and adds what each has returned to `answers`.
class Steps
  attr_reader :status, :refusal, :streamed, :body

  def initialize(steps, answers, request = nil)
    @request = request
    @steps = steps
    @answers = answers
    @status = 200
  end

  # Returns the step that has ended a local transaction, or nil.
  def run_all(depth = 0)
    loop do
      step = @steps.next
      return step if depth.positive? && step.match?(/\A(TRY )?(COMMIT|ROLLBACK)\z/)

      begin
        @answers << (step.match?(/\A(TRY )?BEGIN/) ? transaction(step, depth) : run(step.delete_prefix("TRY ")))
      rescue StandardError => e
        raise unless step.start_with?("TRY ")

        @answers << { error: sql_state(e) || e.message.sub(/\ACONFLICT.*/, "40001") }
      end
    end
    nil
  end

  private

  def db = ActiveRecord::Base.connection

  def dumped = db.pool.respond_to?(:lease_connection) ? db.pool : db

  def mysql? = db.adapter_name == "Mysql2"

  def sql_state(error)
    return error.cause.try(:sql_state)&.[](/\A(?!HY).*/) if defined?(Mysql2)

    [error, error.cause].grep(PG::Error).first&.result&.error_field(PG::PG_DIAG_SQLSTATE) if defined?(PG::Error)
  end

  def transaction(step, depth)
    isolation = step[/LEVEL (.*)/, 1]&.then { _1.downcase.tr(" ", "_").to_sym }
    db.execute("SET TRANSACTION READ ONLY") if step.end_with?("READ ONLY") && mysql?
    db.transaction(requires_new: depth.positive?, isolation: isolation) do
      db.execute("SET TRANSACTION READ ONLY") if step.end_with?("READ ONLY") && !mysql?
      db.materialize_transactions
      @answers << {}
      raise ActiveRecord::Rollback unless run_all(depth + 1)&.end_with?("COMMIT")
    end
    {}
  end

  def run(step)
    word, rest = step.split(/(?<!AFTER|\AON) /, 2)
    case word
    when "SECOND" then run(db.current_transaction.joinable? ? "THREAD #{rest}" : rest)
    when "THREAD" then Thread.new { in_thread(rest) }.tap { _1.report_on_exception = false }.value
    when "LATE" then Thread.new { after_response(rest) }.then { {} }
    when "POOL" then Concurrent::Promises.future { in_thread(rest) }.value!
    when "UNKNOWN" then Queue.new.tap { |done| STRANGER << -> { done << in_thread(rest) } }.pop
    when "OUTSIDE" then Nemcon.outside { run(rest) }
    when "OTHER" then sql(Other.connection, rest)
    when "DUMP" then { schema: ActiveRecord::SchemaDumper.dump(dumped, StringIO.new).string }
    when "CACHE" then sql(Cache.connection, rest)
    when "SEND" then sql(db, "INSERT INTO outbox (topic, body) VALUES ('events', '#{rest}')")
    when "EVAL" then { value: instance_eval(rest) }
    when "FIBER" then Fiber.new { run(rest) }.resume
    when "READ" then Net::HTTP.get_response(URI(rest)) { break {} }
    when "CALL" then call("POST", *rest.split(" ", 2))
    when "PUT" then call("PUT", *rest.split(" ", 2))
    else effect(word, rest) || sql(db, step)
    end
  end

  def effect(word, rest)
    case word
    when "AFTER COMMIT" then Nemcon.after_commit { run(rest) }
    when "ON ABORT" then Nemcon.on_abort { run(rest) }
    when "HOOK" then ActiveRecord.try(:after_all_transactions_commit) { run(rest) }
    when "JOB" then StepJob.perform_later(rest)
    when "JOBS" then ActiveJob.perform_all_later(StepJob.new(rest))
    when "MAIL" then Notices.notice(rest).deliver_now
    when "LOG" then Rails.logger.error(rest)
    when "SAVE" then save(*rest.split)
    when "STATUS" then @status = rest.to_i
    when "ANSWER" then @body = rest
    when "SLEEP" then sleep(rest.to_i / 1000.0)
    when "RAISE" then raise "The handler has failed."
    when "STREAM" then @streamed = Enumerator.new { |body| body << run(rest).to_json }
    when "WAIT" then sleep 0.005 until File.exist?(rest)
    when "DIE" then die(rest)
    when "EXEC" then Kernel.exec("true")
    when "REFUSE" then refuse(rest)
    when "REJECT" then raise Rejection, rest
    when "ESCAPE" then raise Escape
    when "HANDLED" then @request.env["handled"] << rest
    when "DENY" then throw :warden
    when "EMPTY" then @request.session.delete(:cart)
    when "RENEW" then renew_session
    when "STRAY" then db.rollback_transaction if db.transaction_open?
    when "OPEN" then db.begin_transaction
    when "RECONNECT" then db.reconnect!
    when "RETURN" then ActiveRecord::Base.connection_pool.release_connection
    else return
    end
    {}
  end

  def die(file)
    return unless File.exist?(file)

    File.delete(file)
    Process.kill(:KILL, Process.pid)
  end

  def refuse(message)
    Nemcon.set_rollback_only
    @refusal = message
  end

  def renew_session
    cart = @request.session[:cart]
    @request.reset_session
    @request.session[:cart] = cart
  end

  def save(id, free)
    Current.user = "anna"
    stock = Stock.find_or_initialize_by(id: id)
    stock.update!(free: free).tap { stock.free = nil unless db.open_transactions > 1 }
  end

  def after_response(step)
    sleep 0.005 while Nemcon.context
    in_thread(step)
  rescue Nemcon::Failure
    nil
  ensure
    Rails.logger.error("over")
  end

  def in_thread(step) = ActiveRecord::Base.connection_pool.with_connection { run(step) }

  def sql(connection, text)
    return { count: connection.update(text) } if text.match?(/\A(INSERT|UPDATE|DELETE)[^;]*\z/)
    return connection.execute(text).then { {} } unless text.start_with?("SELECT")

    { rows: connection.uncached { connection.select_rows(text) }.map { |row| row.map { _1&.to_s } } }
  end

  def call(method, url, body = "{}")
    uri = URI(url)
    response = Net::HTTP.start(uri.hostname, uri.port) do |http|
      http.send_request(method, uri.request_uri, body, "Content-Type" => "application/json")
    end
    Rails.logger.error("a call was answered by #{response.body}")
    { status: response.code.to_i, body: response.body.to_s.force_encoding("UTF-8") }
  end
end

# A thread that no request has started.
STRANGER = Queue.new
Thread.new { loop { STRANGER.pop.call } }

# The steps that the contract's harness sends, and their answers.
class Harness
  attr_reader :status

  def initialize(socket) = @socket = socket

  def <<(answer)
    @socket.puts(answer.to_json)
  end

  def next
    name, text = (@status ? "end #{@status}" : @socket.gets&.chomp || "end 500").split(" ", 2)
    @status = text.to_i if name == "end"
    raise StopIteration if @status

    name == "a" ? "TRY #{text}" : "TRY SECOND #{text}"
  end
end

class ApplicationController < ActionController::Base
  rescue_from(Rejection) { |error| back_to_shop(error.message) }

  private

  def back_to_shop(message) = redirect_to("/shop", notice: message)
end

class ShopController < ApplicationController
  protect_from_forgery with: :exception

  PAGE = <<~HTML
    <!DOCTYPE html><p id="cart"><%= session[:cart]&.size || 0 %></p><p id="message"><%= notice %></p>
    <%= form_tag "/orders/shop" do %><input type="text" name="steps"><button type="submit">Order</button><% end %>
  HTML

  def show = render(inline: PAGE)

  def add
    session[:cart] = [*session[:cart], "lamp"]
    redirect_to "/shop"
  end

  def order
    return back_to_shop("Your cart is empty.") if session[:cart].blank?

    steps = Steps.new(JSON.parse(params.fetch(:steps)).each, [], request).tap(&:run_all)
    steps.status == 200 ? back_to_shop(steps.refusal || "Placed.") : head(steps.status)
  end
end

class PrivateController < ApplicationController
  before_action { redirect_to "/login" }

  def order = head(:ok)
end

class StepsController < ApplicationController
  def listed
    answers = []
    steps = Steps.new(JSON.parse(request.raw_post).fetch("steps").each, answers, request).tap(&:run_all)
    return back_to_shop(steps.refusal) if steps.refusal
    return stream(steps.streamed) if steps.streamed

    render json: steps.body || { answers: answers, run: SecureRandom.hex }, status: steps.status
  end

  def upload
    file = params.fetch(:file)
    Nemcon.after_commit { Rails.logger.error(File.read(file.path)) }
    head :ok
  end

  def puppet
    TCPSocket.open("127.0.0.1", params[:port]) do |socket|
      harness = Harness.new(socket)
      Steps.new(harness, harness).run_all
      head harness.status
    end
  end

  private

  def stream(body)
    # Rack would otherwise read the whole body for an ETag.
    headers["Last-Modified"] = Time.now.httpdate
    self.response_body = body
  end
end

Shop.routes.draw do
  get "/health" => proc { [200, {}, ["Rails #{Rails.version}, Ruby #{RUBY_VERSION}"]] }
  match "/:port" => "steps#puppet", via: :all, constraints: { port: /\d+/ }
  get "/shop" => "shop#show"
  get "/shop/add" => "shop#add"
  post "/orders/shop" => "shop#order"
  post "/private" => "private#order"
  post "/upload" => "steps#upload"
  match "/*path" => "steps#listed", via: :all
end

at_exit { Rails.logger.error("The application ends.") }
server = Puma::Server.new(Shop, Puma::Events.try(:strings), { min_threads: 16, max_threads: 16 })
puts server.add_tcp_listener("127.0.0.1", ARGV.fetch(1).to_i).addr[1]
$stdout.flush
server.run.join
