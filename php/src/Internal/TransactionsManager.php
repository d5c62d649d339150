<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Database\DatabaseTransactionsManager;
use Nemcon\Laravel\Nemcon;

/**
 * Makes the callbacks of Laravel's transactions follow the decision.
 *
 * @internal
 */
final class TransactionsManager extends DatabaseTransactionsManager
{
    /** @var ?list<callable> */
    private ?array $collected = null;

    /** @return list<callable> the callbacks that the work has added, which now follow no transaction */
    public function collect(Closure $work): array
    {
        [$outer, $this->collected] = [$this->collected, []];
        try {
            $work();
            return $this->collected;
        } finally {
            $this->collected = $outer;
        }
    }

    public function addCallback($callback)
    {
        if ($this->collected !== null) {
            $this->collected[] = $callback;
            return null;
        }
        // Within Nemcon::outside, a transaction on the request's connection still follows the decision.
        $part = Current::$enclosing;
        if ($part && app('db')->connection()->transactionLevel() > 0) {
            return parent::addCallback(fn () => $part->defer(true, $callback));
        }
        return parent::addCallback(fn () => Nemcon::afterCommit($callback));
    }

    /** An abort undoes a local transaction that has committed. Early versions of Laravel lack this method. */
    public function addCallbackForRollback($callback)
    {
        if ($this->collected !== null) {
            return null;
        }
        if ($this->callbackApplicableTransactions()->isNotEmpty()) {
            parent::addCallback(fn () => Nemcon::onAbort($callback));
        }
        return parent::addCallbackForRollback($callback);
    }
}
