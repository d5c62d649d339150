# frozen_string_literal: true

require "socket"
require_relative "test_helper"

# The settings for nemcon's addresses, and the failover between those.
class ServerTest < NemconTest
  NEVER_S = 600
  # What an address may answer.
  ANSWERS = {
    active: [200, '{"next":"work"}'],
    busy: [503, '{"reason":"OVERLOADED","detail":"Why.","retryable":true}'],
    refusing: [400, '{"reason":"UNKNOWN_PARTICIPANT","detail":"Why.","retryable":false}'],
    empty: [502, "No server is up."],
    foreign: [404, "No such page."],
    dying: nil
  }.freeze

  def setup
    @threads = []
    @asked = []
    @repeats = []
  end

  def teardown = @threads.each { _1.kill.join }

  def test_a_wrong_setting_is_refused_with_its_remedy
    {
      "Set NEMCON_URL" => { url: " " },
      "has 127.0.0.1:7410." => { url: "http://127.0.0.1:7411,127.0.0.1:7410" },
      "lost.pem" => { url: "https://127.0.0.1", tls_authority: "lost.pem" },
      "alone.key" => { url: "https://127.0.0.1", tls_key: "alone.key" },
      "NEMCON_PLAINTEXT=allowed" => { url: "http://nemcon.invalid", caller_token: "secret" }
    }.each { |words, settings| assert_fails("CONFIG_INVALID", words) { server_with(**settings) } }
  end

  def test_only_a_single_address_without_tls_may_be_a_sidecar
    urls = ["http://127.0.0.1:1", "https://127.0.0.1:1", "http://127.0.0.1:1,http://127.0.0.1:2"]
    assert_equal([1, nil, nil], urls.map { server_with(url: _1).sidecar&.port })
  end

  def test_a_request_has_the_token_and_no_empty_field
    server = server_with(url: listen(:active), caller_token: "secret")
    server.ask("/v1/runs", { key: nil, leftMs: 0 }, Server.now + NEVER_S)
    assert_equal [[:active, '{"leftMs":0}', "Bearer secret"]], @asked
  end

  def test_a_request_is_repeated_at_the_next_address_and_later_ones_go_to_the_one_that_has_answered
    server = server_at(:closed, :dying, :empty, :busy, :active)
    2.times { assert_equal({ "next" => "work" }, server.ask("/", { run: "a" }, Server.now + NEVER_S)) }
    assert_equal(%i[dying empty busy active active].map { [_1, '{"run":"a"}', nil] }, @asked)
  end

  def test_a_refused_request_is_not_repeated
    { refusing: "UNKNOWN_PARTICIPANT", foreign: "COORDINATOR_UNREACHABLE" }.each do |kind, reason|
      failure = assert_fails(reason, "") { server_at(kind, :active).ask("/", {}, Server.now + NEVER_S) }
      refute_predicate failure, :retryable?
    end
    assert_equal %i[refusing foreign], @asked.map(&:first)
  end

  def test_a_copy_counts_the_earlier_ones_that_nemcon_has_not_answered
    server = server_at(:dying, :busy, :empty, :active)
    2.times { server.ask("/", {}, Server.now + NEVER_S) }
    ids, counts = @repeats.map { _1.match(/\A([\w-]{1,64}) (\d+) \d+\z/).captures }.transpose
    assert_equal [[4, 1], %w[0 1 1 2 0]], [ids.tally.values, counts]
  end

  def test_it_gives_up_at_its_deadline_with_the_remedy
    server = server_at(:closed, :closed)
    assert_fails("COORDINATOR_UNREACHABLE", "nemcon serve runs") { server.ask("/", {}, Server.now + 0.15) }
  end

  private

  def server_with(**settings) = Server.new(caller_token: nil, plaintext: nil, **settings)

  # The closed port is chosen last, so that no listener gets it.
  def server_at(*kinds)
    urls = kinds.map { listen(_1) unless _1 == :closed }
    server_with(url: urls.map { _1 || TCPServer.open("127.0.0.1", 0) { |closed| url_of(closed) } })
  end

  def url_of(listener) = "http://127.0.0.1:#{listener.addr[1]}"

  def listen(kind)
    listener = TCPServer.new("127.0.0.1", 0)
    @threads << Thread.new do
      loop { answer(listener.accept, kind) }
    ensure
      listener.close
    end
    url_of(listener)
  end

  def answer(socket, kind)
    head = socket.gets("\r\n\r\n")
    @asked << [kind, socket.read(head[/^Content-Length: (\d+)/i, 1].to_i), head[/^Authorization: (.*)\r/i, 1]]
    @repeats << head[/^Nemcon-Repeat: (.*)\r/i, 1]
    status, body = ANSWERS.fetch(kind)
    socket.write("HTTP/1.1 #{status} -\r\nConnection: close\r\nContent-Length: #{body.size}\r\n\r\n#{body}") if status
  ensure
    socket.close
  end
end
