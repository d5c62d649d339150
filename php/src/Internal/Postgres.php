<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Database\Connection as Database;
use Nemcon\Laravel\Failure;
use Nemcon\Laravel\Internal\Sql\Dialect;
use PDO;
use PDOException;
use PDOStatement;

/**
 * The request prepares its own transaction, which the participant ends.
 *
 * @internal
 */
final class Postgres extends Driver
{
    private const OLD_SNAPSHOT = 'The request reads after an INSERT that may serve as a lock, but its snapshot is '
        . 'older than that row. Use the isolation level read committed, or the setting one_snapshot.';
    /** Between these two, a statement fails where it would wait for a lock. */
    private const BEGIN_GUARD = "SELECT set_config('nemcon.lock_timeout', current_setting('lock_timeout'), true), "
        . "set_config('lock_timeout', '1', true)";
    private const END_GUARD = "SELECT set_config('lock_timeout', current_setting('nemcon.lock_timeout'), true); "
        . 'RELEASE nemcon';
    private const MOST_STATEMENTS = 1000;
    private const LONGEST_STATEMENT = 10_000;
    private const LONGEST_KEY = 200;

    private string $last;
    private ?int $backend = null;
    /** The server's number of the transaction. */
    private int $number;
    /** @var list<list<int|string|null>> statements with their values */
    private array $found = [];
    private bool $hasRead = false;
    private bool $watchesSnapshot;
    /** @var list<string> the tables into which the request has inserted */
    private array $inserted = [];
    /** Whether an earlier local transaction has inserted a row. */
    private bool $followsInsert = false;

    public function __construct(Part $part, private Database $db, string $ticket)
    {
        parent::__construct($part, $db->getPdo(), $ticket);
    }

    public function read(string $text): Sql
    {
        return new Sql($text, Dialect::Postgres);
    }

    public function join(): void
    {
        $this->begin();
        $join = $this->pdo->prepare(
            "SELECT nemcon.join_checked(?), current_setting('transaction_isolation'), pg_backend_pid(), txid_current()"
        );
        $join->execute([$this->ticket]);
        [$this->last, $level, $backend, $number] = $join->fetch(PDO::FETCH_NUM);
        [$this->backend, $this->number] = [(int) $backend, (int) $number];
        $this->watchesSnapshot = !str_starts_with($level, 'read ') && !config('nemcon.one_snapshot');
    }

    public function beginLocal(): void
    {
        parent::beginLocal();
        $this->followsInsert = $this->inserted !== [];
    }

    /**
     * By the statements that have found a row, the database can prove that a later call has used other rows than the
     * earlier calls of its transaction.
     */
    public function statement(string $text, Closure $send, ?PDOStatement $statement = null): mixed
    {
        $result = parent::statement($text, $send, $statement);
        $isWanted = str_contains($this->last, 'refuse_unseen_reads') && strlen($text) <= self::LONGEST_STATEMENT;
        if ($isWanted && count($this->found) < self::MOST_STATEMENTS && self::countOf($result, $statement) > 0) {
            $bindings = $statement instanceof Statement ? $statement->bindings() : [];
            ksort($bindings);
            $this->found[] = [$text, ...array_map(self::keyOf(...), array_column($bindings, 0))];
        }
        return $result;
    }

    public function prepare(): void
    {
        if ($this->found !== []) {
            $list = json_encode($this->found, JSON_INVALID_UTF8_SUBSTITUTE);
            $this->pdo->prepare("SELECT set_config('nemcon.statements', ?, true)")->execute([$list]);
        }
        $this->exec($this->last);
        $this->rollBack();
    }

    public function outcome(): ?string
    {
        try {
            $status = self::secondConnection($this->db)->query("SELECT txid_status($this->number)")->fetchColumn();
            return in_array($status, ['committed', 'aborted'], true) ? $status : null;
        } catch (PDOException $error) {
            // The server has not reached this number, so a failover has lost the part.
            return $error->getCode() === '22023' ? 'aborted' : throw $error;
        }
    }

