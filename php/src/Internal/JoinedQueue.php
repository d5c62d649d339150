<?php

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Queue\DatabaseQueue;

/**
 * A queue in the request's own database. Its jobs roll back with the request, but the lock of a unique job may not.
 *
 * @internal
 */
final class JoinedQueue extends DatabaseQueue
{
    public static function replace(object $queue): object
    {
        if ($queue::class !== DatabaseQueue::class) {
            return $queue;
        }
        $own = new self($queue->database, $queue->table);
        foreach (get_object_vars($queue) as $name => $value) {
            $own->$name = $value;
        }
        return $own;
    }

    public function push($job, $data = '', $queue = null)
    {
        return $this->pushWithItsLock($job, fn ($job) => parent::push($job, $data, $queue));
    }

    public function later($delay, $job, $data = '', $queue = null)
    {
        return $this->pushWithItsLock($job, fn ($job) => parent::later($delay, $job, $data, $queue));
    }

    private function pushWithItsLock(mixed $job, Closure $push): mixed
    {
        if (!$job instanceof ShouldBeUnique || (Current::$part?->includes(UniqueJobs::cacheOf($job)) ?? true)) {
            return $push($job);
        }
        return UniqueJobs::pushAfterCommit(clone $job, $push);
    }
}
