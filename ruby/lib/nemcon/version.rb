# frozen_string_literal: true

module Nemcon
  VERSION = "0.25.0"
end