    /** PDO can't close a persistent connection, so the server has to end one that stays in its transaction. */
    protected function rollBack(): void
    {
        try {
            parent::rollBack();
        } catch (PDOException $error) {
            if (!Errors::isOutage($error) && $this->backend !== null && $this->pdo->inTransaction()) {
                $this->db->disconnect();
                self::secondConnection($this->db)->exec("SELECT pg_terminate_backend($this->backend)");
            }
            throw $error;
        }
    }

    protected function execute(Sql $sql, Closure $send, ?PDOStatement $statement): mixed
    {
        if ($this->watchesSnapshot) {
            $this->checkSnapshot($sql);
        }
        try {
            $isGuarded = $this->hasRead && $sql->overwrites();
            return $isGuarded ? $this->guarded($send, $statement) : $this->withStatementSavepoint($send);
        } catch (PDOException $error) {
            if ($error->getCode() === '25001' && $sql->setsIsolation()) {
                $this->part->refuse("An isolation level has to be the connection's default.");
            }
            // Laravel 13 takes a write in a read-only transaction for a failover, but a standby refuses the join.
            $isOutage = $error->getCode() !== '25006' && Errors::isOutage($error);
            $isFatal = $isOutage || preg_match('/^(40...|25001|2D000)$/', (string) $error->getCode());
            throw $isFatal ? $this->part->fail($error) : $error;
        } finally {
            $this->hasRead = $this->hasRead || $sql->reads();
        }
    }

    private static function countOf(mixed $result, ?PDOStatement $statement): int
    {
        return is_int($result) ? $result : ($statement ?? $result)->rowCount();
    }

    /** @return int|string|null null for a value that is no number and no short text */
    private static function keyOf(mixed $value): int|string|null
    {
        $isText = is_string($value) && strlen($value) <= self::LONGEST_KEY && !str_contains($value, "\0");
        return $isText || is_int($value) ? $value : null;
    }

    /** Without a ticket, each local transaction would have a snapshot of its own. */
    private function checkSnapshot(Sql $sql): void
    {
        $followsInsert = $this->isInLocalTransaction ? $this->followsInsert : $this->inserted !== [];
        if ($followsInsert && $sql->reads() && array_diff($sql->tables()->reads(), $this->inserted)) {
            $this->part->refuse(self::OLD_SNAPSHOT);
        }
        if ($sql->inserts()) {
            $this->inserted = array_values(array_unique([...$this->inserted, ...$sql->tables()->writes()]));
        }
    }

    /** Outside a local transaction, an error undoes only its statement. */
    private function withStatementSavepoint(Closure $send): mixed
    {
        if ($this->isInLocalTransaction) {
            return $send();
        }
        return tap($this->inSavepoint($send), fn () => $this->owed = 'RELEASE nemcon');
    }

    private function inSavepoint(Closure $send, string ...$first): mixed
    {
        $this->exec('SAVEPOINT nemcon', ...$first);
        try {
            return $send();
        } catch (PDOException $error) {
            $this->part->failingOnError(fn () => $this->pdo->exec('ROLLBACK TO nemcon; RELEASE nemcon'));
            throw $error;
        }
    }

    /** A value that is written back to a locked row may stem from before the write of the lock's holder. */
    private function guarded(Closure $send, ?PDOStatement $statement): mixed
    {
        try {
            return $this->inSavepoint(fn () => tap($send(), fn () => $this->exec(self::END_GUARD)), self::BEGIN_GUARD);
        } catch (PDOException $error) {
            // The second run waits for the holder, or repeats the error. If it changes no row, a version has noticed.
            $result = $this->withStatementSavepoint($send);
            if (self::countOf($result, $statement) === 0 || !in_array($error->getCode(), ['55P03', '57014'], true)) {
                return $result;
            }
            $this->part->fail(new Failure('CONFLICT', 'Another transaction was changing this row.'));
        }
    }
}
