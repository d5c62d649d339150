/** What has gone wrong in the transactions of Laravel's users, and the settings that its guides recommend. */

import { describe } from "vitest";
import { sampled } from "../../../support/counts.ts";
import { isFrameworkMissing } from "../../../support/frameworks/launch.ts";
import { testReports, type Report } from "../../../support/frameworks/reports.ts";
import { isMissing } from "../../../support/database-servers.ts";
import { isNewestMissing, NEWEST } from "../../../support/newest.ts";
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

/** The tenant travels in each job's payload, as with the packages for tenants. */
class Tenant extends Illuminate\Database\Eloquent\Model
{
    public static $name = 'nobody';
    public static $greetings = 0;
    public static $tasks = [];

    public static function within(string $name, Closure $work): void
    {
        [$outer, self::$name] = [self::$name, $name];
        $work();
        self::$name = $outer;
    }

    public function makeCurrent(): void
    {
        self::$tasks = [app()->instance('currentTenant', $this)->title];
    }

    public function forget(): void
    {
        app()->forgetInstance('currentTenant');
        self::$tasks = [];
    }
}
Illuminate\Queue\Queue::createPayloadUsing(fn () => ['tenant' => Tenant::$name]);

class CodeJob implements Illuminate\Contracts\Queue\ShouldQueue
{
    use Illuminate\Bus\Batchable, Illuminate\Bus\Queueable, Illuminate\Queue\InteractsWithQueue;

    public function __construct(public string $code)
    {
    }

    public function handle(): void
    {
        logger('effect ' . eval("return $this->code;"));
    }
}

#[Illuminate\Queue\Attributes\DebounceFor(600)]
class DebouncedJob extends CodeJob
{
    public function debounceVia()
    {
        return Cache::store('file');
    }
}

class UniqueListener implements Illuminate\Contracts\Queue\ShouldQueue, Illuminate\Contracts\Queue\ShouldBeUnique
{
    public $connection = 'apart';

    public function uniqueVia()
    {
        return Cache::store('file');
    }

    public function handle(): void
    {
        logger('effect heard');
    }
}

/** Runs the queue that is outside the joined connection, and tells which jobs have a delay. */
function work(bool $tellsDelays = true): void
{
    $tellsDelays && DB::table('apart')->where('available_at', '>', time() + 60)->exists() && logger('effect delayed');
    DB::table('apart')->update(['available_at' => 0]);
    while ($job = Queue::connection('apart')->pop()) {
        event(new Illuminate\Queue\Events\JobProcessing('apart', $job));
        Tenant::within($job->payload()['tenant'], $job->fire(...));
    }
}

