/** What has gone wrong in the transactions of Laravel's users, and the settings that its guides recommend. */

import { describe } from "vitest";
import { isFrameworkMissing } from "../../../orm/frameworks/launch.ts";
import { testReports, type Report } from "../../../orm/frameworks/reports.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { isPgbouncerMissing, pgbouncer } from "../../../support/pgbouncer.ts";

const HELPERS = String.raw`<?php
foreach (['Bus', 'Cache', 'DB', 'Mail', 'Queue'] as $name) {
    class_alias("Illuminate\\Support\\Facades\\$name", $name);
}

function note(string $text): Closure
{
    return fn () => logger($text);
}

function stock()
{
    return DB::table('stock');
}

class Observer
{
    public $afterCommit = true;

    public function saved($item)
    {
        DB::transaction(fn () => DB::table('seen')->insert(['n' => $item->free]));
        logger('effect observed');
    }
}

class BasketJob extends Shop\StepJob
{
    public function __construct(public $items)
    {
    }

    public function handle(): void
    {
        logger('effect items' . $this->items->implode(''));
    }
}

class FileLockedJob extends Shop\StepJob implements Illuminate\Contracts\Queue\ShouldBeUnique
{
    public function uniqueVia()
    {
        return Cache::store('file');
    }
}
`;
const FILES = {
  "routes/helpers.php": HELPERS,
  "config/cache.php": "<?php return ['default' => 'database'];",
  "config/queue.php":
    "<?php return ['connections' => ['database' => ['driver' => 'database', 'table' => 'jobs', 'queue' => 'q']]];",
  // The replica is the same server, so that a plain request has its own writes there.
  "config/database.php": `<?php return ['connections' => ['own' => ['read' => ['sticky' => false], 'write' => ['sticky' => false],
    'options' => [PDO::ATTR_EMULATE_PREPARES => (bool) getenv('POOLED')]]]];`,
};
const SCHEMA = [
  "CREATE TABLE cache (key text PRIMARY KEY, value text, expiration integer)",
  "CREATE TABLE cache_locks (key text PRIMARY KEY, owner text, expiration integer)",
  "CREATE TABLE jobs (id serial, queue text, payload text, attempts int, reserved_at int, available_at int, created_at int)",
  "CREATE TABLE late (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)",
  "CREATE SCHEMA tenant",
];
const FREE = "return (int) stock()->sum('free');";
/** A unique job's lock is taken exactly if the job is in the queue. Both are then cleared. */
const lockFollowsJob = (job: string, store: string) => `$jobs = DB::table('jobs')->delete();
  $isFree = (new Illuminate\\Bus\\UniqueLock(Cache::store('${store}')))->acquire(new ${job}('LOG ran'));
  Cache::store('file')->flush(); DB::table('cache_locks')->delete();
  return $jobs === ($isFree ? 0 : 1);`;

const SAVE: Report = {
  name: "a row that is locked and saved",
  code: `DB::transaction(function () { Shop\\Stock::lockForUpdate()->find(1)->update(['free' => 1]); DB::afterCommit(note('effect a')); }); ${FREE}`,
  value: 21,
  effects: ["effect a"],
};

