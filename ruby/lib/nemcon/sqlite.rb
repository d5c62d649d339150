# frozen_string_literal: true

module Nemcon
  # The request reads its changed rows out and rolls back, and the sidecar commits them with the decision.
  class Sqlite < Part
    ADAPTERS = %w[SQLite].freeze
    FOREIGN_KEYS_SPELLINGS = { 0 => %w[off false no 0], 1 => %w[on true yes 1] }.freeze
    WRITE_TURN_TIMEOUT_S = 5

    # SQLite's only level is serializable.
    def check_isolation(_level) = nil

    # Repeats writes that the abort has undone, as soon as no prepared transaction's guards would refuse them.
    def write_again(&writes)
      deadline = Time.now + WRITE_TURN_TIMEOUT_S
      until ActiveRecord::Base.connection_pool.with_connection { write_unless_held(_1, &writes) }
        raise "A transaction in doubt has kept out a session." if Time.now > deadline

        sleep 0.005
      end
    end

    private

    def write_unless_held(db)
      db.transaction do
        # This write changes nothing, and takes the file's lock.
        db.execute("DELETE FROM nemcon_meta WHERE 0")
        is_free = db.uncached { db.select_value("SELECT 1 FROM nemcon_held LIMIT 1") }.nil?
        yield if is_free
        is_free
      end
    end

    def take_turn = @script = Sidecar.ask("/v1/parts", @ticket, "{}")
    def join = query(@script["first"])
    def open? = @driver && !@driver.closed? && @driver.transaction_active?
    def query(statements) = statements.map { |sql| @driver.prepare(sql) { _1.step&.first } }.last

    # A second connection to the request's file would wait for the request's own lock.
    def independent?(config) = super && config.database != @db.pool.db_config.database

    def execute(sql, _binds)
      values = sql.foreign_keys_values
      if values.any? && (values - FOREIGN_KEYS_SPELLINGS[query(["PRAGMA foreign_keys"])]).any?
        refuse("SQLite ignores PRAGMA foreign_keys within a ticket's transaction.")
      end
      check_search_indexes(sql)
      yield
    end

    def check_search_indexes(sql)
      indexes = @script.fetch("searchIndexes")
      index = indexes.any? && (sql.tables.writes.map { _1.dup.force_encoding("UTF-8").scrub.downcase } & indexes).first
      refuse("A part would lose a direct write to the search index #{index}. Let triggers keep the index.") if index
    end

    def prepare
      rows = query([query(@script["last"])])
      roll_back
      hand_in(rows)
    end

    # A call may have aborted the transaction already. A response that refuses the request is then still true.
    def hand_in(rows)
      Sidecar.ask(@script["close"], @ticket, rows)
    rescue Failure
      raise if !@is_refusal || @calls.empty?

      @is_rollback_only = true
    end

    # Frees the file at once.
    def abandon(why)
      Sidecar.ask("/v1/transactions/leave", @ticket, JSON.generate(failed: why)) if @script
    rescue StandardError => e
      Log.error("The file stays locked until the caller aborts: #{e.message}", transaction_id)
    end
  end
  private_constant :Sqlite
end
