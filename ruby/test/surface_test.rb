# frozen_string_literal: true

require "minitest/autorun"
require_relative "../lib/nemcon/rails"

# What the gem offers can never be taken back, so it offers only what the list names.
class SurfaceTest < Minitest::Test
  LIST = File.expand_path("../../test/released/packages/ruby.txt", __dir__)

  def test_the_gem_offers_the_released_names_and_no_others
    constants = Nemcon.constants.map { "Nemcon::#{_1}" }
    calls = [Nemcon, Nemcon::Failure].flat_map do |owner|
      own = owner.singleton_methods(false).map { "#{owner}.#{_1}#{parameters_of(owner.method(_1))}" }
      own + owner.instance_methods(false).map { "#{owner}##{_1}" }
    end
    settings = Rails::Railtie::Configuration.new.nemcon.to_h.map { |name, value| "config.nemcon.#{name} = #{value}" }
    assert_equal File.readlines(LIST, chomp: true).sort, (constants + calls + settings).sort
  end

  private

  def parameters_of(method) = "(#{method.parameters.map(&:first).join(", ")})"
end
