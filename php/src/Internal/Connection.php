<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use PDO;
use PDOStatement;

/**
 * Stands in for the connection's PDO. It shows every statement to the driver, and makes transactions savepoints.
 *
 * @internal
 */
final class Connection extends PDO
{
    public function __construct(private Driver $driver, private PDO $pdo)
    {
    }

    public function prepare(string $query, array $options = []): PDOStatement|false
    {
        $text = $this->driver->translate($query);
        $options = [PDO::ATTR_STATEMENT_CLASS => [Statement::class, [$this->driver, $query]]] + $options;
        return $this->driver->failingOnOutage(fn () => $this->pdo->prepare($text, $options));
    }

    public function exec(string $statement): int|false
    {
        if ($this->driver->read($statement)->begins()) {
            $this->driver->beginLocal();
            return 0;
        }
        $text = $this->driver->translate($statement);
        return $this->driver->statement($statement, fn () => $this->pdo->exec($text));
    }

    public function query(string $query, ?int $fetchMode = null, mixed ...$fetchModeArgs): PDOStatement|false
    {
        $text = $this->driver->translate($query);
        return $this->driver->statement($query, fn () => $this->pdo->query($text, $fetchMode, ...$fetchModeArgs));
    }

    public function beginTransaction(): bool
    {
        $this->driver->beginLocal();
        return true;
    }

    public function commit(): bool
    {
        $this->driver->endLocal(true);
        return true;
    }

    public function rollBack(): bool
    {
        $this->driver->endLocal(false);
        return true;
    }

    public function inTransaction(): bool
    {
        return $this->driver->isInLocalTransaction;
    }

    public function lastInsertId(?string $name = null): string|false
    {
        return $this->pdo->lastInsertId($name);
    }

    public function quote(string $string, int $type = PDO::PARAM_STR): string|false
    {
        return $this->pdo->quote($string, $type);
    }

    public function getAttribute(int $attribute): mixed
    {
        return $this->pdo->getAttribute($attribute);
    }

    public function setAttribute(int $attribute, mixed $value): bool
    {
        return $this->pdo->setAttribute($attribute, $value);
    }

    public function errorCode(): ?string
    {
        return $this->pdo->errorCode();
    }

    public function errorInfo(): array
    {
        return $this->pdo->errorInfo();
    }

    /** The methods of one database, such as pgsqlCopyFromArray, run like a statement without a text. */
    public function __call(string $method, array $arguments): mixed
    {
        $this->driver->checkMethod($method);
        return $this->driver->statement('', fn () => Forward::to($this->pdo, $method, $arguments));
    }
}
