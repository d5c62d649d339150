# frozen_string_literal: true

module Nemcon
  VERSION = "0.27.0"
end
