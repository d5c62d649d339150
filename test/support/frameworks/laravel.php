<?php

// A Laravel application with the package. launch.ts describes its requests.

namespace Shop;

use Illuminate;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Database\Events\TransactionBeginning;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\{DB, Event, Facade, Http, Mail, Queue, Route};
use Illuminate\Validation\ValidationException;
use Nemcon\Laravel\{Nemcon, ServiceProvider};
use RuntimeException;
use Symfony\Component\HttpFoundation\{RedirectResponse, Response, StreamedResponse};
use Symfony\Component\HttpKernel\Exception\HttpException;
use Throwable;

require __DIR__ . '/../../../php/tests/autoload.php';
class_exists(\GuzzleHttp\Client::class) || require 'GuzzleHttp/autoload.php';

final class Stock extends Illuminate\Database\Eloquent\Model
{
    public $timestamps = false;
    public $incrementing = false;
    protected $table = 'stock';
    protected $guarded = [];
}

class StepJob implements ShouldQueue
{
    use Illuminate\Bus\Queueable;

    public function __construct(public string $step)
    {
    }

    public function handle(): void
    {
        (new Steps())->answer($this->step);
    }
}

final class UniqueJob extends StepJob implements ShouldBeUnique
{
}

final class Steps
{
    public int $status = 200;
    /** The response that a step has chosen. */
    public ?Response $response = null;

    public function answer(string $step): object
    {
        if (!str_starts_with($step, 'TRY ')) {
            return (object) $this->run($step);
        }
        try {
            return (object) $this->run(substr($step, 4));
        } catch (Throwable $error) {
            $message = preg_replace('/^CONFLICT.*/s', '40001', $error->getMessage());
            $hasState = preg_match('/^(?!23000|HY)\w{5}$/', $error->getCode());
            return (object) ['error' => $hasState ? $error->getCode() : $message];
        }
    }

    private function run(string $step): array
    {
        [$word, $rest] = preg_split('/(?<!^AFTER|^ON) /', $step, 2) + [1 => ''];
        $later = fn () => (array) $this->answer($rest);
        $answer = match ($step === 'ROLLBACK' ? 'STRAY' : $word) {
            'BEGIN' => $this->begin($rest),
            'COMMIT' => DB::commit(),
            'STRAY' => DB::rollBack(),
            'OPEN' => DB::beginTransaction(),
            'RETRY' => DB::transaction($later, 3),
            'SECOND' => DB::transactionLevel() > 0 ? $this->sql('second', $rest) : $later(),
            'OTHER', 'CACHE' => $this->sql(strtolower($word), $rest),
            'EVAL' => ['value' => eval($rest)],
            'OUTSIDE' => Nemcon::outside($later),
            'SEND' => $this->sql(null, "INSERT INTO outbox (topic, body) VALUES ('events', '$rest')"),
            'CALL' => $this->call('post', ...explode(' ', $rest, 2)),
            'PUT' => $this->call('put', ...explode(' ', $rest, 2)),
            'AFTER COMMIT', 'HOOK' => DB::afterCommit($later),
            'ON ABORT' => Nemcon::onAbort($later),
            'TERMINATING' => app()->terminating($later),
            'HANDLED' => Event::listen(RequestHandled::class, $later),
            'APPEND' => Event::listen(function (RequestHandled $event) use ($rest) {
                $event->response->setContent($event->response->getContent() . $rest);
            }),
            'TERMINABLE' => Terminable::$work = $later,
            'JOB' => dispatch(new StepJob($rest)),
            'UNIQUE' => dispatch(new UniqueJob($rest)),
            'MAIL' => Mail::raw('.', fn ($mail) => $mail->from('a@example.com')->to('b@example.com')->subject($rest)),
            'LOG' => logger()->error($rest),
            'SAVE' => Stock::updateOrCreate(['id' => strtok($rest, ' ')], ['free' => strtok(' ')]),
            'STATUS' => $this->status = (int) $rest,
            'ANSWER' => $this->response = response($rest),
            'STREAM' => $this->response = new StreamedResponse(fn () => $rest && print(json_encode($later()))),
            'WAIT' => $this->waitFor($rest),
            'DIE' => is_file($rest) && unlink($rest) && posix_kill(getmypid(), 9),
            'REFUSE' => $this->refuse($rest),
            'REJECT' => throw ValidationException::withMessages(['steps' => $rest])->redirectTo('/shop'),
            'ESCAPE' => throw new Escape(),
            'EMPTY' => session()->forget('cart'),
            'RENEW' => session()->migrate(true),
            'SLEEP' => usleep(1000 * (int) $rest),
            'RAISE' => throw new RuntimeException('The handler has failed.'),
            'RECONNECT' => DB::reconnect(),
            'RETURN' => DB::purge(),
            default => $this->sql(null, $step),
        };
        return is_array($answer) ? $answer : [];
    }