const REPORTS: readonly Report[] = [
  SAVE,
  {
    name: "a job whose collection changes after it is dispatched",
    code: "$items = collect([1, 2]); dispatch(new BasketJob($items)); $items->pop();",
    effects: ["effect items12"],
  },
  {
    name: "a job that can't be serialized",
    code: "try { dispatch(new BasketJob(fn () => 1)); } catch (Exception) { return 1; }",
    value: 1,
  },
  {
    name: "a mail whose attachment is deleted after it is sent",
    code: `file_put_contents($file = tempnam('.', 'mail'), 'a');
      Mail::raw('.', fn ($mail) => $mail->from('a@example.com')->to('b@example.com')->subject('effect mail')->attach($file));
      unlink($file);`,
    effects: ["effect mail"],
  },
  {
    name: "the callback of a transaction within Nemcon::outside",
    code: "Nemcon\\Laravel\\Nemcon::outside(fn () => DB::transaction(fn () => stock()->update(['free' => 1]) && DB::afterCommit(note('effect a'))));",
    effects: ["effect a"],
  },
  {
    name: "callbacks of nested transactions, of which the last rolls back",
    code: `DB::transaction(function () {
      DB::afterCommit(note('effect a'));
      rescue(fn () => DB::transaction(function () { DB::afterCommit(note('effect b')); throw new Exception(); }), report: false);
    });`,
    effects: ["effect a"],
  },
  {
    name: "an observer after the commit that has a transaction of its own",
    code: `Shop\\Stock::setEventDispatcher(app('events')); Shop\\Stock::observe(Observer::class);
      DB::transaction(fn () => Shop\\Stock::find(1)->update(['free' => 1]));`,
    effects: ["effect observed"],
  },
  {
    name: "a callback after the commit that throws",
    code: `rescue(fn () => DB::transaction(function () { stock()->update(['free' => 1]); DB::afterCommit(fn () => throw new Exception()); }), report: false);
      DB::transaction(fn () => stock()->increment('free')); ${FREE}`,
    value: 4,
  },
  {
    name: "a callback for a rollback",
    needs: "return method_exists(DB::connection(), 'afterRollBack');",
    code: "DB::transaction(fn () => DB::afterRollBack(note('undone a'))); DB::afterRollBack(note('undone never'));",
    undone: ["undone a"],
  },
  {
    name: "a callback for a rollback that happens in the request",
    needs: "return method_exists(DB::connection(), 'afterRollBack');",
    code: "DB::beginTransaction(); DB::afterRollBack(note('undone a')); DB::rollBack();",
    effects: ["undone a"],
  },
  {
    name: "a rollback to the savepoint of a nested transaction that has committed",
    code: `DB::transaction(function () {
      stock()->increment('free'); DB::transaction(fn () => stock()->update(['free' => 1])); DB::getPdo()->exec('rollback to savepoint trans2');
    }); ${FREE}`,
    value: 32,
  },
  {
    name: "a duplicate key that is caught, as createOrFirst does",
    code: `stock()->increment('free'); rescue(fn () => stock()->insert(['id' => 1]), report: false); ${FREE}`,
    value: 32,
  },
  {
    name: "the database cache, whose add and put rely on a failing insert",
    code: "$added = [Cache::add('a', 1, 60), Cache::add('a', 2, 60), Cache::put('a', 3, 60), Cache::get('a')]; Cache::forget('a'); return $added;",
    value: [true, false, true, 3],
  },
  {
    name: "a lock in the database that is taken already",
    code: "$lock = Cache::lock('a', 60); return [$lock->get(), Cache::lock('a', 60)->get(), $lock->release()];",
    value: [true, false, true],
  },
  {
    name: "a unique job whose queue and lock are in the database",
    code: "foreach ([1, 2] as $_) { dispatch(new Shop\\UniqueJob('LOG ran'))->onConnection('database'); }",
    holds: lockFollowsJob("Shop\\UniqueJob", "database"),
  },
  {
    name: "a unique job whose queue is in the database, and whose lock is not",
    code: "foreach ([1, 2] as $_) { dispatch(new FileLockedJob('LOG ran'))->onConnection('database'); }",
    holds: lockFollowsJob("FileLockedJob", "file"),
  },
  {
    name: "such a job with a delay",
    code: "dispatch(new FileLockedJob('LOG ran'))->onConnection('database')->delay(5);",
    holds: lockFollowsJob("FileLockedJob", "file"),
  },
  {
    name: "an ordinary job in the database's queue, which is part of the transaction",
    code: "dispatch(new Shop\\StepJob('LOG ran'))->onConnection('database'); return DB::table('jobs')->delete();",
    value: 1,
  },
  {
    name: "a transaction that is begun on the PDO",
    code: `DB::getPdo()->beginTransaction(); stock()->update(['free' => 1]); DB::getPdo()->rollBack(); stock()->increment('free'); ${FREE}`,
    value: 32,
  },
  {
    name: "the PDO's own methods",
    code: "DB::getPdo()->pgsqlCopyFromArray('seen', ['5']); return [DB::getPdo()->errorCode(), DB::getPdo()->errorInfo()[0], DB::table('seen')->count()];",
    value: ["00000", "00000", 1],
  },
  {
    name: "a read on the replica's connection, after a write",
    code: "stock()->update(['free' => 1]); return stock()->cursor()->sum('free');",
    value: 2,
  },
  {
    name: "a tenant's search path",
    code: `DB::statement('SET search_path TO tenant, public'); stock()->update(['free' => 1]); DB::statement('SET search_path TO public'); ${FREE}`,
    value: 2,
  },
  {
    name: "a tenant's own connection",
    code: "DB::setDefaultConnection('second'); return stock()->update(['free' => 1]);",
    value: 2,
    refusal: /A second connection/,
  },
  {
    name: "a deadlock in a nested transaction, which the outer one retries",
    code: `$runs = 0; DB::transaction(function () use (&$runs) {
      DB::transaction(function () use (&$runs) { $runs++ || DB::statement("DO 'BEGIN RAISE deadlock_detected USING MESSAGE = ''deadlock detected''; END'"); });
    }, 2); return $runs;`,
    value: 2,
    refusal: /^CONFLICT /,
  },
  {
    name: "an error at the commit, which the handler catches",
    code: "return rescue(fn () => DB::transaction(fn () => DB::table('late')->insert([['n' => 1], ['n' => 1]])), 'caught', false);",
    value: "caught",
    refusal: /failed with 23505/,
  },
];

describe.skipIf(isFrameworkMissing("laravel") || isMissing("postgres"))("Laravel", () => {
  testReports("laravel", { name: "reports", files: FILES, schema: SCHEMA, env: { PERSISTENT: "1" } }, REPORTS);

  describe.skipIf(isPgbouncerMissing)("behind PgBouncer in transaction mode, with emulated prepares", () => {
    const route = async (url: string, atEnd: (close: () => Promise<void>) => void) =>
      (await pgbouncer(url, { pool_mode: "transaction" }, atEnd)).url;
    testReports("laravel", { name: "pooled", files: FILES, route, env: { POOLED: "1" } }, [SAVE]);
  });
});
