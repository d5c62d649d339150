# frozen_string_literal: true

require_relative "lib/nemcon/version"

Gem::Specification.new do |spec|
  spec.name = "nemcon-rails"
  spec.version = Nemcon::VERSION
  spec.summary = "Lets the requests of a Rails application join nemcon's distributed transactions."
  spec.authors = ["The nemcon project"]
  spec.license = "Apache-2.0"
  spec.files = Dir.glob(["lib/**/*.rb", "LICENSE", "README.md"], base: __dir__)
  # The name is not this project's in any registry, so `gem push` must fail.
  spec.metadata["allowed_push_host"] = "https://nemcon.invalid"

  spec.required_ruby_version = ">= 3.0"
  spec.add_dependency "activerecord", ">= 6.1", "< 9"
  spec.add_dependency "railties", ">= 6.1", "< 9"
end
