<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Illuminate;
use LogicException;

/**
 * Checks the members of Laravel that the package overrides or reaches into. If a release renamed one, work would
 * leave the transaction without an error.
 *
 * @internal
 */
final class Hooks
{
    private const MEMBERS = [
        Illuminate\Cache\Lock::class => ['$name', '$seconds', '$owner', 'getCurrentOwner'],
        Illuminate\Cache\RateLimiter::class => ['$cache', '$limiters', 'hit', 'clear'],
        Illuminate\Container\Container::class => ['$instances'],
        Illuminate\Database\Connection::class => ['$reconnector', 'beforeExecuting', 'setTransactionManager'],
        Illuminate\Database\DatabaseTransactionsManager::class => ['addCallback'],
        Illuminate\Foundation\Application::class => ['$terminatingCallbacks'],
        Illuminate\Http\Client\Factory::class => ['newPendingRequest'],
        Illuminate\Http\Client\PendingRequest::class => ['$client', '$options', 'sendRequest'],
        Illuminate\Mail\MailManager::class => ['$mailers'],
        Illuminate\Queue\Queue::class => ['$dispatchAfterCommit', 'enqueueUsing', 'shouldDispatchAfterCommit'],
        Illuminate\Queue\QueueManager::class => ['$connections', 'resolve', 'getConnector'],
        Illuminate\Routing\Route::class => ['$computedMiddleware'],
        Illuminate\Session\DatabaseSessionHandler::class => ['$connection'],
        Illuminate\Session\Middleware\StartSession::class => ['$cacheFactoryResolver'],
        Illuminate\Session\Store::class => ['$handler'],
    ];
    /** Early versions lack these classes, and their features. */
    private const OF_LATER_VERSIONS = [
        Illuminate\Bus\DebounceLock::class => ['getKey'],
        Illuminate\Queue\FailoverQueue::class => ['$connections'],
        Illuminate\Support\Defer\DeferredCallbackCollection::class => ['$callbacks', 'offsetSet'],
    ];

    public static function check(): void
    {
        $later = array_filter(self::OF_LATER_VERSIONS, class_exists(...), ARRAY_FILTER_USE_KEY);
        foreach (self::MEMBERS + $later as $class => $members) {
            foreach ($members as $member) {
                $name = ltrim($member, '$');
                if (!($name === $member ? method_exists($class, $name) : property_exists($class, $name))) {
                    $remedy = 'Update nemcon/laravel, or use a version of Laravel that its README names.';
                    throw new LogicException("nemcon/laravel needs $class::$member, which this Laravel lacks. $remedy");
                }
            }
        }
    }
}
