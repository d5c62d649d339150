<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sessions;

use Closure;
use Illuminate\Http\Request;
use Illuminate\Routing\Route;
use Nemcon\Laravel\Internal\Current;

/**
 * Saves the session before a route's terminable middleware runs, since the client's answer waits for the session.
 *
 * @internal
 */
final class AnswerMiddleware
{
    public static function prependTo(mixed $route): void
    {
        if ($route instanceof Route && !in_array(self::class, $route->computedMiddleware ?? [self::class], true)) {
            array_unshift($route->computedMiddleware, self::class);
        }
    }

    public function handle(Request $request, Closure $next): mixed
    {
        return $next($request);
    }

    public function terminate(): void
    {
        Current::$part?->runAnswerListeners();
    }
}
