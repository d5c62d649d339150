<?php

// The application in Laravel. ../stack.ts says what it serves.

declare(strict_types=1);

namespace Shop;

use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\Bootstrap\{BootProviders, HandleExceptions};
use Illuminate\Http\Request;
use Illuminate\Support\Facades\{DB, Facade, Http, Route};
use Nemcon\Laravel\Nemcon;
use PDO;
use RuntimeException;
use Throwable;

error_reporting(E_ALL & ~E_DEPRECATED);
require getenv('LARAVEL_AUTOLOAD') ?: 'Illuminate/autoload.php';
class_exists(\GuzzleHttp\Client::class) || require 'GuzzleHttp/autoload.php';
spl_autoload_register(function (string $class): void {
    if (preg_match('/^Nemcon\\\\Laravel\\\\(.+)/', $class, $found)) {
        require dirname(__DIR__, 4) . '/php/src/' . strtr($found[1], '\\', '/') . '.php';
    }
});

final class Kernel extends \Illuminate\Foundation\Http\Kernel
{
    protected $bootstrappers = [HandleExceptions::class, BootProviders::class];
}

final class Errors extends \Illuminate\Foundation\Exceptions\Handler
{
    public function render($request, Throwable $error)
    {
        return response($error->getMessage(), method_exists($error, 'getStatusCode') ? $error->getStatusCode() : 500);
    }
}

function book(Request $request, int $cents): void
{
    DB::transaction(function () use ($request, $cents): void {
        foreach (array_map(intval(...), explode(',', $request->query('accounts'))) as $id) {
            DB::table('account')->where('id', $id)->value('balance');
            DB::table('account')->where('id', $id)->increment('balance', $cents);
            DB::table('entry')->insert(['transfer' => $request->query('number'), 'account' => $id, 'cents' => $cents]);
        }
    });
}

function order(Request $request): void
{
    book($request, -1);
    $query = http_build_query(['number' => $request->query('number'), 'accounts' => $request->query('stock')]);
    Http::post(getenv('STOCK') . "/stock?$query")->throw();
    throw_if($request->has('fails'), new RuntimeException('This order is meant to fail.'));
}

// The package notes there which services a function calls.
$folder = getcwd() . '/laravel-' . getenv('PORT');
is_dir("$folder/storage/framework/cache") || mkdir("$folder/storage/framework/cache", recursive: true);

$app = new \Illuminate\Foundation\Application($folder);
$app['env'] = 'production';
$app->instance('config', new \Illuminate\Config\Repository([
    'database' => [
        'default' => 'shop',
        'connections' => ['shop' => ['url' => getenv('DATABASE'), 'options' => [PDO::ATTR_PERSISTENT => true]]],
    ],
    'logging' => ['default' => 'errors', 'channels' => ['errors' => ['driver' => 'errorlog']]],
    'cache' => ['default' => 'array', 'stores' => ['array' => ['driver' => 'array']]],
    'queue' => ['default' => 'sync', 'connections' => ['sync' => ['driver' => 'sync']]],
    'view' => ['paths' => [], 'compiled' => $folder],
]));
$app->instance('request', $request = Request::capture());
$app->singleton(\Illuminate\Contracts\Http\Kernel::class, Kernel::class);
$app->singleton(ExceptionHandler::class, Errors::class);
Facade::setFacadeApplication($app);
foreach (['Database', 'Filesystem', 'View', 'Cache', 'Bus', 'Queue', 'Mail'] as $name) {
    $app->register("Illuminate\\$name\\{$name}ServiceProvider");
}
if (getenv('WAY') !== 'plain') {
    $app->register(\Nemcon\Laravel\ServiceProvider::class);
}

Route::post('/stock', fn (Request $request) => book($request, 1));
Route::post('/orders', fn (Request $request) => getenv('WAY') === 'code'
    ? Nemcon::transact(fn () => order($request), key: $request->query('key'), attempts: 100)
    : order($request));

$kernel = $app->make(\Illuminate\Contracts\Http\Kernel::class);
$kernel->terminate($request, $kernel->handle($request)->send());
