<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

/**
 * Passes an application's call on from a stand-in, whose strict types must not apply to the application's arguments.
 *
 * @internal
 */
final class Forward
{
    /** The calling file decides whether PHP coerces arguments, and that of Laravel's `value` lets it. */
    public static function to(object $target, string $method, array $arguments): mixed
    {
        return value($target->$method(...), ...$arguments);
    }
}
