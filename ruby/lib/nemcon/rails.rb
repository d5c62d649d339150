# frozen_string_literal: true

# Bundler loads this file for the gem nemcon-rails.
require_relative "../nemcon"
