<?php

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Queue\NullQueue;
use Nemcon\Laravel\Nemcon;

/**
 * Stands in for a queue whose jobs would not roll back with the request, and pushes them after the commit.
 *
 * @internal
 */
final class HeldQueue extends NullQueue
{
    private ?object $queue = null;

    public function __construct(private Closure $connect)
    {
    }

    public static function install(): void
    {
        $default = app('db')->getDefaultConnection();
        foreach (config('queue.connections', []) as $name => $config) {
            $isInDatabase = $config['driver'] === 'database' && ($config['connection'] ?? $default) === $default;
            if ($isInDatabase) {
                $joined = JoinedQueue::replace(app('queue')->connection($name));
                (fn () => $this->connections[$name] = $joined)->call(app('queue'));
            } elseif ($config['driver'] !== 'sync') {
                (function () use ($name) {
                    $own = $this->connections[$name] ?? null;
                    $connect = fn () => $own ?? $this->resolve($name)->setConnectionName($name);
                    $this->connections[$name] = $own instanceof HeldQueue ? $own : new HeldQueue($connect);
                })->call(app('queue'));
            }
        }
    }

    public function push($job, $data = '', $queue = null)
    {
        return $this->hold($job, fn ($job) => $this->queue()->push($job, $data, $queue));
    }

    public function later($delay, $job, $data = '', $queue = null)
    {
        return $this->hold($job, fn ($job) => $this->queue()->later($delay, $job, $data, $queue));
    }

    public function pushRaw($payload, $queue = null, array $options = [])
    {
        return $this->hold($payload, fn ($payload) => $this->queue()->pushRaw($payload, $queue, $options));
    }

    public function size($queue = null)
    {
        return $this->queue()->size($queue);
    }

    private function queue(): object
    {
        return $this->queue ??= tap(($this->connect)())->setContainer(app());
    }

    private function hold(mixed $job, Closure $push): mixed
    {
        if (!Current::$part) {
            return $push($job);
        }
        if (!is_object($job)) {
            return Nemcon::afterCommit(fn () => $push($job));
        }
        $job = clone $job;
        // This also throws for a job that can't be serialized, as it does without a ticket.
        $text = $job instanceof Closure ? null : serialize(clone $job);
        $pushAsItWas = fn () => $push($text === null || $text === serialize(clone $job) ? $job : unserialize($text));
        if (!$job instanceof ShouldBeUnique) {
            return Nemcon::afterCommit($pushAsItWas);
        }
        return UniqueJobs::pushAfterCommit($job, $pushAsItWas);
    }
}
