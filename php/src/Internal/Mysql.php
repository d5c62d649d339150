<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Database\Connection as Database;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use Nemcon\Laravel\Failure;
use PDO;
use PDOException;
use PDOStatement;
use WeakReference;

/**
 * The request runs an XA transaction by the statements in its ticket's row, and the participant ends it.
 *
 * @internal
 */
final class Mysql extends Driver
{
    private const TICKET_QUERY = 'SELECT state, first, last, abandon, outcome, unsafe_tables, '
        . '@@transaction_isolation, @@sql_mode, @@autocommit, CONNECTION_ID() '
        . 'FROM nemcon_tickets WHERE hash = SHA2(%s, 256)';
    private const DENIED_ERRORS = [1142, 1143];
    private const NO_TICKETS_ERRORS = [...self::DENIED_ERRORS, 1146];
    private const CANCELLED_ERROR = 1317;
    private const WITHIN_XA_ERROR = 1399;
    private const TICKET_IN_USE_ERROR = 1440;
    private const UNREAD_RESULT_ERROR = 2014;
    private const ROW_HELD_ERROR = 3572;

    /** Whether this request has an XA transaction that it has not ended. */
    private static bool $isInXa = false;

    private string $last;
    private string $abandon;
    private string $outcomeQuery;
    private string $level;
    private int $connectionId;
    /** @var list<string> */
    private array $modes = [];
    /** @var array<string, true> the lines of the ticket's column unsafe_tables */
    private array $listed;
    /** @var list<string> */
    private array $written = [];
    private ?MysqlSql $latestSql = null;
    /** @var ?WeakReference<PDOStatement> */
    private ?WeakReference $latestResult = null;
    private bool $hasRead = false;
    private bool $hasLocks = false;
    private bool $hasSnapshot = false;
    private bool $isSnapshotOld = false;
    private bool $isReadOnly = false;
    private bool $isNextReadOnly = false;

    public function __construct(Part $part, private Database $db, string $ticket)
    {
        parent::__construct($part, $db->getPdo(), $ticket);
    }

    /**
     * A persistent connection is still within XA if an earlier request has died before its shutdown function. This
     * request's writes would then succeed and never commit, so it gets a new connection.
     */
    public static function avoidLeftParts(Database $db): void
    {
        $connect = $db->getRawPdo();
        if (!$connect instanceof Closure || empty($db->getConfig('options')[PDO::ATTR_PERSISTENT])) {
            return;
        }
        $db->setPdo(function () use ($connect) {
            $pdo = $connect();
            if (self::$isInXa || !$pdo->inTransaction() || !self::isWithinXa($pdo)) {
                return $pdo;
            }
            self::errorOf($pdo, 'KILL CONNECTION_ID()');
            return $connect();
        });
    }

    public function read(string $text): MysqlSql
    {
        if ($this->latestSql?->text !== $text) {
            $this->latestSql = new MysqlSql($text, $this->modes);
        }
        return $this->latestSql;
    }

    public function join(): void
    {
        if ($this->pdo->getAttribute(PDO::ATTR_ERRMODE) !== PDO::ERRMODE_EXCEPTION) {
            $this->part->refuse('The connection needs PDO::ERRMODE_EXCEPTION.');
        }
        [
            $state, $first, $this->last, $this->abandon, $this->outcomeQuery, $unsafe,
            $this->level, $modes, $autocommit, $connectionId,
        ] = $this->readTicket()
            ?? throw new Failure('TICKET_REFUSED', 'This ticket is unknown, over, or not for this database.');
        $this->connectionId = (int) $connectionId;
        $state === 'unused' || throw new Failure('TICKET_REFUSED', 'This ticket has been used.');
        $autocommit || $this->part->refuse('The connection needs autocommit.');
        $this->modes = explode(',', $modes ?? '');
        $this->listed = array_fill_keys(array_filter(explode("\n", $unsafe ?? '')), true);
        self::$isInXa = true;
        $this->rollBackAtShutdown();
        $this->runList($first, 'TICKET_REFUSED');
    }

    public function prepare(): void
    {
        $this->runList($this->last, 'INVALID_REQUEST');
        self::$isInXa = false;
    }

    public function outcome(): ?string
    {
        $state = self::secondConnection($this->db)->query($this->outcomeQuery)->fetchColumn();
        return in_array($state, ['committed', 'aborted'], true) ? $state : null;
    }

    public function translate(string $text): string
    {
        $sql = $this->check($text);
        if ($sql->characteristics()) {
            // MySQL takes no SET TRANSACTION within XA, so `execute` does what it asks for.
            return 'DO 0';
        }
        // Without a ticket the query would have a new snapshot, with the writes of those who had the request's locks.
        if (!$this->hasOldSnapshot() || !($this->hasLocks || $sql->takesLocks()) || !$sql->readsSnapshot()) {
            return $text;
        }
        $this->checkReads($sql, $this->hiddenIn($sql));
        if ($operator = $sql->setOperator()) {
            $this->rerunSerializable($operator);
        }
        return $sql->withSharedLocks();
    }

