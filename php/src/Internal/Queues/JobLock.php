<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Queues;

use Closure;
use Illuminate\Contracts\Cache\Repository;

/**
 * What Laravel writes into a cache just before it pushes a job.
 *
 * @internal
 */
interface JobLock
{
    public function cache(): Repository;

    /** @return Closure(): bool takes the lock again, and returns whether the job is still wanted */
    public function giveBack(): Closure;
}
