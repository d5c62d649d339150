# frozen_string_literal: true

module Nemcon
  VERSION = "0.26.0"
end