    public function beginLocal(): void
    {
        $this->noteTransactionStart();
        parent::beginLocal();
    }

    /** A ROLLBACK fails within XA, so a connection that can't leave it is closed. */
    protected function rollBack(): void
    {
        if (!self::$isInXa) {
            return;
        }
        self::$isInXa = false;
        try {
            $this->runList($this->abandon, 'OPERATION_FAILED');
        } catch (PDOException | Failure) {
            $this->close();
        }
    }

    /** @param MysqlSql $sql */
    protected function execute(Sql $sql, Closure $send, ?PDOStatement $statement): mixed
    {
        if ($statement && $statement->queryString === $sql->text && $this->translate($sql->text) !== $sql->text) {
            $this->rerunSerializable('a query that was prepared before its locks');
        }
        $hidden = $this->hiddenIn($sql);
        $this->checkReads($sql, $hidden);
        $this->checkSearch($sql);
        $this->noteTransactionStart();
        $sql->characteristics() && $this->noteCharacteristics($sql->characteristics());
        $sql->writes() && $this->checkWrites($sql);
        try {
            if ($this->hasRead && !$this->locksReads()) {
                $this->guard($sql, $statement instanceof Statement ? $statement->bindings() : []);
            }
            $result = $send();
            $cursor = $statement ?? $result;
            $this->latestResult = $cursor instanceof PDOStatement ? WeakReference::create($cursor) : null;
            return $result;
        } catch (PDOException $error) {
            throw self::isFatal($error) ? $this->part->fail($error) : $error;
        } finally {
            $this->hasRead = $this->hasRead || $sql->reads();
            $this->hasSnapshot = $this->hasSnapshot || $hidden !== null || $sql->takesSnapshot();
            $this->hasLocks = $this->hasLocks || $hidden !== null || $sql->takesLocks();
        }
    }

    private static function isFatal(PDOException $error): bool
    {
        $isCancelled = self::numberOf($error) === self::CANCELLED_ERROR;
        return $isCancelled || preg_match('/^(40|XA)/', $error->errorInfo[0] ?? '') || Errors::isOutage($error);
    }

    private static function numberOf(PDOException $error): ?int
    {
        return $error->errorInfo[1] ?? null;
    }

    /** XA START fails in every transaction, and its error tells an XA transaction from the application's own. */
    private static function isWithinXa(PDO $pdo): bool
    {
        return self::errorOf($pdo, "XA START 'nemcon'") === self::WITHIN_XA_ERROR;
    }

    /** @return ?int the number of the statement's error */
    private static function errorOf(PDO $pdo, string $statement): ?int
    {
        try {
            $pdo->exec($statement);
            return null;
        } catch (PDOException $error) {
            return self::numberOf($error);
        }
    }

    private function readTicket(): ?array
    {
        try {
            $query = sprintf(self::TICKET_QUERY, $this->pdo->quote($this->ticket));
            return $this->pdo->query($query)->fetchAll(PDO::FETCH_NUM)[0] ?? null;
        } catch (PDOException $error) {
            if (!Errors::isOutage($error) && str_contains($this->query('SELECT VERSION()'), 'MariaDB')) {
                $this->part->refuse("MariaDB can lose a part's commit. "
                    . 'The service needs MySQL, PostgreSQL, or the join through the coordinator.');
            }
            in_array(self::numberOf($error), self::NO_TICKETS_ERRORS, true) || throw $error;
            throw new Failure('TICKET_REFUSED', "The service can't read nemcon_tickets. The participant needs "
                . "parts: allowed, and nemcon doctor names missing rights. MySQL says: {$error->errorInfo[2]}");
        }
    }

    /** @param string $reason of a failure that the participant's statements name themselves */
    private function runList(string $list, string $reason): void
    {
        try {
            // An unbuffered result, or a procedure's further ones, would keep the connection from taking a statement.
            $this->latestResult?->get()?->closeCursor();
            array_map($this->pdo->exec(...), explode('; ', $list));
        } catch (PDOException $error) {
            if (self::numberOf($error) === self::TICKET_IN_USE_ERROR) {
                throw new Failure('TICKET_REFUSED', 'This ticket is in use.');
            }
            if (in_array(self::numberOf($error), self::DENIED_ERRORS, true)) {
                $this->part->refuse('The service lacks a right, and nemcon doctor names missing rights. '
                    . "MySQL says: {$error->errorInfo[2]}");
            }
            $hasCause = preg_match("/nemcon: ([^']*)/", $error->getMessage(), $found);
            throw $hasCause ? new Failure($reason, $found[1]) : $error;
        }
    }

    /** PDO can't close a persistent connection, or one that others refer to, so the server has to. */
    private function close(): void
    {
        $this->db->disconnect();
        if (self::errorOf($this->pdo, 'KILL CONNECTION_ID()') === self::UNREAD_RESULT_ERROR) {
            self::secondConnection($this->db)->exec("KILL $this->connectionId");
        }
    }

