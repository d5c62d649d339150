<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Caches;

use ArrayObject;
use Illuminate\Cache\Lock;
use Illuminate\Cache\Repository;
use Illuminate\Support\Str;
use Nemcon\Laravel\Failure;
use Nemcon\Laravel\Internal\Current;
use Nemcon\Laravel\Internal\Part;
use WeakMap;

/**
 * A lock of the cache whose release waits for the decision. Its next holder would otherwise read the old rows.
 *
 * @internal
 */
final class HeldLock extends Lock
{
    /** The package has its own rules for the locks of sessions and jobs. */
    private const OF_LARAVEL = ['session:', 'laravel_', 'illuminate:'];

    /** @var ?WeakMap<Part, ArrayObject<string, Lock>> the locks that each part has released, and still holds */
    private static ?WeakMap $released = null;

    private function __construct(private Lock $lock, private string $id)
    {
        parent::__construct($lock->name, $lock->seconds, $lock->owner);
    }

    /** A repository passes these methods on to its store, unless it has macros of their names. */
    public static function install(): void
    {
        $held = self::of(...);
        foreach (['lock', 'restoreLock'] as $method) {
            Repository::macro($method, function (mixed ...$given) use ($held, $method) {
                return $held($this, $this->getStore()->$method(...$given), reset($given));
            });
        }
    }

    public function acquire(): bool
    {
        $part = Current::$part;
        $own = $part?->isOpen() ? self::$released[$part][$this->id] ?? null : null;
        if (!$own || $own->getCurrentOwner() !== $own->owner) {
            return (bool) $this->lock->acquire();
        }
        [$this->lock, $this->owner] = [$own, $own->owner];
        self::$released[$part]->offsetUnset($this->id);
        return true;
    }

    public function release(): bool
    {
        $part = Current::$part;
        if (!$part?->isOpen() || $this->getCurrentOwner() !== $this->owner) {
            return (bool) $this->lock->release();
        }
        $released = self::$released[$part] ??= new ArrayObject();
        $released[$this->id] = $this->lock;
        // The work may take the lock again, and keep it for a job.
        $release = fn () => ($released[$this->id] ?? null)?->release();
        try {
            $part->defer(true, $release);
            $part->defer(false, $release);
        } catch (Failure $failure) {
            $this->lock->release();
            throw $failure;
        }
        return true;
    }

    public function forceRelease(): void
    {
        $this->getCurrentOwner() === $this->owner ? $this->release() : $this->lock->forceRelease();
    }

    public function refresh($seconds = null): bool
    {
        return $this->lock->refresh($seconds);
    }

    protected function getCurrentOwner(): mixed
    {
        return $this->lock->getCurrentOwner();
    }

    /** A lock in the joined database is a row of the transaction. */
    private static function of(Repository $cache, object $lock, mixed $name): object
    {
        $part = Current::$part;
        if (!$part?->isOpen() || !$lock instanceof Lock || $part->includes($cache)) {
            return $lock;
        }
        self::$released ??= new WeakMap();
        $id = spl_object_id($cache->getStore()) . " $lock->name";
        return is_string($name) && Str::startsWith($name, self::OF_LARAVEL) ? $lock : new self($lock, $id);
    }
}
