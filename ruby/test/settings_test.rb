# frozen_string_literal: true

require_relative "test_helper"

# The settings, and the map of services.
class SettingsTest < NemconTest
  def test_a_variable_is_read_at_its_use_unless_the_setting_is_given
    settings = Nemcon.const_get(:Railtie).config.nemcon.dup
    with_variable("NEMCON_PARTICIPANT", "late") do
      assert_equal "late", settings.given(:participant)
      settings.participant = "orders"
      assert_equal "orders", settings.given(:participant)
    end
  end

  def test_printed_settings_have_no_token
    settings = Settings.new(participant: "orders", caller_token: "secret")
    [settings.inspect, settings.to_s, capture_io { pp settings }.first].each do |text|
      assert_includes text, "orders"
      refute_includes text, "secret"
    end
  end

  def test_services_are_a_text_a_list_or_a_hash
    [" a:1=x, b=y,", %w[a:1=x b=y], { "a:1" => :x, b: "y" }].each do |given|
      services = services_of(given)
      assert_equal %w[x y], [services.participant_at("a", 1), services.participant_at("b", 2)], given.inspect
    end
  end

  def test_the_participant_of_an_address
    services = services_of("Stock=any,stock:8001=exact,https://pay/=tls,http://pay=plain,[::1]:9=six")
    participants = {
      ["stock", 8001] => "exact", ["STOCK", 8002] => "any", ["pay", 443] => "tls", ["pay", 80] => "plain",
      ["::1", 9] => "six", ["pay", 8001] => nil, ["stock.example", 8001] => nil
    }
    assert_equal(participants, participants.to_h { |address, _| [address, services.participant_at(*address)] })
  end

  def test_a_wrong_service_is_refused_by_name
    %w[stock stock= =stock stock/v1=stock stock:http=stock ftp://stock=stock].each do |entry|
      assert_fails("CONFIG_INVALID", "has #{entry}.") { services_of("billing=billing,#{entry}") }
    end
  end

  def test_only_the_named_participants_get_no_probe
    services = Services.new(Settings.new(no_probe: "billing, mail"))
    assert_equal([true, false, false], %w[stock billing mail].map { services.probed?(_1) })
  end

  private

  def services_of(given) = Services.new(Settings.new(services: given))
end
