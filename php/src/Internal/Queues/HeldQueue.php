<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Queues;

use Closure;
use Illuminate\Contracts\Queue\Queue as QueueContract;
use Illuminate\Queue\Attributes\Delay;
use Illuminate\Queue\BeanstalkdQueue;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\Events\QueueFailedOver;
use Illuminate\Queue\FailoverQueue;
use Illuminate\Queue\NullQueue;
use Illuminate\Queue\Queue;
use Illuminate\Queue\RedisQueue;
use Illuminate\Queue\SqsQueue;
use Illuminate\Queue\SyncQueue;
use Nemcon\Laravel\Internal\Current;
use Nemcon\Laravel\Internal\Forward;
use Nemcon\Laravel\Nemcon;
use Throwable;

/**
 * Stands in for a queue. The real one makes a job's payload at the dispatch, as it does for its setting `after_commit`,
 * and sends that payload after the decision.
 *
 * @internal
 */
final class HeldQueue extends Queue implements QueueContract
{
    private const HAVE_AFTER_COMMIT = [
        BeanstalkdQueue::class, DatabaseQueue::class, RedisQueue::class, SqsQueue::class,
    ];

    private ?bool $hasAfterCommit = null;

    private function __construct(string $name, private ?QueueContract $queue)
    {
        $this->connectionName = $name;
    }

    /** @return Closure puts the real queues back, as a worker needs them */
    public static function install(): Closure
    {
        $standIn = fn ($name, $own) => $own instanceof self ? $own : new self((string) $name, $own);
        return (function () use ($standIn) {
            $usual = $this->connections;
            foreach (array_keys(config('queue.connections', [])) as $name) {
                $this->connections[$name] = $standIn($name, $this->connections[$name] ?? null);
            }
            return fn () => $this->connections = $usual;
        })->call(app('queue'));
    }

    public function push($job, $data = '', $queue = null)
    {
        return $this->hold($job, fn ($to, $job) => $to->push($job, $data, $queue));
    }

    public function later($delay, $job, $data = '', $queue = null)
    {
        return $this->hold($job, fn ($to, $job) => $to->later($delay, $job, $data, $queue));
    }

    /** A batch takes no locks. The drivers' own method ignores `after_commit` in most versions. */
    public function bulk($jobs, $data = '', $queue = null)
    {
        if ($this->needsNoHold(null)) {
            return $this->queue()->bulk($jobs, $data, $queue);
        }
        foreach ((array) $jobs as $job) {
            $delay = is_object($job) && method_exists($this, 'getAttributeValue')
                ? $this->getAttributeValue($job, Delay::class, 'delay')
                : $job->delay ?? null;
            Nemcon::afterCommit($this->prepare($job, fn ($to, $job) => $delay === null
                ? $to->push($job, $data, $queue)
                : $to->later($delay, $job, $data, $queue)));
        }
    }

    public function pushRaw($payload, $queue = null, array $options = [])
    {
        $push = fn () => $this->queue()->pushRaw($payload, $queue, $options);
        return $this->needsNoHold(null) ? $push() : Nemcon::afterCommit($push);
    }

    public function pop($queue = null, ...$more)
    {
        return $this->queue()->pop($queue, ...$more);
    }

    public function size($queue = null)
    {
        return $this->queue()->size($queue);
    }

    public function pendingSize($queue = null)
    {
        return $this->queue()->pendingSize($queue);
    }

    public function delayedSize($queue = null)
    {
        return $this->queue()->delayedSize($queue);
    }

    public function reservedSize($queue = null)
    {
        return $this->queue()->reservedSize($queue);
    }

    public function creationTimeOfOldestPendingJob($queue = null)
    {
        return $this->queue()->creationTimeOfOldestPendingJob($queue);
    }

    public function __call(string $method, array $arguments): mixed
    {
        return Forward::to($this->queue(), $method, $arguments);
    }

