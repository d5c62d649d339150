<?php

declare(strict_types=1);

namespace Nemcon\Laravel;

use Illuminate\Cache\Events\WritingKey;
use Illuminate\Cache\RateLimiter;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Database\Connection as Database;
use Illuminate\Database\Events\ConnectionEstablished;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Http\Client\Factory;
use Illuminate\Mail\Events\MessageSending;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Support\Defer\DeferredCallbackCollection;
use Illuminate\Support\ServiceProvider as BaseServiceProvider;
use Nemcon\Laravel\Internal\Caches\CacheChanges;
use Nemcon\Laravel\Internal\Caches\HeldLock;
use Nemcon\Laravel\Internal\Current;
use Nemcon\Laravel\Internal\HeldCallbacks;
use Nemcon\Laravel\Internal\HeldMail;
use Nemcon\Laravel\Internal\Hooks;
use Nemcon\Laravel\Internal\Log;
use Nemcon\Laravel\Internal\Middleware;
use Nemcon\Laravel\Internal\Mysql;
use Nemcon\Laravel\Internal\Queues\DebouncedJob;
use Nemcon\Laravel\Internal\ReadOnlyCall;
use Nemcon\Laravel\Internal\RecountingRateLimiter;
use Nemcon\Laravel\Internal\Sessions\SessionHandler;
use Nemcon\Laravel\Internal\TransactionsManager;
use Nemcon\Laravel\Internal\WatchedRequest;

/** Installs the package. Laravel discovers it, so an application names it only if it has turned discovery off. */
final class ServiceProvider extends BaseServiceProvider
{
    private const SETTINGS = __DIR__ . '/../config/nemcon.php';

    public function register(): void
    {
        Hooks::check();
        $this->mergeConfigFrom(self::SETTINGS, 'nemcon');
        $this->app->singleton('db.transactions', fn () => new TransactionsManager());
        $this->app->singleton(Factory::class, fn ($app) => new class ($app['events']) extends Factory {
            protected function newPendingRequest()
            {
                return WatchedRequest::from(parent::newPendingRequest());
            }
        });
        $this->app->extend(RateLimiter::class, RecountingRateLimiter::replace(...));
        $this->app->extend(DeferredCallbackCollection::class, fn ($earlier) => HeldCallbacks::replace($earlier));
        $this->app->resolving(StartSession::class, SessionHandler::install(...));
    }

    public function boot(): void
    {
        $this->publishes([self::SETTINGS => $this->app->configPath('nemcon.php')], 'nemcon');
        $this->app->make(Kernel::class)->prependMiddleware(Middleware::class);
        Log::install();
        $manager = $this->app['db'];
        array_map($this->watch(...), $manager->getConnections());
        if (class_exists(ConnectionEstablished::class)) {
            $this->app['events']->listen(fn (ConnectionEstablished $event) => $this->watch($event->connection));
        } else {
            foreach (['sqlite', 'pgsql', 'mysql', 'sqlsrv'] as $driver) {
                $manager->extend($driver, fn ($config, $name) => $this->watch(app('db.factory')->make($config, $name)));
            }
        }
        CacheChanges::listen($this->app['events']);
        HeldLock::install();
        $this->app['events']->listen(WritingKey::class, DebouncedJob::noteReplaced(...));
        // A listener with a wildcard follows the application's own ones, which may change the response.
        $this->app['events']->listen(RequestHandled::class . '*', fn ($_, $events) => Middleware::finish(...$events));
        // The application's own listeners come first, since they may change or stop a mail.
        $this->app->booted(fn () => $this->app['events']->listen(MessageSending::class, HeldMail::hold(...)));
    }

    private function watch(Database $db): Database
    {
        if ($db->getDriverName() === 'mysql') {
            Mysql::avoidLeftParts($db);
        }
        $db->setTransactionManager($this->app['db.transactions']);
        // Before Laravel 10 a statement may be the object of DB::raw.
        $db->beforeExecuting(fn ($sql) => ReadOnlyCall::check($db, (string) $sql));
        return $db->beforeExecuting(fn ($sql) => Current::$part?->checkConnection($db, (string) $sql));
    }
}
