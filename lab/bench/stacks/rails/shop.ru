# frozen_string_literal: true

# The application in Rails. ../stack.ts says what it serves.

ENV["DATABASE_URL"] = "#{ENV.fetch("DATABASE")}?pool=32"

require "logger"
require "net/http"
require "rails"
require "active_record/railtie"
require "action_controller/railtie"
require "nemcon/rails" unless ENV["WAY"] == "plain"

class Shop < Rails::Application
  config.load_defaults Rails::VERSION::STRING.to_f
  config.root = Dir.pwd
  config.eager_load = true
  config.cache_classes = true
  config.secret_key_base = "benchmark"
  config.logger = Logger.new($stderr)
  config.log_level = :error
end
Shop.initialize!

class Account < ActiveRecord::Base
  self.table_name = "account"
end

class Entry < ActiveRecord::Base
  self.table_name = "entry"
end

class ShopController < ActionController::API
  def orders
    ENV["WAY"] == "code" ? Nemcon.transact(key: params[:key], attempts: 100) { order } : order
    head :no_content
  end

  def stock
    book(1)
    head :no_content
  end

  private

  def order
    book(-1)
    address = URI("#{ENV.fetch("STOCK")}/stock?number=#{params[:number]}&accounts=#{params[:stock]}")
    Net::HTTP.post(address, "", "Content-Type" => "text/plain").value
    raise "This order is meant to fail." if params[:fails]
  end

  def book(cents)
    Account.transaction do
      params[:accounts].split(",").map(&:to_i).each do |id|
        Account.find(id)
        Account.update_counters(id, balance: cents)
        Entry.create!(transfer: params[:number], account: id, cents: cents)
      end
    end
  end
end

Shop.routes.draw do
  post "/orders", to: "shop#orders"
  post "/stock", to: "shop#stock"
end
run Shop
