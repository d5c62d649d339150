<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Cache\RateLimiter;
use Nemcon\Laravel\Internal\Caches\CacheChanges;
use Nemcon\Laravel\Nemcon;

/**
 * Counts a request again if the abort of its transaction has undone its counts, unless the request runs again.
 *
 * @internal
 */
final class RecountingRateLimiter extends RateLimiter
{
    /** Laravel's methods call each other, and only the outer call is repeated. */
    private bool $isCounting = false;

    public static function replace(RateLimiter $limiter): RateLimiter
    {
        if ($limiter::class !== RateLimiter::class) {
            return $limiter;
        }
        $own = new self($limiter->cache);
        $own->limiters = $limiter->limiters;
        return $own;
    }

    public function hit($key, $decaySeconds = 60)
    {
        return $this->keepAfterAbort(fn () => parent::hit($key, $decaySeconds));
    }

    public function increment($key, $decaySeconds = 60, $amount = 1)
    {
        return $this->keepAfterAbort(fn () => parent::increment($key, $decaySeconds, $amount));
    }

    public function clear($key)
    {
        return $this->keepAfterAbort(fn () => parent::clear($key));
    }

    public function tooManyAttempts($key, $maxAttempts)
    {
        return CacheChanges::ignoring(fn () => parent::tooManyAttempts($key, $maxAttempts));
    }

    private function keepAfterAbort(Closure $count): mixed
    {
        $part = Current::$part;
        if ($this->isCounting || !$part?->includes($this->cache)) {
            return CacheChanges::ignoring($count);
        }
        $repeat = fn () => $part->writeAgain($count);
        // Only the first request of a chain learns of a rerun. Any other counts each of its runs.
        if (!$part->onAnswer(fn (string $answer) => $answer === 'aborted' && $repeat()) && env('NEMCON_URL')) {
            Nemcon::onAbort($repeat);
        }
        $this->isCounting = true;
        try {
            return CacheChanges::ignoring($count);
        } finally {
            $this->isCounting = false;
        }
    }
}