    private function refuse(string $message): void
    {
        Nemcon::setRollbackOnly();
        $this->response = redirect('/shop')->with('message', $message);
    }

    private function waitFor(string $file): void
    {
        while (!file_exists($file)) {
            usleep(5_000);
        }
    }

    private function begin(string $modes): void
    {
        $set = fn () => $modes !== '' && DB::statement("SET TRANSACTION $modes");
        $steps = [$set, DB::connection()->beginTransaction(...)];
        array_map(value(...), DB::getDriverName() === 'mysql' ? $steps : array_reverse($steps));
    }

    private function sql(?string $connection, string $text): array
    {
        $db = DB::connection($connection);
        if (preg_match('/^(SELECT|SHOW)/', $text)) {
            $texts = fn ($row) => array_map(fn ($it) => $it === null ? null : "$it", array_values((array) $row));
            return ['rows' => array_map($texts, $db->select($text))];
        }
        if (preg_match('/^(INSERT|UPDATE|DELETE)[^;]*$/', $text)) {
            return ['count' => $db->affectingStatement($text)];
        }
        $db->unprepared($text);
        return [];
    }

    private function call(string $method, string $url, string $body = '{}'): array
    {
        $response = Http::withBody($body, 'application/json')->$method($url);
        logger()->error("a call was answered by {$response->body()}");
        return ['status' => $response->status(), 'body' => $response->body()];
    }
}

final class Kernel extends Illuminate\Foundation\Http\Kernel
{
    protected $bootstrappers = [
        Illuminate\Foundation\Bootstrap\HandleExceptions::class,
        Illuminate\Foundation\Bootstrap\BootProviders::class,
    ];
}

final class Errors extends Illuminate\Foundation\Exceptions\Handler
{
    public function render($request, Throwable $error)
    {
        if ($error instanceof ValidationException || $error instanceof Escape) {
            return parent::render($request, $error);
        }
        return response('failed', $error instanceof HttpException ? $error->getStatusCode() : 500);
    }
}

/** Its response is Symfony's, which does not remember the exception. */
final class Escape extends RuntimeException
{
    public function render(): Response
    {
        return new RedirectResponse('/shop');
    }
}

final class Terminable
{
    public static ?\Closure $work = null;

    public function handle(Request $request, \Closure $next): Response
    {
        return $next($request);
    }

    public function terminate(): void
    {
        value(self::$work);
    }
}

/** A queue whose jobs run when they are pushed, as if a worker were waiting. */
final class Worker extends Illuminate\Queue\DatabaseQueue
{
    protected function pushToDatabase($queue, $payload, $delay = 0, $attempts = 0)
    {
        (new Illuminate\Queue\Jobs\SyncJob($this->container, $payload, $this->connectionName, $queue))->fire();
    }
}

