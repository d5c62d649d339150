<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sessions;

use Illuminate\Cache\DatabaseLock;
use Illuminate\Contracts\Cache\Lock;
use Illuminate\Session\CacheBasedSessionHandler;
use Illuminate\Session\DatabaseSessionHandler;
use Illuminate\Session\ExistenceAwareInterface;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Session\Store;
use Nemcon\Laravel\Internal\Current;
use Nemcon\Laravel\Internal\Forward;
use Nemcon\Laravel\Internal\Part;
use SessionHandlerInterface;
use Symfony\Component\HttpFoundation\Response;

/**
 * Stands in for the store of sessions, and saves a request's session once, for the response that the client gets.
 *
 * @internal
 */
final class SessionHandler implements SessionHandlerInterface, ExistenceAwareInterface
{
    /** Whether the store writes within the request's transaction. */
    private bool $isJoined;
    /** Whether the changes wait for the proxy's answer. It is null before the first change. */
    private ?bool $awaitsAnswer = null;
    /** The data of each changed session by its id, or null for a destroyed one. */
    private array $changes = [];
    /** @var Lock[] */
    private array $locks = [];

    private function __construct(private Part $part, private object $handler, private Store $session)
    {
        $this->isJoined = $part->includes(match (true) {
            $handler instanceof DatabaseSessionHandler => (fn () => $this->connection)->call($handler),
            $handler instanceof CacheBasedSessionHandler => $handler->getCache(),
            default => $handler,
        });
    }

    /** Runs just before Laravel starts the session, since earlier middleware may choose its store. */
    public static function install(StartSession $middleware): void
    {
        $session = Current::$part && config('session.driver') ? app('session')->driver() : null;
        // Only a store in cookies needs the request, and it travels with its response.
        if (!$session instanceof Store || $session->handlerNeedsRequest() || $session->getHandler() instanceof self) {
            return;
        }
        $own = new self(Current::$part, $session->getHandler(), $session);
        self::setHandler($session, $own);
        (function () use ($own) {
            $caches = $this->cacheFactoryResolver;
            $this->cacheFactoryResolver = fn () => new SessionLock($own, $caches());
        })->call($middleware);
        app()->instance(self::class, $own);
        app()->terminating(fn () => self::setHandler($session, $own->handler));
    }

    /** A 5xx leaves the session as it was, so its cookies must not name a new id or a new CSRF token. */
    public static function keepCookies(Response $response): void
    {
        $own = app()->bound(self::class) ? app(self::class) : null;
        if (!$own?->awaitsAnswer || !$response->isServerError()) {
            return;
        }
        foreach ($response->headers->getCookies() as $cookie) {
            if (in_array($cookie->getName(), [$own->session->getName(), 'XSRF-TOKEN'], true)) {
                $response->headers->removeCookie($cookie->getName(), $cookie->getPath(), $cookie->getDomain());
            }
        }
    }

    public function read(string $id): string
    {
        return (string) (array_key_exists($id, $this->changes) ? $this->changes[$id] : $this->handler->read($id));
    }

    public function write(string $id, string $data): bool
    {
        return $this->hold($id, $data) || $this->handler->write($id, $data);
    }

    public function destroy(string $id): bool
    {
        return $this->hold($id, null) || $this->handler->destroy($id);
    }

    public function open(string $path, string $name): bool
    {
        return (bool) $this->handler->open($path, $name);
    }

    public function close(): bool
    {
        return (bool) $this->handler->close();
    }

    public function gc(int $lifetime): int|false
    {
        return (int) $this->handler->gc($lifetime);
    }

    public function setExists($value)
    {
        if ($this->handler instanceof ExistenceAwareInterface) {
            $this->handler->setExists($value);
        }
        return $this;
    }

    public function __call(string $method, array $arguments): mixed
    {
        return Forward::to($this->handler, $method, $arguments);
    }

    /** The session's next request must not read it before it is saved. */
    public function releaseWhenSaved(Lock $lock): void
    {
        // A lock in the request's transaction lasts until the decision, which is enough for a store in there.
        if ($this->awaitsAnswer && !($this->isJoined && $lock instanceof DatabaseLock)) {
            $this->locks[] = $lock;
        } else {
            $lock->release();
        }
    }

    private static function setHandler(Store $session, object $handler): void
    {
        (fn () => $this->handler = $handler)->call($session);
    }

    /** @return bool whether the store must not get this change yet */
    private function hold(string $id, ?string $data): bool
    {
        $this->awaitsAnswer ??= $this->part->onAnswer($this->save(...), isFirst: true);
        if ($this->awaitsAnswer) {
            $this->changes[$id] = $data;
        }
        return $this->awaitsAnswer && !$this->isJoined;
    }

    private function save(string $answer, bool $hasFailed): void
    {
        [$changes, $this->changes, $this->awaitsAnswer] = [$this->changes, [], false];
        try {
            if ($hasFailed || $answer === 'discarded') {
                return;
            }
            if (!$this->isJoined) {
                $this->apply($changes);
            } elseif ($answer === 'aborted') {
                // The lock's next taker may have SQLite's file already, and would keep it while it waits.
                if ($this->part->isOnSqlite()) {
                    $this->releaseLocks();
                }
                $this->part->writeAgain(fn () => $this->apply($changes));
            }
        } finally {
            $this->releaseLocks();
        }
    }

    private function releaseLocks(): void
    {
        array_map(fn (Lock $lock) => $lock->release(), array_splice($this->locks, 0));
    }

    private function apply(array $changes): void
    {
        foreach ($changes as $id => $data) {
            // The abort may have undone the row that the store remembers.
            $this->setExists(false);
            $data === null ? $this->handler->destroy((string) $id) : $this->handler->write((string) $id, $data);
        }
    }
}
