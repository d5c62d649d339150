<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Cache\DatabaseStore;
use Illuminate\Contracts\Cache\Repository;
use Illuminate\Database\Connection as Database;
use Nemcon\Laravel\Failure;
use Nemcon\Laravel\Nemcon;
use RuntimeException;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpFoundation\StreamedResponse;
use Throwable;

/**
 * A request's work in the transaction, on the default connection. The first failure ends all of it.
 *
 * @internal
 */
final class Part
{
    private const WRITE_TURN_TIMEOUT_S = 5;

    private ?Driver $driver = null;
    private ?Failure $failure = null;
    private PartState $state = PartState::Open;
    private Effects $effects;
    private StaticProperties $statics;
    private ?ConnectionSettings $settings = null;
    /** Whether the response has left, so that this process may wait for the decision. */
    private bool $isAnswered = false;
    private bool $isRollbackOnly = false;
    /** Whether the response reports a failure whatever its status is, as for a rendered exception. */
    private bool $hidesFailure = false;
    /** Whether the response is a 5xx, which includes the package's own. */
    private bool $hasFailed = true;
    /** The connection on which the proxy says what the client gets. It is false if the proxy does not say that. */
    private PendingWork|false|null $answer = null;
    private array $answerListeners = [];
    /** Whether the proxy keeps the response from its client until the deferred work has run. */
    private bool $holdsAnswer = false;

    /** The address to which a named service has redirected last. */
    public ?string $redirect = null;

    /**
     * @param ?string $ticket null for work that has begun a transaction without a database
     */
    public function __construct(
        private Database $db,
        private ?string $ticket,
        private string $context,
        public readonly Run $calls,
    ) {
        $this->effects = new Effects();
        $this->statics = new StaticProperties();
    }

    /** @throws Failure if the transaction has to abort for a cause that the handler may not know */
    public function run(Closure $handler): Response
    {
        try {
            if ($this->ticket === null) {
                return tap($handler(), $this->checkOpen(...));
            }
            $this->failingOnError(function () {
                $this->driver = match ($this->db->getDriverName()) {
                    'sqlite' => new Sqlite($this, $this->db->getPdo(), $this->ticket),
                    'pgsql' => new Postgres($this, $this->db, $this->ticket),
                    'mysql', 'mariadb' => new Mysql($this, $this->db, $this->ticket),
                    default => $this->refuse("nemcon/laravel can't join on {$this->db->getDriverName()}."),
                };
                if ($this->db->transactionLevel() > 0) {
                    $this->refuse('A transaction is open before the request joins.');
                }
                $this->driver->join();
                if ($this->driver instanceof Postgres) {
                    $this->settings = new ConnectionSettings($this->db->getPdo());
                }
            });
            $response = $this->withLentPdo($handler);
            if ($response->isServerError()) {
                return $response;
            }
            if ($this->isRollbackOnly || !$this->prepare($response)) {
                $response->headers->set('Nemcon-Rollback', 'always');
            } else {
                $this->state = PartState::Prepared;
                if ($this->hidesFailure && $response->getStatusCode() < 400) {
                    $response->headers->set('Nemcon-Rollback', 'after-call');
                }
            }
            $this->hasFailed = false;
            return $response;
        } finally {
            if ($this->state === PartState::Open) {
                $this->state = PartState::Aborted;
                $this->driver?->abandon($this->failure?->getMessage() ?? 'OPERATION_FAILED The request has failed.');
            }
        }
    }

    public function defer(bool $afterCommit, callable $work): void
    {
        $this->failingOnError(fn () => new Server());
        if ($this->isAnswered) {
            $this->effects->addWork($afterCommit, $work(...));
            $this->runDeferred();
            return;
        }
        // Without a ticket this work precedes the response, so the client's next request may rely on it.
        $this->holdsAnswer = $this->holdsAnswer || $this->onAnswer(function (string $answer) {
            // A response may be discarded in an outage, whose end the client must not wait for.
            $this->holdsAnswer = $answer !== 'discarded';
        });
        $work = $this->failingOnError(fn () => $this->settings?->keptFor($work(...))) ?? $work(...);
        $this->effects->addWork($afterCommit, Surroundings::keptFor($this->statics->keptFor($work)));
    }

    /** Takes the outcome of the transaction that the work has begun. */
    public function settle(PartState $outcome): void
    {
        [$this->state, $this->isAnswered] = [$outcome, true];
        $this->runDeferred();
    }

    /** @return string `committed`, `aborted` or `unknown`, as the database has it for a prepared part */
    public function outcomeInDatabase(): string
    {
        try {
            return $this->driver?->outcome() ?? 'unknown';
        } catch (Throwable $error) {
            Log::error("The database can't tell the outcome: {$error->getMessage()}", $this->calls->transaction);
            return 'unknown';
        }
    }

