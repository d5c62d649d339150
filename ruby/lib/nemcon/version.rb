# frozen_string_literal: true

module Nemcon
  VERSION = "0.24.0"
end
