<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Queues;

use Closure;
use Illuminate\Bus\DebounceLock;
use Illuminate\Cache\Events\WritingKey;
use Illuminate\Contracts\Cache\Repository;
use Nemcon\Laravel\Internal\Current;

/**
 * The token by which a debounced job supersedes the earlier ones.
 *
 * @internal
 */
final class DebouncedJob implements JobLock
{
    /** Laravel keeps a token for at least so long. */
    private const SHORTEST_S = 300;

    /** @var array<string, array{?string, int}> for the latest token, the one that it has replaced, and its seconds */
    private static array $replaced = [];

    private function __construct(private object $job)
    {
    }

    public static function of(mixed $job): ?self
    {
        return is_object($job) && !empty($job->debounceOwner) ? new self($job) : null;
    }

    public static function noteReplaced(WritingKey $event): void
    {
        $isToken = Current::$part && str_starts_with((string) $event->key, 'laravel_debounced_job:');
        if ($isToken && is_string($event->value) && config("cache.stores.$event->storeName")) {
            self::$replaced = [$event->value => [cache()->store($event->storeName)->get($event->key), $event->seconds]];
        }
    }

    public function cache(): Repository
    {
        return (method_exists($this->job, 'debounceVia') ? $this->job->debounceVia() : null) ?? app(Repository::class);
    }

    /** A store without events does not tell the earlier token. Without any token, Laravel drops no job. */
    public function giveBack(): Closure
    {
        [$cache, $key, $token] = [$this->cache(), DebounceLock::getKey($this->job), $this->job->debounceOwner];
        [$earlier, $seconds] = self::$replaced[$token] ?? [null, self::SHORTEST_S];
        if ($cache->get($key) === $token) {
            $earlier === null ? $cache->forget($key) : $cache->put($key, $earlier, $seconds);
        }
        return function () use ($cache, $key, $token, $seconds) {
            $cache->put($key, $token, $seconds);
            return true;
        };
    }
}
