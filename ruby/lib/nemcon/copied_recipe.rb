# frozen_string_literal: true

module Nemcon
  # The file that applications copied before this gem existed. With both, each request would join twice.
  module CopiedRecipe
    def self.refuse
      file, = Nemcon.const_source_location(:INDEPENDENT_DATABASES, false)
      return unless file

      raise "The gem nemcon-rails can't run beside the copied recipe. Delete #{file} and the line that requires it. " \
            "If you have changed its INDEPENDENT_DATABASES, set config.nemcon.independent_databases."
    end
  end
  private_constant :CopiedRecipe
end