    public function failure(): ?Failure
    {
        return $this->failure;
    }

    public function isRollbackOnly(): bool
    {
        return $this->isRollbackOnly;
    }

    public function isAnswered(): bool
    {
        return $this->isAnswered;
    }

    public function isOpen(): bool
    {
        return $this->state === PartState::Open;
    }

    /**
     * Calls the listener after the decision, and before the proxy answers the client or runs the request again.
     *
     * @param Closure $listener gets `committed`, `aborted` or `discarded`, and whether the response is a 5xx
     * @param bool $isFirst for a listener that releases a lock, since the others may wait for that lock's next taker
     * @return bool false if it will not be called, as for a request that is not the first of its chain
     */
    public function onAnswer(Closure $listener, bool $isFirst = false): bool
    {
        if ($this->state !== PartState::Open || $this->context === 'unproxied') {
            return false;
        }
        $this->answer ??= PendingWork::open($this->context) ?? false;
        if ($this->answer) {
            $isFirst ? array_unshift($this->answerListeners, $listener) : $this->answerListeners[] = $listener;
        }
        return (bool) $this->answer;
    }

    public function runAnswerListeners(): void
    {
        $this->isAnswered = true;
        if ($this->answerListeners === []) {
            return;
        }
        $answer = $this->answer->awaitAnswer();
        foreach (array_splice($this->answerListeners, 0) as $listener) {
            rescue(fn () => Nemcon::outside(fn () => $listener($answer, $this->hasFailed)));
        }
        if (!$this->holdsAnswer) {
            $this->answer->close();
        }
    }

    public function releaseAnswer(): void
    {
        if ($this->answer) {
            $this->answer->close();
        }
    }

    public function isOnSqlite(): bool
    {
        return $this->db->getDriverName() === 'sqlite';
    }

    /** Repeats writes that the abort has undone. Laravel's stores would swallow the refusal of SQLite's guards. */
    public function writeAgain(Closure $writes): void
    {
        if (!$this->isOnSqlite()) {
            $writes();
            return;
        }
        $deadline = microtime(true) + self::WRITE_TURN_TIMEOUT_S;
        while (!$this->db->transaction(fn () => $this->writeUnlessHeld($writes))) {
            if (microtime(true) > $deadline) {
                throw new RuntimeException('nemcon: A transaction in doubt has kept out a session or a rate limit.');
            }
            usleep(5_000);
        }
    }

    /** Whether the writes of a connection, or of a cache, are in the request's transaction. */
    public function includes(object $store): bool
    {
        if ($store instanceof Repository && $store->getStore() instanceof DatabaseStore) {
            $store = $store->getStore()->getConnection();
        }
        return $this->state === PartState::Open && $this->ticket !== null && $store === $this->db;
    }

    public function setRollbackOnly(): void
    {
        if ($this->state !== PartState::Open && $this->state !== PartState::Aborted) {
            throw new Failure('INVALID_REQUEST', 'Nemcon::setRollbackOnly() was called after the response.');
        }
        $this->isRollbackOnly = true;
    }

    public function noteException(): void
    {
        $this->hidesFailure = true;
    }

    public function noteCall(): void
    {
        $this->effects->addCall();
    }

    /** Gives a call to a named service its ticket. Returns null if it follows a commit, and so goes alone. */
    public function enterCall(array $target, array $description): ?NamedCall
    {
        if ($this->isAnswered && $this->decision() === PartState::Committed) {
            return null;
        }
        $this->checkOpen();
        return $this->failingOnError(fn () => $this->calls->enter($target, $description));
    }

    public function noteFailedCall(string $failure): void
    {
        if ($this->state === PartState::Open) {
            $this->failure ??= Failure::fromHeader($failure);
        }
    }

    public function noteSavepoint(string $verb, string $name): void
    {
        $this->effects->noteSavepoint($verb, $name);
        if ($verb === 'rollback') {
            $this->settings?->noteRollback();
        }
    }

    public function noteStatement(string $text): void
    {
        $this->failingOnError(fn () => $this->settings?->noteStatement($text));
    }

    public function runDeferred(): void
    {
        $this->effects->run($this->decision(...), $this->calls->transaction);
    }

