<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;

/**
 * A call to a service, or work for after the decision.
 *
 * @internal
 */
final class Effect
{
    /** Whether a local rollback has covered it. */
    public bool $isUndone = false;

    /** @param ?Closure $work null for a call */
    public function __construct(public readonly ?Closure $work = null, public readonly bool $needsCommit = true)
    {
    }
}
