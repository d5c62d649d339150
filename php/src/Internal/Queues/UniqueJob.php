<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Queues;

use Closure;
use Illuminate\Bus\UniqueLock;
use Illuminate\Contracts\Cache\Repository;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Queue\Attributes\UniqueFor;

/**
 * The lock of a unique job or listener.
 *
 * @internal
 */
final class UniqueJob implements JobLock
{
    private function __construct(private object $job)
    {
    }

    public static function of(mixed $job): ?self
    {
        $isUnique = $job instanceof CallQueuedListener ? $job->shouldBeUnique ?? false : $job instanceof ShouldBeUnique;
        return $isUnique ? new self(clone $job) : null;
    }

    public function cache(): Repository
    {
        return (method_exists($this->job, 'uniqueVia') ? $this->job->uniqueVia() : null) ?? app(Repository::class);
    }

    public function giveBack(): Closure
    {
        [$job, $cache] = [$this->job, $this->cache()];
        $locks = new UniqueLock($cache);
        // From Laravel 13.24 on, the payload names the lock's owner, and the worker releases no other's lock.
        if ($owner = $job->uniqueLockOwner ?? '') {
            $seconds = fn () => $this->getAttributeValue($job, UniqueFor::class, 'uniqueFor') ?? 0;
            $seconds = method_exists($job, 'uniqueFor') ? $job->uniqueFor() : $seconds->call($locks);
            $locks->release($job);
            return fn () => (bool) $cache->lock(UniqueLock::getKey($job), $seconds, $owner)->get();
        }
        // Bus::dispatch and Queue::push take no lock, and their job is always wanted.
        if (property_exists($job, 'uniqueLockOwner')) {
            return fn () => true;
        }
        $wasFree = $locks->acquire($job);
        if (method_exists($locks, 'release')) {
            $locks->release($job);
        } else {
            $id = method_exists($job, 'uniqueId') ? $job->uniqueId() : $job->uniqueId ?? '';
            $cache->lock('laravel_unique_job:' . $job::class . $id)->forceRelease();
        }
        return fn () => $wasFree || $locks->acquire($job);
    }
}