final class WorkerConnector implements Illuminate\Queue\Connectors\ConnectorInterface
{
    public function connect(array $config)
    {
        return new Worker(DB::connection('other'), 'jobs', dispatchAfterCommit: $config['after_commit'] ?? false);
    }
}

$folder = getenv('FOLDER');
$url = getenv('DATABASE');
$sqlite = fn ($file) => ['driver' => 'sqlite', 'database' => $file, 'foreign_key_constraints' => true];
$own = str_starts_with($url, '/') ? $sqlite($url) : ['url' => $url];
if (str_starts_with($url, 'mysql:')) {
    $own = ['url' => strtok($url, '?'), 'charset' => 'utf8mb4'];
    $own += array_filter(['isolation_level' => getenv('ISOLATION')]);
}
$others = ['other' => $sqlite("$folder/other.db"), 'cache' => $sqlite("$folder/cache.db")];
if (getenv('CACHE_DATABASE')) {
    $others['cache'] = $own;
}
$own['options'] = [\PDO::ATTR_PERSISTENT => (bool) getenv('PERSISTENT')];
$sessions = ['server' => 'file', 'database' => 'database', 'cookie' => 'cookie'][getenv('SESSIONS') ?: 'server'];
$limiter = getenv('LIMITER') ?: 'array';
$app = new Illuminate\Foundation\Application($folder);
$app['env'] = 'production';
$app->instance('config', new Illuminate\Config\Repository([
    'app' => ['key' => str_repeat('k', 32), 'cipher' => 'AES-256-CBC', 'locale' => 'en', 'fallback_locale' => 'en'],
    'database' => ['default' => 'own', 'connections' => ['own' => $own, 'second' => $own, ...$others]],
    'logging' => ['default' => 'own', 'channels' => ['own' => ['driver' => 'single', 'path' => "$folder/service.log"]]],
    'cache' => ['default' => 'array', 'limiter' => $limiter, 'stores' => [
        'array' => ['driver' => 'array'],
        'file' => ['driver' => 'file', 'path' => "$folder/cache"],
        'database' => ['driver' => 'database', 'table' => 'cache'],
    ]],
    'auth' => [
        'defaults' => ['guard' => 'web'],
        'guards' => ['web' => ['driver' => 'session', 'provider' => 'users']],
        'providers' => ['users' => ['driver' => 'database', 'table' => 'users']],
    ],
    'session' => [
        'driver' => $sessions, 'files' => "$folder/sessions", 'table' => 'sessions', 'block_store' => 'file',
        'cookie' => 'shop', 'path' => '/', 'domain' => null, 'secure' => false, 'same_site' => 'lax',
        'lifetime' => 120, 'expire_on_close' => false, 'lottery' => [0, 1],
    ],
    'queue' => ['default' => 'worker', 'connections' => ['worker' => ['driver' => 'worker']]],
    'mail' => ['default' => 'log', 'mailers' => ['log' => ['transport' => 'log']]],
    'view' => ['paths' => [], 'compiled' => $folder],
]));
$app->instance('request', $request = Request::capture());
$app->singleton(Illuminate\Contracts\Http\Kernel::class, Kernel::class);
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Errors::class);
Facade::setFacadeApplication($app);
$providers = ['Database', 'Filesystem', 'View', 'Cache', 'Bus', 'Queue', 'Mail', 'Auth'];
foreach ([...$providers, 'Cookie', 'Encryption', 'Session', 'Translation', 'Validation'] as $name) {
    $app->register("Illuminate\\$name\\{$name}ServiceProvider");
}
$app->register(Illuminate\Hashing\HashServiceProvider::class);
foreach (glob("$folder/config/*.php") as $file) {
    config([basename($file, '.php') => array_replace_recursive(config(basename($file, '.php'), []), require $file)]);
}
$app->register(ServiceProvider::class);
Queue::addConnector('worker', fn () => new WorkerConnector());
// The listener of the manual. Its table is one that every file with a participant has.
Event::listen(fn (TransactionBeginning $event) => $event->connection->getDriverName() === 'sqlite'
    ? $event->connection->statement('DELETE FROM nemcon_meta WHERE 0')
    : null);

