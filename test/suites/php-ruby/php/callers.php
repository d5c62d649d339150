<?php

// The routes by which test/support/frameworks/laravel.php is the program of test/contract/callers.ts.
// `EVAL CODE` runs PHP.

namespace Callers;

use DomainException;
use Error;
use Exception;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Http\Request;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\SyncQueue;
use Illuminate\Support\Facades\{DB, Http, Route};
use Monolog\Handler\TestHandler;
use Nemcon\Laravel\{Failure, Nemcon};

final class Item extends Model
{
    public $timestamps = false;
    public $incrementing = false;
    protected $table = 'item';
    protected $primaryKey = 'name';
    protected $keyType = 'string';
    protected $guarded = [];
}

final class Order extends Model
{
    public $timestamps = false;
    protected $guarded = [];
}

final class Note
{
    public function __construct(private int $run)
    {
    }

    public function handle(): void
    {
        Item::create(['name' => $this->run]);
    }
}

final class Steps
{
    public array $own = ['runs' => 0, 'hooks' => '', 'ended' => 'committed', 'detail' => ''];
    public int $status = 200;
    public mixed $other = null;

    public function transact(array $asked): array
    {
        $work = function () use ($asked) {
            $this->own['runs']++;
            $last = collect($asked['steps'])->map($this->run(...))->last();
            return isset($asked['returnsLast']) ? $last : $asked['value'] ?? null;
        };
        $options = ['key' => $asked['key'] ?? null, 'keyAt' => $asked['keyAt'] ?? null];
        $options += ['timeout' => $asked['timeoutMs'] / 1000, 'database' => $asked['hasDatabase']];
        $options += array_intersect_key($asked, ['attempts' => true, 'fingerprint' => true]);
        $this->run($asked['before'] ?? 'EVAL');
        try {
            $value = Nemcon::transact($work, ...$options);
            $ending = ['value' => $value];
        } catch (Failure $failure) {
            $ending = ['ended' => $failure->reason(), 'detail' => $failure->detail()];
        } catch (Exception | Error $error) {
            $ending = ['ended' => $error instanceof Error ? 'panicked' : 'own error', 'detail' => "$error"];
        }
        return [...$this->own, ...$ending, 'after' => $this->run($asked['after'] ?? 'EVAL')];
    }

    public function run(string $step): mixed
    {
        [$word, $rest] = explode(' ', $step, 2) + [1 => ''];
        $later = fn () => $this->run($rest);
        return match ($word) {
            'CALL' => $this->call('POST', ...explode(' ', $rest, 2)),
            'GET' => $this->call('GET', ...explode(' ', $rest, 2)),
            'OUTSIDE' => Nemcon::outside($later),
            'INNER' => Nemcon::transact($later),
            'STATUS' => $this->status = (int) $rest,
            'RAISE' => throw new DomainException(),
            'PANIC' => throw new Error(),
            'TRY' => rescue($later, report: false),
            'FIRST' => $this->own['runs'] === 1 ? $later() : null,
            'HOOKS' => [
                DB::afterCommit(fn () => $this->own['hooks'] .= 'committed;'),
                Nemcon::onAbort(fn () => $this->own['hooks'] .= 'aborted;'),
            ],
            'EVAL' => eval("namespace Callers; $rest;"),
            default => DB::unprepared($step),
        };
    }

    /** @return array the id in a line of the log, and the package's own answer */
    private function logged(): array
    {
        logger()->driver()->getLogger()->pushHandler($handler = new TestHandler());
        logger()->error('a line');
        return [$handler->getRecords()[0]['extra']['nemcon_transaction'] ?? null, Nemcon::transactionId()];
    }

    /** @return string the job's payload */
    private function runJobAtOnce(): string
    {
        app('events')->listen(function (JobProcessing $event) use (&$payload) {
            $payload = $event->job->getRawBody();
        });
        tap(new SyncQueue())->setContainer(app())->push(new \Shop\StepJob('LOG a job'));
        return $payload;
    }

    private function call(string $method, string $url, string $body = '{}'): int
    {
        return Http::withBody($body, 'application/json')->timeout(200)->send($method, $url)->status();
    }
}

Route::post('/transact', fn (Request $request) => (new Steps())->transact($request->json()->all()));
Route::post('/reserve', fn (Request $request) => Item::create(['name' => "for order {$request->input('order')}"]));
Route::any('/', function (Request $request) {
    array_map(($steps = new Steps())->run(...), $request->json('steps'));
    return response('', $steps->status);
});
