<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Database\Connection as Database;
use PDO;
use PDOException;
use PDOStatement;

/**
 * The database's side of a part.
 *
 * @internal
 */
abstract class Driver
{
    /** The latest request with a persistent connection. Under Octane one script serves many requests. */
    private static ?self $atShutdown = null;

    public bool $isInLocalTransaction = false;
    /** A statement that is sent with the package's next one, which saves a round trip. */
    protected ?string $owed = null;
    private bool $hasBegun = false;

    public function __construct(protected Part $part, protected PDO $pdo, protected string $ticket)
    {
    }

    abstract public function read(string $text): Sql;

    abstract public function join(): void;

    abstract public function prepare(): void;

    abstract protected function execute(Sql $sql, Closure $send, ?PDOStatement $statement): mixed;

    public function abandon(string $why): void
    {
        rescue($this->rollBack(...), report: false);
    }

    /** @return ?string `committed` or `aborted`, if the database knows how the prepared part has ended */
    public function outcome(): ?string
    {
        return null;
    }

    /** @return string what the database gets in place of the application's text */
    public function translate(string $text): string
    {
        return $text;
    }

    public function statement(string $text, Closure $send, ?PDOStatement $statement = null): mixed
    {
        $sql = $this->check($text);
        if ($savepoint = $sql->savepoint()) {
            // A later release would also end the application's savepoint.
            $this->part->failingOnError($this->exec(...));
            return tap($this->failingOnOutage($send), fn () => $this->part->noteSavepoint(...$savepoint));
        }
        $sql->sets() && $this->part->noteStatement($text);
        return $this->execute($sql, $send, $statement);
    }

    /** From PHP 8.4 on, PDO has SQLite's incremental BLOB I/O, which fires no trigger. */
    public function checkMethod(string $method): void
    {
        if (strcasecmp($method, 'openBlob') === 0) {
            $this->part->refuse('A part would lose a write through openBlob. Use SELECT and UPDATE.');
        }
    }

    /** A lost connection has to fail the part, since only then the proxy runs the request again. */
    public function failingOnOutage(Closure $send): mixed
    {
        try {
            return $send();
        } catch (PDOException $error) {
            throw Errors::isOutage($error) ? $this->part->fail($error) : $error;
        }
    }

    public function beginLocal(): void
    {
        $this->part->checkOpen();
        $this->isInLocalTransaction && throw new PDOException('There is already an active transaction');
        $this->run('SAVEPOINT nemcon_local');
        $this->part->noteSavepoint('savepoint', 'nemcon_local');
        $this->isInLocalTransaction = true;
    }

    public function endLocal(bool $commits): void
    {
        $this->isInLocalTransaction || throw new PDOException('There is no active transaction');
        $this->isInLocalTransaction = false;
        if ($commits) {
            $this->part->checkOpen();
            try {
                $this->pdo->exec('RELEASE SAVEPOINT nemcon_local');
                return;
            } catch (PDOException $error) {
                // After a caught error, PostgreSQL's COMMIT rolls back too.
                $error->getCode() === '25P02' || $this->part->fail($error);
            }
        }
        $this->run('ROLLBACK TO nemcon_local', 'RELEASE SAVEPOINT nemcon_local');
        $this->part->noteSavepoint('rollback', 'nemcon_local');
    }

    protected function check(string $text): Sql
    {
        $this->part->checkOpen();
        $sql = $this->read($text);
        if ($unsupported = $sql->unsupported()) {
            $this->part->refuse("$unsupported can't be sent under a ticket.");
        }
        return $sql;
    }

    protected function begin(): void
    {
        $this->query('BEGIN');
        $this->hasBegun = true;
        $this->rollBackAtShutdown();
    }

    /** A persistent connection would keep the transaction after `exit` or a fatal error. */
    protected function rollBackAtShutdown(): void
    {
        if (!$this->pdo->getAttribute(PDO::ATTR_PERSISTENT)) {
            return;
        }
        if (!self::$atShutdown) {
            register_shutdown_function(static fn () => rescue(self::$atShutdown->rollBack(...), report: false));
        }
        self::$atShutdown = $this;
    }

    protected function rollBack(): void
    {
        if ($this->hasBegun) {
            $this->hasBegun = false;
            $this->pdo->exec('ROLLBACK');
        }
    }

    /** A persistent connection with the same settings would be the first one again. */
    protected static function secondConnection(Database $db): PDO
    {
        $config = array_replace_recursive($db->getConfig(), ['options' => [PDO::ATTR_PERSISTENT => false]]);
        return app('db.factory')->make($config)->getPdo();
    }

    /** @return mixed the first value that the last statement returns */
    protected function query(string ...$statements): mixed
    {
        $run = fn ($_, $sql) => $this->pdo->query($sql)->fetchColumn();
        return $this->part->failingOnError(fn () => array_reduce($statements, $run));
    }

    /** Sends what is owed and these statements as one text. */
    protected function exec(string ...$statements): void
    {
        [$text, $this->owed] = [implode('; ', array_filter([$this->owed, ...$statements])), null];
        $text === '' || $this->pdo->exec($text);
    }

    private function run(string ...$statements): void
    {
        $this->part->failingOnError(fn () => array_map($this->exec(...), $statements));
    }
}
