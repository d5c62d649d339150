# frozen_string_literal: true

# Keeps the compiled code of the installed libraries, as Bootsnap does for an application. A start of Rails then takes
# about half the CPU time. Bootsnap itself would have to be installed for each of the tests' versions of Ruby.

require "digest/sha2"
require "fileutils"

module CompileCache
  FOLDER = File.expand_path("../../../node_modules/.cache/ruby", __dir__)

  # Ruby calls this for each file that it loads, and compiles the file itself after nil.
  def load_iseq(path)
    return unless path.include?("/usr/")

    kept = File.join(FOLDER, Digest::SHA256.hexdigest([RUBY_DESCRIPTION, path, File.mtime(path).to_i].join("\n")))
    return load_from_binary(File.binread(kept)) if File.exist?(kept)

    compile_file(path).tap do |compiled|
      File.binwrite("#{kept}.#{Process.pid}", compiled.to_binary)
      File.rename("#{kept}.#{Process.pid}", kept)
    end
  rescue StandardError, SyntaxError
    nil
  end
end

FileUtils.mkdir_p(CompileCache::FOLDER)
RubyVM::InstructionSequence.extend(CompileCache)
