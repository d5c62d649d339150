# frozen_string_literal: true

module Nemcon
  VERSION = "0.28.0"
end