    /** Under Octane this object outlives each request's container. */
    private function queue(): QueueContract
    {
        $this->queue ??= (fn ($name) => $this->resolve($name))->call(app('queue'), $this->connectionName);
        return tap($this->queue)->setContainer(app());
    }

    /** @param Closure(QueueContract, mixed): mixed $push gives a job to a queue */
    private function hold(mixed $job, Closure $push): mixed
    {
        $lock = Current::$part ? UniqueJob::of($job) ?? DebouncedJob::of($job) : null;
        if ($this->needsNoHold($job, $lock)) {
            return $push($this->queue(), $job);
        }
        // The lock of an aborted request would drop the job of its rerun, or that of another request.
        $takeAgain = $lock?->giveBack() ?? fn () => true;
        $send = $this->prepare($job, $push);
        return Nemcon::afterCommit(fn () => $takeAgain() && $send());
    }

    /** Whether the job and its lock are within the transaction, or there is none. */
    private function needsNoHold(mixed $job, ?JobLock $lock = null): bool
    {
        [$part, $queue] = [Current::$part, $this->queue()];
        if ($part && $queue instanceof DatabaseQueue) {
            return $part->includes($queue->getDatabase()) && (!$lock || $part->includes($lock->cache()));
        }
        // Early versions have no `executeJob`, and run each job at once.
        $waits = fn () => method_exists($this, 'executeJob') && $this->shouldDispatchAfterCommit($job);
        return !$part || ($queue::class === SyncQueue::class && !($lock && $waits->call($queue)));
    }

    /** @return Closure sends the job */
    private function prepare(mixed $job, Closure $push): Closure
    {
        $queue = $this->queue();
        if ($queue instanceof FailoverQueue) {
            return $this->prepareFailover($queue->connections, $job, $push);
        }
        // Laravel's queues within the process make their payload only when they run the job.
        if ($queue instanceof SyncQueue || $queue instanceof NullQueue || Current::$part->isAnswered()) {
            return fn () => $push($queue, $job);
        }
        if (!$this->hasAfterCommit()) {
            $this->refuseDriver();
        }
        if (is_object($job) && !$job instanceof Closure) {
            $job = clone $job;
            isset($job->afterCommit) && $job->afterCommit = true;
        }
        $sends = app('db.transactions')->collect(fn () => (function () use ($push, $job) {
            [$usual, $this->dispatchAfterCommit] = [$this->dispatchAfterCommit, true];
            try {
                $push($this, $job);
            } finally {
                $this->dispatchAfterCommit = $usual;
            }
        })->call($queue));
        return $sends ? fn () => array_map(value(...), $sends) : $this->refuseDriver();
    }

    /** @param list<string> $names of the queues, of which the first that works gets the job */
    private function prepareFailover(array $names, mixed $job, Closure $push): Closure
    {
        $prepare = fn ($name) => app('queue')->connection($name)->prepare($job, $push);
        $sends = array_combine($names, array_map($prepare, $names));
        return function () use ($sends, $job) {
            foreach ($sends as $name => $send) {
                try {
                    return $send();
                } catch (Throwable $error) {
                    event(new QueueFailedOver((string) $name, $job, $error));
                    $name === array_key_last($sends) && throw $error;
                }
            }
        };
    }

    /** A driver of another package has the setting if its connector passes it on. */
    private function hasAfterCommit(): bool
    {
        $config = ['after_commit' => true] + config("queue.connections.$this->connectionName");
        $connect = fn () => $this->getConnector($config['driver'])->connect($config);
        return $this->hasAfterCommit ??= in_array($this->queue::class, self::HAVE_AFTER_COMMIT, true)
            || (fn () => (bool) ($this->dispatchAfterCommit ?? false))->call($connect->call(app('queue')));
    }

    private function refuseDriver(): never
    {
        $remedy = 'Dispatch its jobs in DB::afterCommit.';
        Current::$part->refuse("The driver of the queue $this->connectionName lacks the setting after_commit. $remedy");
    }
}
