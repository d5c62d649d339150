# frozen_string_literal: true

require "logger"
require "minitest/autorun"
require "active_support/all"
require "active_record"
require_relative "../lib/nemcon/rails"

# Gives a test the gem's private classes.
class NemconTest < Minitest::Test
  %i[Errors Failure Server Services Settings].each { const_set(_1, Nemcon.const_get(_1)) }

  private

  def assert_fails(reason, words, &step)
    assert_raises(Failure, words, &step).tap do |failure|
      assert_equal reason, failure.reason
      assert_includes failure.detail, words
    end
  end

  def with_variable(name, value)
    usual = ENV.fetch(name, nil)
    ENV[name] = value
    yield
  ensure
    ENV[name] = usual
  end
end
