/** What has gone wrong in the transactions of Rails' users, and the settings that its guides recommend. */

import { describe } from "vitest";
import { sampled } from "../../../support/counts.ts";
import { isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { testReports, type Report } from "../../../support/frameworks/reports.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { isNewestMissing, NEWEST } from "../../../support/newest.ts";
import { isPgbouncerMissing, pgbouncer } from "../../../support/pgbouncer.ts";

const MODELS = `
def note(text) = Rails.logger.error(text).then { nil }

Rails.application.config.after_initialize do
  Object.const_set(:ApplicationRecord, Class.new(ActiveRecord::Base))
  ApplicationRecord.respond_to?(:primary_abstract_class) ? ApplicationRecord.primary_abstract_class : ApplicationRecord.abstract_class = true
  shards = { default: { writing: :primary, reading: :replica }, far: { writing: :other } }
  ApplicationRecord.connects_to(shards: shards)
end

ActiveSupport.on_load(:active_record) do
  class Item < ActiveRecord::Base
    self.table_name = "stock"
    after_commit { note("effect saved#{id}") }
    after_rollback { note("undone saved#{id}") }
  end
end

ActiveSupport.on_load(:active_job) do
  class BasketJob < ActiveJob::Base
    self.queue_adapter = :inline
    def perform(items, names:) = note("effect #{items.join}#{names[:first]}")
  end
end

module Tenant
  thread_mattr_accessor :title

  def self.within(path)
    ActiveRecord::Base.connection.schema_search_path = path
    yield
  ensure
    ActiveRecord::Base.connection.schema_search_path = "public"
  end

  def self.schema = ActiveRecord::Base.connection.query_value("SELECT current_schema()")
end

ActiveSupport.on_load(:active_record) do
  class Seen < ActiveRecord::Base
    self.table_name = "seen"
  end

  # It runs a block after its commit.
  class Sale < ActiveRecord::Base
    self.table_name = "stock"
    attr_accessor :later
    after_create_commit { later.call }

    def self.make(&later) = create!(id: 3, later: later).then { nil }
  end
end

# Writes each broadcast to another database, as Solid Cable does.
class DatabaseCable
  def broadcast(_channel, payload)
    Other.connection.execute("CREATE TABLE IF NOT EXISTS broadcasts (n)")
    note("effect #{JSON.parse(payload).join}")
  end
end

# What gems such as after_commit_everywhere add to a transaction in place of a record.
class Hook
  def before_committed!(*) = nil
  def trigger_transactional_callbacks? = true
  def committed!(*) = note("effect hook")
  def rolledback!(*) = note("undone hook")
end
`;
const saved = (id: number) => ({ effects: [`effect saved${id}`], undone: [`undone saved${id}`] });
const READING = "ActiveRecord::Base.connected_to(role: :reading)";

const SAVE: Report = {
  name: "a record that is locked and saved",
  code: "item = Item.find(1); item.with_lock { item.update!(free: item.free - 1) }; Item.find(1).free",
  value: 9,
  ...saved(1),
};

const IS_PUBLIC = `Item.connection_pool.connections.all? { _1.raw_connection.exec("SELECT current_schema()").getvalue(0, 0) == "public" }`;
const HAS_LEVEL_BLOCKS = "ActiveRecord.respond_to?(:with_transaction_isolation_level)";

/** Work after the decision runs with the tenant and the state that it has without a ticket. */
const LATER_WORK: readonly Report[] = [
  {
    name: "callbacks and jobs before, within and after a tenant's search path",
    code: `tell = -> { note("effect #{Tenant.schema}") }; Nemcon.after_commit(&tell)
      Tenant.within("tenant, public") { Sale.make(&tell); Nemcon.on_abort { note("undone #{Tenant.schema}") } }
      Nemcon.after_commit(&tell); nil`,
    holds: IS_PUBLIC,
    effects: ["effect public", "effect tenant", "effect public"],
    undone: ["undone tenant"],
  },
  {
    name: "a callback with a tenant in a custom setting",
    code: `db.execute("SET app.tenant = 'north'"); Sale.make { note("effect #{db.select_value("SHOW app.tenant")}") }
      db.execute("RESET app.tenant"); nil`,
    effects: ["effect north"],
  },
  {
    name: "a callback after a search path that a local rollback has undone",
    code: `Item.transaction { db.execute("SET search_path TO tenant"); Nemcon.on_abort {}; raise ActiveRecord::Rollback }
      Sale.make { note("effect #{Tenant.schema}") }`,
    effects: ["effect public"],
  },
  {
    name: "a callback within `suppress`, `no_touching` and `scoping`",
    code: `Seen.suppress { Item.no_touching { Item.where(id: 1).scoping {
      Sale.make { Seen.create!(n: 1); note("effect #{Seen.count}_#{Item.new.no_touching?}_#{Item.count}") } } } }
      Nemcon.after_commit { note("effect #{Item.new.no_touching?}_#{Item.count}") }; nil`,
    effects: ["effect 0_true_1", "effect false_3"],
  },
  {
    name: "a callback with a tenant in variables of the thread",
    code: `Tenant.title, Thread.current[:shop] = "north", Item.find(2)
      Sale.make { note("effect #{Tenant.title}#{Thread.current[:shop].id}") }
      Tenant.title = Thread.current[:shop] = nil`,
    effects: ["effect north2"],
  },
  {
    name: "a broadcast whose adapter writes to another database",
    code: `require "action_cable"; server = ActionCable::Server::Base.new; server.config.logger = Rails.logger
      def server.pubsub = DatabaseCable.new
      items = [1, 2]; server.broadcast("sales", items); items.clear; nil`,
    effects: ["effect 12"],
  },
  {
    name: "a block that sets the connection's own level",
    needs: HAS_LEVEL_BLOCKS,
    code: "ActiveRecord.with_transaction_isolation_level(:read_committed) { Item.transaction { Item.create!(id: 3) } }.id",
    value: 3,
    ...saved(3),
  },
  {
    name: "a block that sets a stricter level",
    needs: HAS_LEVEL_BLOCKS,
    code: "ActiveRecord.with_transaction_isolation_level(:serializable) { Seen.create!(n: 1) }; nil",
    refusal: /level serializable has to be the connection's default/,
  },
];

const REPORTS: readonly Report[] = [
  SAVE,
  ...LATER_WORK,
  {
    name: "a job whose arguments change after it is enqueued",
    code: 'ActiveJob::Base; items, name = [1, 2], +"ann"; BasketJob.perform_later(items, names: { first: name }); items.clear; name.clear; nil',
    effects: ["effect 12ann"],
  },
  {
    name: "a job whose argument can't be serialized",
    code: "begin; StepJob.perform_later(Object.new); rescue ActiveJob::SerializationError; 1; end",
    value: 1,
  },
  {
    name: "a mail that is changed and delivered again",
    code: 'mail = Notices.notice("effect one").message; mail.deliver; mail.subject = "effect two"; mail.deliver; nil',
    effects: ["effect one", "effect two"],
  },
  {
    name: "the callbacks of a row that is saved within Nemcon.outside",
    code: "Nemcon.outside { Item.create!(id: 3) }.id",
    value: 3,
    ...saved(3),
  },
  {
    name: "callbacks within a transaction that is not joinable",
    code: "Item.transaction(joinable: false) { Item.transaction { Item.create!(id: 3) } }.id",
    value: 3,
    ...saved(3),
  },
  {
    name: "callbacks of a savepoint within a transaction that rolls back",
    code: "Item.transaction { Item.transaction(requires_new: true) { Item.create!(id: 3) }; raise ActiveRecord::Rollback }",
    effects: ["undone saved3"],
  },
  {
    name: "a rollback in a nested block, which Rails ignores",
    code: "Item.transaction { Item.transaction { Item.create!(id: 3); raise ActiveRecord::Rollback } }; Item.count",
    value: 3,
    ...saved(3),
  },
  {
    name: "two instances of one row in a transaction",
    code: "Item.transaction { [Item.find(1), Item.find(1)].each_with_index { |item, n| item.update!(free: n) } }; Item.find(1).free",
    value: 1,
    ...saved(1),
  },
  {
    name: "a gem's own object among a transaction's records",
    code: "Item.transaction { Item.update_all(free: 1); db.add_transaction_record(Hook.new) }; nil",
    effects: ["effect hook"],
    undone: ["undone hook"],
  },
  {
    name: "a gem's own object that is added only if a transaction is open",
    code: "db.transaction_open? ? db.add_transaction_record(Hook.new) : Hook.new.committed!; nil",
    effects: ["effect hook"],
    undone: ["undone hook"],
  },
  {
    name: "the callbacks of a transaction object",
    needs: "ActiveRecord.respond_to?(:after_all_transactions_commit)",
    code: 'Item.transaction { |it| it.after_commit { note("effect hook") }; it.after_rollback { note("undone hook") } }; nil',
    effects: ["effect hook"],
    undone: ["undone hook"],
  },
  {
    name: "the callback of a transaction object that rolls back",
    needs: "ActiveRecord.respond_to?(:after_all_transactions_commit)",
    code: 'Item.transaction { |it| it.after_rollback { note("undone hook") }; raise ActiveRecord::Rollback }',
    effects: ["undone hook"],
  },
  {
    name: "a return from a transaction's block",
    code: "-> { Item.transaction { Item.update_all(free: 1); return 7 } }.call",
    value: 7,
  },
  {
    name: "the query cache after a rollback",
    code: "Item.cache { Item.transaction { Item.update_all(free: 1); Item.sum(:free); raise ActiveRecord::Rollback }; Item.sum(:free) }",
    value: 30,
  },
  {
    name: "a timeout of Ruby's during a statement",
    code: `begin; Timeout.timeout(0.5) { db.execute("SELECT pg_sleep(1.5)") }; rescue Timeout::Error; end; Item.update_all(free: 1)`,
    value: 2,
    refusal: /interrupted, as by Timeout.timeout/,
  },
  {
    name: "a timeout of the server's that the handler rescues",
    code: `db.execute("SET statement_timeout = 200")
      begin; db.execute("SELECT pg_sleep(60)"); rescue ActiveRecord::QueryCanceled; end
      db.execute("RESET statement_timeout"); Item.update_all(free: 1)`,
    value: 2,
  },
  {
    name: "create_or_find_by on a row that exists",
    code: "Item.update_all(version: 1); Class.new(ActiveRecord::Base) { self.table_name = :stock }.create_or_find_by!(id: 1).free",
    value: 10,
  },
  {
    name: "a tenant's search path, which Rails remembers",
    code: `Item.update_all(free: 1); db.schema_search_path = "tenant, public"; nil`,
    holds: `Item.connection_pool.connections.all? { _1.schema_search_path == _1.raw_connection.exec("SHOW search_path").getvalue(0, 0) }
      .tap { Item.connection_pool.connections.each { _1.schema_search_path = "public" } }`,
  },
  {
    name: "a read in the role of a replica, after a write",
    code: `Item.update_all(free: 1); ${READING} { Item.sum(:free) }`,
    value: 2,
  },
  {
    name: "a read in the role of a replica, outside the transaction",
    code: `Nemcon.outside { ${READING} { db.pool.db_config.name } }`,
    value: "replica",
  },
  {
    name: "a write in the role of a replica",
    code: `begin; ${READING} { Item.update_all(free: 1) }; rescue ActiveRecord::ReadOnlyError; "refused"; end`,
    value: "refused",
  },
  {
    name: "a write to another shard",
    code: `ActiveRecord::Base.connected_to(role: :writing, shard: :far) { db.execute("CREATE TABLE IF NOT EXISTS t (n)") }; nil`,
    refusal: /database other would commit alone/,
  },
  {
    name: "a lock of the session, as gems for advisory locks take it",
    code: `db.select_value("SELECT pg_try_advisory_lock(7) /* a */"); db.select_value("SELECT pg_advisory_unlock(7)")`,
    value: true,
    refusal: /pg_try_advisory_lock can't be sent/,
  },
];

describe.skipIf(isFrameworkMissing("rails") || isMissing("postgres"))("Rails", () => {
  const files = { "config/initializers/models.rb": MODELS };
  const site = { files, schema: ["CREATE SCHEMA tenant"] };
  const ofAllVersions = REPORTS.filter(({ needs }) => needs === undefined);
  testReports("rails", { ...site, name: "reports" }, isNewestMissing ? ofAllVersions : sampled(ofAllVersions, 4));

  describe.skipIf(isNewestMissing)("of the newest version", () => {
    testReports("rails", { ...site, name: "newest", env: NEWEST }, REPORTS);
  });

  describe.skipIf(isPgbouncerMissing)("behind PgBouncer in transaction mode, with one connection in its pool", () => {
    const route = async (url: string, atEnd: (close: () => Promise<void>) => void) =>
      `${(await pgbouncer(url, { pool_mode: "transaction" }, atEnd)).url}?prepared_statements=false&pool=1`;
    testReports("rails", { name: "pooled", files, route }, [SAVE]);
  });
});
