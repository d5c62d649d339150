# frozen_string_literal: true

require_relative "test_helper"

class LogTest < NemconTest
  ID = "orders.0001.f0000000"

  def test_a_line_has_the_id_and_no_secret
    usual = Rails.logger
    Rails.logger = Logger.new(written = StringIO.new)
    Nemcon.const_get(:Log).error("#{ID}~#{"s" * 22} is used.", ID)

    assert_includes written.string, "nemcon: #{ID}: #{ID}~... is used."
  ensure
    Rails.logger = usual
  end

  def test_only_the_form_of_an_id_is_taken_from_a_ticket
    tickets = ["#{ID}~secret", "#{ID}-abcdefgh~secret", ID, "admin.logged.in~secret", "\xff\n#{ID}~secret", nil]

    assert_equal([ID, "#{ID}-abcdefgh", nil, nil, nil, nil], tickets.map { Nemcon.const_get(:Run).transaction_in(_1) })
  end
end
