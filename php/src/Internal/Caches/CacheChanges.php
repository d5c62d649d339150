<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Caches;

use Closure;
use Illuminate\Cache\Events;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Support\Str;
use Nemcon\Laravel\Internal\Current;
use Nemcon\Laravel\Internal\Part;
use WeakMap;

/**
 * Lets the caches follow the decision. Until then another request can fill a forgotten key with the old rows, and a key
 * that the work has written may have rows that never commit.
 *
 * @internal
 */
final class CacheChanges
{
    /** Laravel's own keys are for jobs and schedules, and hold no rows. */
    private const OF_LARAVEL = ['laravel_', 'illuminate:'];

    /** @var ?WeakMap<Part, self> */
    private static ?WeakMap $byPart = null;
    private static bool $isIgnoring = false;

    /** @var array<string, array{Closure, bool}> what evicts each entry, and whether the work has last evicted it */
    private array $entries = [];

    public static function listen(Dispatcher $events): void
    {
        $events->listen(Events\KeyWritten::class, fn ($event) => self::note($event, $event->key, false));
        // Laravel 11 has added the first event, which also reports a key that is not there.
        $evictions = [Events\ForgettingKey::class, Events\KeyForgotten::class, Events\CacheFlushing::class];
        $events->listen($evictions, fn ($event) => self::note($event, $event->key ?? null, true));
    }

    /** For counters of requests, which an abort must not reset. */
    public static function ignoring(Closure $work): mixed
    {
        [$outer, self::$isIgnoring] = [self::$isIgnoring, true];
        try {
            return $work();
        } finally {
            self::$isIgnoring = $outer;
        }
    }

    /** @param mixed $key null for all keys */
    private static function note(object $event, mixed $key, bool $isEviction): void
    {
        $part = Current::$part;
        if (!$part?->isOpen() || self::$isIgnoring || ($key !== null && self::holdsNoRows((string) $key))) {
            return;
        }
        [$name, $tags] = [$event->storeName ?? null, $event->tags];
        $store = fn () => app('cache')->store($name);
        $cache = fn () => $tags ? $store()->tags($tags) : $store();
        self::$byPart ??= new WeakMap();
        if (!isset(self::$byPart[$part])) {
            $changes = self::$byPart[$part] = new self();
            $part->defer(true, fn () => $changes->evict(hasCommitted: true));
            $part->defer(false, fn () => $changes->evict(hasCommitted: false));
        }
        $evict = fn () => $key === null ? $cache()->flush() : $cache()->forget($key);
        self::$byPart[$part]->entries[serialize([$name, $tags, $key])] = [$evict, $isEviction];
    }

    private static function holdsNoRows(string $key): bool
    {
        $request = app()->bound('request') ? app('request') : null;
        return Str::startsWith($key, self::OF_LARAVEL)
            || ($request?->hasSession() && $request->session()->getId() === $key);
    }

    private function evict(bool $hasCommitted): void
    {
        foreach ($this->entries as [$evict, $isEviction]) {
            if ($isEviction || !$hasCommitted) {
                rescue($evict);
            }
        }
    }
}
