# frozen_string_literal: true

require_relative "test_helper"

# Active Record loads its drivers so too.
%w[mysql2 pg sqlite3].each do |driver|
  gem driver
  require driver
end

# Failures, and the reasons that other errors get.
class FailureTest < NemconTest
  def test_a_failure_has_a_reason_and_a_detail
    failure = Failure.new("CONFLICT", "A row is held.")
    assert_equal "CONFLICT A row is held.", failure.message
    assert_equal ["CONFLICT", "A row is held.", false], [failure.reason, failure.detail, failure.retryable?]
    assert_equal ["TIMEOUT", ""], [Failure.new("TIMEOUT").reason, Failure.new("TIMEOUT").detail]
    assert_equal "a\uFFFD", Failure.from_header("CONFLICT a\xff").detail
    assert_same failure, Errors.to_failure(failure)
  end

  def test_a_header_is_passed_on_as_it_has_come
    { "CONFLICT A row is held." => ["CONFLICT", "A row is held."], "TIMEOUT" => ["TIMEOUT", ""] }.each do |text, fields|
      failure = Failure.from_header(text)
      assert_equal [text, *fields], [failure.message, failure.reason, failure.detail]
    end
  end

  def test_an_error_of_a_driver_has_its_reason_also_within_one_of_active_record
    {
      "CONFLICT" => [mysql(1213, "40001"), mysql(1614, "XA102"), SQLite3::BusyException.new],
      "RESOURCE_FAILED" => [mysql(2006, "HY000"), mysql(1053, "08S01"), PG::ConnectionBad.new("lost"),
                            ActiveRecord::ConnectionNotEstablished.new],
      "OPERATION_FAILED" => [mysql(1062, "23000"), SQLite3::ConstraintException.new]
    }.each do |reason, errors|
      errors.flat_map { [_1, wrapped(_1)] }.each { assert_equal reason, Errors.to_failure(_1).reason, _1.inspect }
    end
  end

  def test_a_detail_has_no_row_data
    assert_equal "The request failed with 23000.", Errors.to_failure(mysql(1062, "23000")).detail
    assert_equal "The request failed with KeyError.", Errors.to_failure(KeyError.new("anna")).detail
  end

  private

  def mysql(number, state) = Mysql2::Error.new("The row of anna has failed.", nil, number, state)

  def wrapped(cause)
    raise ActiveRecord::StatementInvalid, "failed", cause: cause
  rescue ActiveRecord::StatementInvalid => e
    e
  end
end