    public function checkConnection(Database $db, string $sql): void
    {
        $mayWrite = fn () => ($read = Sql::of($db, $sql))->mayWrite() || $read->callsWritingFunction($db);
        if ($this->state === PartState::Prepared && !$this->isAnswered && !headers_sent()) {
            $detail = "SQL between nemcon's middleware and the response can't join the transaction.";
            throw new Failure('INVALID_REQUEST', $detail);
        } elseif ($this->state !== PartState::Open) {
            // Terminable middleware, `defer` and `dispatchAfterResponse` write only after a commit.
            if ($this->state === PartState::Prepared || ($this->state !== PartState::Committed && $mayWrite())) {
                $this->decision() === PartState::Committed
                    || throw new Failure('INVALID_REQUEST', "The request's transaction has aborted.");
            }
        } elseif ($this->ticket === null && !$this->isIndependent($db)) {
            $this->refuse('This transaction has begun without a database, so a statement would commit alone.');
        } elseif ($db->getRawPdo() instanceof Connection || $this->isIndependent($db)) {
            return;
        } elseif ($db->getDatabaseName() === $this->db->getDatabaseName()) {
            $this->refuse("A second connection, as after DB::reconnect, is not in the request's transaction.");
        } elseif ($mayWrite()) {
            $remedy = 'Put it into DB::afterCommit, or name that connection in the setting independent_connections.';
            $this->refuse("A write to the database {$db->getName()} would commit alone. $remedy");
        }
    }

    public function checkOpen(): void
    {
        if ($this->failure || $this->state !== PartState::Open) {
            throw $this->failure ?? new Failure('INVALID_REQUEST', "The request's PDO was used after its response.");
        }
    }

    public function refuse(string $why): never
    {
        $this->fail(new Failure('INVALID_REQUEST', $why));
    }

    public function fail(Throwable $error): never
    {
        throw $this->failure ??= Errors::toFailure($error);
    }

    public function failingOnError(Closure $step): mixed
    {
        try {
            return $step();
        } catch (Throwable $error) {
            $this->fail($error);
        }
    }

    /**
     * A call may have aborted the transaction already, and the sidecar then refuses the rows of SQLite.
     *
     * @return bool false in that case, if the response refuses the request, and so is still true
     */
    private function prepare(Response $response): bool
    {
        try {
            $this->failingOnError($this->driver->prepare(...));
            return true;
        } catch (Failure $failure) {
            $isRefusal = $response->getStatusCode() >= 400 || $this->hidesFailure;
            return $isRefusal && $this->effects->hasCall() && $this->driver instanceof Sqlite ? false : throw $failure;
        }
    }

    private function writeUnlessHeld(Closure $writes): bool
    {
        // This write changes nothing, and takes the file's lock.
        $this->db->statement('DELETE FROM nemcon_meta WHERE 0');
        if ($this->db->select('SELECT 1 FROM nemcon_held LIMIT 1')) {
            return false;
        }
        $writes();
        return true;
    }

    private function isIndependent(Database $db): bool
    {
        // A second connection to the request's SQLite file would wait for the request's own lock.
        $isSameFile = $db->getDriverName() === 'sqlite' && $db->getDatabaseName() === $this->db->getDatabaseName();
        $isNamed = in_array($db->getName(), config('nemcon.independent_connections', ['cache']));
        return $isNamed && !$isSameFile && $db->getName() !== $this->db->getName();
    }

    /** Laravel sees no transaction, so that its own ones, its retries and one rollBack too many keep their meaning. */
    private function withLentPdo(Closure $handler): Response
    {
        $db = $this->db;
        [$pdo, $readPdo] = [$db->getPdo(), $db->getRawReadPdo()];
        $reconnector = (fn () => $this->reconnector)->call($db);
        $lent = new Connection($this->driver, $pdo);
        $db->setPdo($lent)->setReadPdo(null)->setReconnector(fn () => $this->fail(Errors::outage()));
        try {
            $response = $handler();
            $this->checkOpen();
            if (!$response->isServerError()) {
                $this->hidesFailure = $this->hidesFailure || Graphql::hasErrors((string) $response->getContent());
                $this->checkEnding($response, $lent);
            }
            return $response;
        } finally {
            $db->setPdo($pdo)->setReadPdo($readPdo)->setReconnector($reconnector);
        }
    }

    private function checkEnding(Response $response, Connection $lent): void
    {
        if ($this->db->getRawPdo() !== $lent) {
            $this->refuse('The request has closed or replaced its connection.');
        }
        if ($lent->inTransaction()) {
            $this->refuse('A local transaction was left open.');
        }
        if ($response instanceof StreamedResponse) {
            $this->refuse('A streamed response would run after the transaction.');
        }
        $reportsFailure = $response->getStatusCode() >= 400 || $this->isRollbackOnly || $this->hidesFailure;
        if (!$reportsFailure && $this->effects->hasUndoneCall()) {
            $remedy = 'Call Nemcon::setRollbackOnly(), or answer with a status of 400 or more.';
            $this->refuse("A local rollback can't undo a call to a service. $remedy");
        }
    }

    private function decision(): PartState
    {
        if ($this->state === PartState::Prepared) {
            $this->state = Nemcon::outside(fn () => Sidecar::awaitDecision(strstr($this->ticket, '~', true)));
        }
        return $this->state;
    }
}
