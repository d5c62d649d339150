<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Illuminate\Support\Defer\DeferredCallbackCollection;
use Nemcon\Laravel\Nemcon;

/**
 * Makes the callbacks of `defer` follow the decision. Laravel looks only at the response's status.
 *
 * @internal
 */
final class HeldCallbacks extends DeferredCallbackCollection
{
    public static function replace(DeferredCallbackCollection $earlier): self
    {
        $own = new self();
        $own->callbacks = $earlier->callbacks;
        return $own;
    }

    public function offsetSet(mixed $offset, mixed $value): void
    {
        [$part, $work] = [Current::$part, $value->callback];
        $value->callback = fn () => match (true) {
            $part && !$value->always => $part->defer(true, $work),
            (bool) Current::$part => Nemcon::outside($work),
            default => $work(),
        };
        parent::offsetSet($offset, $value);
    }
}