Queue::addConnector('hasty', fn () => new class implements Illuminate\Queue\Connectors\ConnectorInterface {
    public function connect(array $config)
    {
        return new Shop\Worker(DB::connection('other'), 'jobs');
    }
});
if (function_exists('Illuminate\Support\defer')) {
    app()->register(Illuminate\Log\Context\ContextServiceProvider::class);
    app()->scoped(Illuminate\Support\Defer\DeferredCallbackCollection::class);
    app(Illuminate\Contracts\Http\Kernel::class)->pushMiddleware(Illuminate\Foundation\Http\Middleware\InvokeDeferredCallbacks::class);
}
`;
const FILES = {
  "routes/helpers.php": HELPERS,
  "config/cache.php": "<?php return ['default' => 'database'];",
  "config/queue.php": `<?php return ['batching' => ['database' => 'own', 'table' => 'batches'], 'connections' => [
    'database' => ['driver' => 'database', 'table' => 'jobs', 'queue' => 'q'],
    'apart' => ['driver' => 'database', 'connection' => 'second', 'table' => 'apart', 'queue' => 'q'],
    'broken' => ['driver' => 'database', 'connection' => 'second', 'table' => 'missing', 'queue' => 'q'],
    'failover' => ['driver' => 'failover', 'connections' => ['broken', 'apart']],
    'sync' => ['driver' => 'sync'], 'deferred' => ['driver' => 'deferred'], 'hasty' => ['driver' => 'hasty'],
  ]];`,
  // The replica is the same server, so that a plain request has its own writes there.
  "config/database.php": `<?php return ['connections' => ['own' => ['read' => ['sticky' => false], 'write' => ['sticky' => false],
    'options' => [PDO::ATTR_EMULATE_PREPARES => (bool) getenv('POOLED'), PDO::ATTR_STRINGIFY_FETCHES => (bool) getenv('POOLED')]],
    'second' => ['options' => [PDO::ATTR_PERSISTENT => false]]]];`,
};
const SCHEMA = [
  "CREATE TABLE cache (key text PRIMARY KEY, value text, expiration integer)",
  "CREATE TABLE cache_locks (key text PRIMARY KEY, owner text, expiration integer)",
  "CREATE TABLE jobs (id serial, queue text, payload text, attempts int, reserved_at int, available_at int, created_at int)",
  "CREATE TABLE apart (LIKE jobs INCLUDING ALL)",
  `CREATE TABLE batches (id text, name text, total_jobs int, pending_jobs int, failed_jobs int, failed_job_ids text, options text,
    cancelled_at int, created_at int, finished_at int)`,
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

const hasClass = (name: string) => `return class_exists('Illuminate\\${name}');`;
const HAS_DEFER = hasClass(String.raw`Queue\DeferredQueue`);
const IS_UNLOCKED = String.raw`return tap((new Illuminate\Bus\UniqueLock(Cache::store('file')))->acquire(new FileLockedJob('')),
  fn () => Cache::store('file')->flush());`;
const forBuyer = (dispatch: string) =>
  `Tenant::within('buyer', function () { $job = new CodeJob('Tenant::$name'); ${dispatch}; });`;

const TENANT_JOB: Report = {
  name: "a job that is dispatched within another tenant's block",
  code: forBuyer("dispatch($job)->onConnection('apart')"),
  afterwards: "work();",
  effects: ["effect buyer"],
};
const DEFER: Report = {
  name: "callbacks of `defer`, of which the last runs always",
  needs: HAS_DEFER,
  code: String.raw`Illuminate\Support\defer(note('effect a')); Illuminate\Support\defer(note('effect last'))->always();`,
  effects: ["effect a", "effect last"],
  undone: ["effect last"],
};

/** Work after the decision runs with the tenant, the context, the delay and the lock that it has without a ticket. */
const LATER_WORK: readonly Report[] = [
  TENANT_JOB,
  {
    ...TENANT_JOB,
    name: "such a job that does not wait for commits",
    code: forBuyer("dispatch($job)->onConnection('apart')->beforeCommit()"),
  },
  {
    ...TENANT_JOB,
    name: "such a job whose first queue fails",
    needs: hasClass(String.raw`Queue\FailoverQueue`),
    code: forBuyer("dispatch($job)->onConnection('failover')"),
  },
  {
    ...TENANT_JOB,
    name: "such a job in a batch",
    code: forBuyer("Bus::batch([$job])->onConnection('apart')->dispatch()"),
  },
  {
    name: "a batch whose job has a delay",
    needs: "return version_compare(app()->version(), '9.8', '>=');",
    code: "Bus::batch([(new CodeJob('1'))->delay(3600)])->onConnection('apart')->dispatch();",
    afterwards: "work();",
    effects: ["effect delayed", "effect 1"],
  },
  {
    name: "a job and a callback within a scope of the context",
    needs: HAS_DEFER,
    code: String.raw`Illuminate\Support\Facades\Context::scope(function () {
      $job = new CodeJob('Illuminate\Support\Facades\Context::get("shop")');
      DB::afterCommit($job->handle(...)); dispatch($job)->onConnection('apart');
    }, ['shop' => 'north']);`,
    afterwards: "work();",
    effects: ["effect north", "effect north"],
  },
  {
    name: "a unique job, whose worker releases its lock",
    code: "foreach ([1, 2] as $n) { dispatch(new FileLockedJob('LOG effect a'))->onConnection('apart'); }",
    afterwards: "work();",
    holds: IS_UNLOCKED,
    effects: ["effect a"],
  },
  {
    name: "unique jobs that are pushed without their lock",
    code: "foreach ([1, 2] as $n) { Queue::connection('apart')->push(new FileLockedJob('LOG effect a')); }",
    afterwards: "work();",
    holds: IS_UNLOCKED,
    effects: ["effect a", "effect a"],
  },
  {
    name: "a unique job that the queue `sync` runs after the commit",
    needs: HAS_DEFER,
    code: "dispatch(new FileLockedJob('LOG effect a'))->onConnection('sync')->afterCommit();",
    holds: IS_UNLOCKED,
    effects: ["effect a"],
  },
  {
    name: "a unique listener",
    needs: String.raw`return method_exists(Illuminate\Events\CallQueuedListener::class, 'shouldBeUnique');`,
    code: "app('events')->listen('sold', UniqueListener::class); event('sold'); event('sold');",
    afterwards: "work();",
    holds: String.raw`app('events')->listen('sold', UniqueListener::class); event('sold');
      Cache::store('file')->flush(); return DB::table('apart')->delete() === 1;`,
    effects: ["effect heard"],
  },
  {
    name: "a debounced job, which supersedes earlier ones only if it commits",
    needs: hasClass(String.raw`Bus\DebounceLock`),
    code: String.raw`$debounce = function ($n) { dispatch(new DebouncedJob($n))->onConnection('apart'); };
      Nemcon\Laravel\Nemcon::outside(fn () => array_map($debounce, [1, 2])); $debounce(3);`,
    afterwards: "work(tellsDelays: false);",
    effects: ["effect 3"],
    undone: ["effect 2"],
  },
  DEFER,
  {
    name: "a job that `defer` gives to the queue `deferred`",
    needs: HAS_DEFER,
    code: String.raw`Illuminate\Support\defer(function () { dispatch(new CodeJob('1'))->onConnection('deferred'); });`,
    effects: ["effect 1"],
  },
  {
    name: "a queue whose driver can't wait for a commit",
    code: "stock()->update(['free' => 1]); dispatch(new CodeJob('1'))->onConnection('hasty');",
    effects: ["effect 1"],
    refusal: /queue hasty lacks the setting after_commit/,
  },
  {
    name: "callbacks before, within and after a tenant's search path",
    code: String.raw`$tell = fn ($word) => fn () => logger($word . ' ' . DB::selectOne('SELECT current_schema() AS name')->name);
      DB::afterCommit($tell('effect'));
      DB::statement('SET search_path TO tenant, public');
      DB::afterCommit($tell('effect')); Nemcon\Laravel\Nemcon::onAbort($tell('undone'));
      DB::statement('RESET search_path');
      DB::afterCommit($tell('effect'));`,
    holds: "return DB::selectOne('SELECT current_schema() AS name')->name === 'public';",
    effects: ["effect public", "effect tenant", "effect public"],
    undone: ["undone tenant"],
  },
  {
    name: "a callback with a tenant in the container, a setting and a locale, and without events",
    code: `app()->instance('shop', (new Tenant())->forceFill(['title' => 'north'])); config(['app.name' => 'Lamps']); app()->setLocale('de');
      Tenant::withoutEvents(fn () => DB::afterCommit(fn () => logger(
        'effect ' . app('shop')->title . config('app.name') . app('translator')->getLocale() . class_basename(Tenant::getEventDispatcher()))));
      app()->forgetInstance('shop'); config(['app.name' => 'Other']); app()->setLocale('en');`,
    effects: ["effect northLampsdeNullDispatcher"],
  },
  {
    name: "callbacks within a tenant's block, which count in a static property",
    code: `$greet = fn () => DB::afterCommit(fn () => logger('effect ' . Tenant::$name . ++Tenant::$greetings));
      Tenant::within('buyer', $greet); Tenant::within('seller', $greet);`,
    effects: ["effect buyer1", "effect seller2"],
  },
  {
    name: "a callback for a tenant that makes itself current",
    code: `config(['multitenancy.current_tenant_container_key' => 'currentTenant']);
      ($tenant = (new Tenant())->forceFill(['title' => 'north']))->makeCurrent();
      DB::afterCommit(fn () => logger('effect ' . implode(Tenant::$tasks))); $tenant->forget();`,
    effects: ["effect north"],
  },
];

const REPORTS: readonly Report[] = [
  SAVE,
  ...LATER_WORK,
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
  {
    name: "values that PHP coerces: an object as a statement, and numbers as a cache's key and a setting's name",
    code: String.raw`Cache::store('file')->put(7, 'a');
      return DB::statement(Illuminate\Support\Str::of('RESET lock_timeout /* set 5 */'));`,
    value: true,
  },
];

const OF_OCTANE: readonly Report[] = [
  {
    name: "a job whose queue an earlier request has used",
    code: "dispatch(new CodeJob('1'));",
    effects: ["effect 1"],
  },
  {
    name: "the listeners, to which a request adds none",
    code: "stock()->update(['free' => 1]);",
    holds: String.raw`return count(app('events')->getListeners(Illuminate\Foundation\Http\Events\RequestHandled::class)) === 1;`,
  },
  {
    name: "a write after the response",
    code: "app()->terminating(fn () => rescue(fn () => stock()->update(['free' => 1]) && logger('effect a'), report: false));",
    effects: ["effect a"],
  },
];

describe.skipIf(isFrameworkMissing("laravel") || isMissing("postgres"))("Laravel", () => {
  const site = { files: FILES, schema: SCHEMA };
  const ofAllVersions = REPORTS.filter(({ needs }) => needs === undefined);
  testReports(
    "laravel",
    { ...site, name: "reports", env: { PERSISTENT: "1" } },
    isNewestMissing ? ofAllVersions : sampled(ofAllVersions, 4),
  );

  describe.skipIf(isNewestMissing)("of the newest version", () => {
    testReports("laravel", { ...site, name: "newest", env: { ...NEWEST, PERSISTENT: "1", WORKERS: "4" } }, REPORTS);
  });

  describe.skipIf(isNewestMissing)("in a process that serves many requests, as under Octane", () => {
    testReports("laravel", { ...site, name: "octane", env: { ...NEWEST, OCTANE: "1" } }, [
      SAVE,
      TENANT_JOB,
      DEFER,
      ...OF_OCTANE,
    ]);
  });

  describe.skipIf(isPgbouncerMissing)(
    "behind PgBouncer in transaction mode, with emulated prepares and numbers as texts",
    () => {
      const route = async (url: string, atEnd: (close: () => Promise<void>) => void) =>
        (await pgbouncer(url, { pool_mode: "transaction" }, atEnd)).url;
      testReports("laravel", { name: "pooled", files: FILES, route, env: { POOLED: "1" } }, [SAVE]);
    },
  );
});
