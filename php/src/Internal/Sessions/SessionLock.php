<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sessions;

use Nemcon\Laravel\Internal\Forward;

/**
 * Stands in for the caches, for one cache, and then for its lock, on the way to the lock of a route that blocks.
 *
 * @internal
 */
final class SessionLock
{
    public function __construct(private SessionHandler $handler, private object $target)
    {
    }

    public function release(): void
    {
        $this->handler->releaseWhenSaved($this->target);
    }

    public function __call(string $method, array $arguments): mixed
    {
        $result = Forward::to($this->target, $method, $arguments);
        return is_object($result) ? new self($this->handler, $result) : $result;
    }
}