    /** Outside a local transaction, each statement is a transaction of its own. */
    private function noteTransactionStart(): void
    {
        if (!$this->isInLocalTransaction) {
            $this->isSnapshotOld = $this->hasSnapshot;
            [$this->isReadOnly, $this->isNextReadOnly] = [$this->isNextReadOnly, false];
        }
    }

    private function hasOldSnapshot(): bool
    {
        $isSnapshotOld = $this->isInLocalTransaction ? $this->isSnapshotOld : $this->hasSnapshot;
        return $isSnapshotOld && $this->keepsSnapshot();
    }

    private function keepsSnapshot(): bool
    {
        return $this->level === 'REPEATABLE-READ' && !$this->locksReads();
    }

    /** Outside a local transaction, each statement of a procedure would have a new snapshot. */
    private function checkReads(MysqlSql $sql, ?string $hidden): void
    {
        if ($this->hasOldSnapshot() || ($sql->isCall() && !$this->isInLocalTransaction && $this->keepsSnapshot())) {
            $hidden === null || $this->rerunSerializable($hidden);
            $sql->locksPartOfJoin() && $this->rerunSerializable('a join with FOR UPDATE OF');
            $sql->mixesCatalog() && $this->rerunSerializable('a query of the catalog');
        }
    }

    /** Whether the part runs at serializable. */
    private function locksReads(): bool
    {
        return $this->level === 'SERIALIZABLE'
            || ($this->level === 'REPEATABLE-READ' && isset($this->listed['level serializable']));
    }

    /** @return ?string the name by which a statement may reach reads and locks that its text does not show */
    private function hiddenIn(MysqlSql $sql): ?string
    {
        return $this->firstListed('read ', $sql->names())
            ?? $this->firstListed('call ', $sql->calls())
            ?? $this->firstListed('write ', $sql->writes() ? $sql->targets() : []);
    }

    /** @param list<string> $names */
    private function firstListed(string $use, array $names): ?string
    {
        return Arr::first($names, fn (string $name) => isset($this->listed[$use . Str::lower($name)]));
    }

    private function rerunSerializable(string $through): never
    {
        $this->part->fail(new Failure('CONFLICT', 'NEEDS_SERIALIZABLE The request would read an old snapshot '
            . "through $through. Give the pool the level read committed, or allow a second attempt, which is "
            . 'serializable.'));
    }

    private function checkSearch(MysqlSql $sql): void
    {
        $searched = in_array('against', $sql->calls(), true) ? $sql->names() : [];
        foreach (array_intersect($this->written, $searched) as $table) {
            $this->part->refuse("A full-text search would miss the request's own writes to $table, "
                . 'which MySQL indexes at the commit. Search before the write.');
        }
    }

    /** @param list<string> $list */
    private function noteCharacteristics(array $list): void
    {
        if ($this->isInLocalTransaction) {
            $this->part->refuse('SET TRANSACTION has to come before its local transaction.');
        }
        $own = 'isolation level ' . strtolower(strtr($this->level, '-', ' '));
        foreach (array_diff($list, [$own, 'read only', 'read write']) as $other) {
            $this->part->refuse("The $other has to be the connection's default.");
        }
        $this->isNextReadOnly = in_array('read only', $list) || ($this->isReadOnly && !in_array('read write', $list));
    }

    private function checkWrites(MysqlSql $sql): void
    {
        if ($this->isReadOnly) {
            $this->part->refuse("A READ ONLY transaction can't write.");
        }
        $this->written = array_values(array_unique([...$this->written, ...$sql->targets()]));
        if ($table = $this->firstListed('', $sql->targets())) {
            $this->part->refuse(
                "A write to the table $table can't be rolled back, since it is not InnoDB's, "
                . 'or leads to such a table by a trigger or a view.',
            );
        }
    }

    /**
     * A value that is written back to a locked row may stem from before the write of the lock's holder.
     *
     * @param array<int|string, array{mixed, int}> $bindings
     */
    private function guard(MysqlSql $sql, array $bindings): void
    {
        [$rows, $parameters] = $sql->overwrittenRows() ?? [null, []];
        if ($rows === null) {
            return;
        }
        $findsRow = function (string $lock) use ($rows, $parameters, $bindings): bool {
            $query = $this->pdo->prepare("$rows $lock");
            foreach ($parameters as $at => $parameter) {
                if (isset($bindings[$parameter])) {
                    $query->bindValue(is_int($parameter) ? $at + 1 : $parameter, ...$bindings[$parameter]);
                }
            }
            return $query->execute() && $query->fetchAll(PDO::FETCH_COLUMN) !== [];
        };
        try {
            $findsRow('FOR UPDATE NOWAIT');
        } catch (PDOException $error) {
            // The UPDATE itself reports an error in its clauses.
            self::isFatal($error) && throw $error;
            // If no row is left after the wait, a version column has noticed the holder's write.
            if (self::numberOf($error) === self::ROW_HELD_ERROR && $findsRow('FOR UPDATE')) {
                $this->part->fail(new Failure('CONFLICT', 'Another transaction was changing this row.'));
            }
        }
    }
}
