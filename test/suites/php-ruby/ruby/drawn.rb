# frozen_string_literal: true

# The programs of test/contract/drawn-programs.ts, which callers.rb serves.

class SecondRecord < ActiveRecord::Base
  self.abstract_class = true
  establish_connection ENV.fetch("DATABASE_URL")
end

class DrawnController < StepsController
  JSON_BODY = { "Content-Type" => "application/json" }.freeze

  def serve
    load_faraday unless defined?(Faraday)
    require "excon"
    @own = { runs: 0, ended: "returned", detail: "" }
    noting { @own[:value] = (asked["key"] ? Nemcon.transact(key: asked["key"], timeout: 200) { work } : plain).inspect }
    render json: @own
  end

  private

  def plain = suppress(ActiveRecord::Rollback) { work }

  def work
    @own[:runs] += 1
    first = Item.create!(name: asked["first"])
    run_task
    case asked["ending"]
    when "throw" then raise "the order has failed"
    when "ActiveRecord::Rollback" then raise ActiveRecord::Rollback
    when "rollback-only" then Nemcon.set_rollback_only
    end
    asked["result"] == "a model" ? first : { id: (2**53) + 1, total: 9.0, state: :placed, items: [first.name, nil] }
  end

  def run_task
    jobs = [method(:write), method(:post)]
    case asked["task"]
    when "none" then jobs.each(&:call)
    when "fibers" then jobs.each { |job| Fiber.new { job.call }.resume }
    when "a future for the call" then Concurrent::Promises.future { post }.tap { write }.value!
    when "threads" then jobs.map { |job| Thread.new { error_of(job) } }.filter_map(&:value).first&.then { raise _1 }
    when "futures" then jobs.map { |job| Concurrent::Promises.future { wrapped(job) } }.reduce(:&).value!
    end
  end

  # Rails' guide asks for this around the code of each further thread.
  def wrapped(job) = Rails.application.executor.wrap { job.call }

  # A join that raised would not wait for the other thread.
  def error_of(job)
    wrapped(job)
    nil
  rescue StandardError => e
    e
  end

  def write
    insertion = "INSERT INTO item VALUES ('#{asked["second"]}')"
    case asked["connection"]
    when "SQL" then Item.connection.execute(insertion)
    when "a model in a local transaction" then Item.transaction { Item.create!(name: asked["second"]) }
    when "a second database" then SecondRecord.connection.execute(insertion)
    end
  end

  def post
    url, body = asked.values_at("url", "body")
    answer = case asked["call"]
             when "Net::HTTP" then Net::HTTP.post(URI(url), body, JSON_BODY)
             when "Faraday" then Faraday.post(url, body, JSON_BODY)
             when "Excon" then Excon.post(url, body: body, headers: JSON_BODY)
             end
    raise answer.body unless (answer.try(:status) || answer.code.to_i) == 200
  end
end
