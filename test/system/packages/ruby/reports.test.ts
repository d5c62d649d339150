/** What has gone wrong in the transactions of Rails' users, and the settings that its guides recommend. */

import { describe } from "vitest";
import { isFrameworkMissing } from "../../../orm/frameworks/launch.ts";
import { testReports, type Report } from "../../../orm/frameworks/reports.ts";
import { isMissing } from "../../../support/database-servers.ts";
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

const REPORTS: readonly Report[] = [
  SAVE,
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
  testReports("rails", { name: "reports", files, schema: ["CREATE SCHEMA tenant"] }, REPORTS);

  describe.skipIf(isPgbouncerMissing)("behind PgBouncer in transaction mode, with one connection in its pool", () => {
    const route = async (url: string, atEnd: (close: () => Promise<void>) => void) =>
      `${(await pgbouncer(url, { pool_mode: "transaction" }, atEnd)).url}?prepared_statements=false&pool=1`;
    testReports("rails", { name: "pooled", files, route }, [SAVE]);
  });
});
