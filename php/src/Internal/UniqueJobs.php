<?php

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Bus\UniqueLock;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Nemcon\Laravel\Nemcon;

/**
 * The lock of an aborted request would make its rerun drop a unique job, so it is taken again after the commit.
 *
 * @internal
 */
final class UniqueJobs
{
    public static function cacheOf(ShouldBeUnique $job): object
    {
        return (method_exists($job, 'uniqueVia') ? $job->uniqueVia() : null) ?? app('cache.store');
    }

    /** @param ShouldBeUnique $job whose lock Laravel has just taken */
    public static function pushAfterCommit(ShouldBeUnique $job, Closure $push): void
    {
        $lock = new UniqueLock(app('cache.store'));
        if (method_exists($lock, 'release')) {
            $lock->release($job);
        } else {
            $id = method_exists($job, 'uniqueId') ? $job->uniqueId() : $job->uniqueId ?? '';
            self::cacheOf($job)->lock('laravel_unique_job:' . $job::class . $id)->forceRelease();
        }
        Nemcon::afterCommit(fn () => $lock->acquire($job) && $push($job));
    }
}