// The first request makes what the stores need, before it joins.
$app->booted(function () use ($folder, $sessions, $limiter) {
    flock($lock = fopen("$folder/stores.lock", 'c'), LOCK_EX);
    if (is_dir("$folder/sessions")) {
        return;
    }
    if ($sessions === 'database') {
        DB::statement('CREATE TABLE IF NOT EXISTS sessions (id varchar(255) PRIMARY KEY, payload text,
            last_activity integer, user_id integer, ip_address text, user_agent text)');
    }
    if ($limiter === 'database') {
        $key = DB::getQueryGrammar()->wrap('key');
        DB::statement("CREATE TABLE IF NOT EXISTS cache ($key varchar(255) PRIMARY KEY, value text, expiration int)");
    }
    mkdir("$folder/sessions");
});

$web = [
    Terminable::class,
    Illuminate\Cookie\Middleware\EncryptCookies::class,
    Illuminate\Cookie\Middleware\AddQueuedCookiesToResponse::class,
    Illuminate\Session\Middleware\StartSession::class,
    Illuminate\Foundation\Http\Middleware\VerifyCsrfToken::class,
];
Route::middleware($web)->group(function () {
    Route::get('/shop/add', function () {
        session()->push('cart', 'lamp');
        return redirect('/shop');
    });
    Route::get('/shop', fn () => sprintf(
        '<!DOCTYPE html><p id="cart">%d</p><p id="message">%s</p><form method="post" action="/orders/shop">%s'
            . '<input type="text" name="steps"><button type="submit">Order</button></form>',
        count(session('cart', [])),
        e(session('errors')?->first() ?? session('message')),
        csrf_field(),
    ));
    $order = function (Request $request) {
        if (!session('cart')) {
            return redirect('/shop')->with('message', 'Your cart is empty.');
        }
        $steps = new Steps();
        array_map($steps->answer(...), json_decode($request->input('steps')));
        $placed = fn () => redirect('/shop')->with('message', 'Placed.');
        return $steps->response ?? ($steps->status === 200 ? $placed() : response('', $steps->status));
    };
    Route::post('/orders/shop', $order);
    Route::post('/orders/shop/blocking', $order)->block(600, 600);
});
Route::get('/health', fn () => "Laravel {$app->version()}, PHP " . PHP_VERSION);
Route::any('/{port}', function (string $port) {
    $harness = stream_socket_client("tcp://127.0.0.1:$port");
    stream_set_timeout($harness, 600);
    $steps = new Steps();
    while (true) {
        [$name, $text] = explode(' ', rtrim(fgets($harness) ?: 'end 500'), 2);
        if ($name === 'end') {
            return response('', (int) $text);
        }
        fwrite($harness, json_encode($steps->answer($name === 'a' ? "TRY $text" : "TRY SECOND $text")) . "\n");
    }
})->where('port', '\d+');
$listed = function (Request $request) {
    $steps = new Steps();
    $answers = array_map($steps->answer(...), $request->json('steps'));
    return $steps->response ?? response(['answers' => $answers, 'run' => bin2hex(random_bytes(16))], $steps->status);
};
Route::post('/orders/limited', $listed)->middleware(Illuminate\Routing\Middleware\ThrottleRequests::class . ':3,600');
foreach (glob("$folder/routes/*.php") as $file) {
    require $file;
}
Route::any('/{path}', $listed)->where('path', '.*');

if (getenv('OCTANE')) {
    require __DIR__ . '/laravel-worker.php';
}
if ($request->hasHeader('Open-Before')) {
    $app->booted(fn () => DB::beginTransaction());
}
$kernel = $app->make(Illuminate\Contracts\Http\Kernel::class);
$kernel->terminate($request, $kernel->handle($request)->send());
