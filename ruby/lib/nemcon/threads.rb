# frozen_string_literal: true

module Nemcon
  # A thread that a request starts belongs to that request.
  module Threads
    def initialize(*arguments, &block) = super(*arguments, &Request.bind(block))
    ruby2_keywords :initialize
  end

  # So does a thread from `Thread.start`, which skips `initialize`.
  module ThreadStarts
    %i[start fork].each do |name|
      define_method(name) { |*arguments, &block| super(*arguments, &Request.bind(block)) }
      ruby2_keywords name
    end
  end

  # So does a task of concurrent-ruby, whichever request has started the pool's thread.
  module Tasks
    def post(*arguments, &task) = super(*arguments, &Request.bind(task))
  end
  private_constant :Threads, :ThreadStarts, :Tasks
end
