<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use PDO;
use PDOException;

/**
 * The settings that a request changes on PostgreSQL, such as its tenant's search path. Work after the decision gets
 * the values of its own time, although the request may change them again, and an abort undoes them.
 *
 * @internal
 */
final class ConnectionSettings
{
    private const NAME = '/\b(?:re)?set\s+(?:session\s+)?([\w."]+)/i';
    /** These have statements of their own, such as SET SCHEMA. */
    private const USUAL_NAMES = ['search_path', 'timezone', 'role'];

    /** @var array<string, ?string> each value before the request's first change of it */
    private array $first = [];
    /** @var array<string, ?string> */
    private array $latest = [];
    private bool $mayHaveChanged = false;

    public function __construct(private PDO $pdo)
    {
    }

    /** Runs before a SET or a RESET. */
    public function noteStatement(string $text): void
    {
        if (preg_match_all(self::NAME, $text, $found)) {
            $names = [...self::USUAL_NAMES, ...str_replace('"', '', array_map(strtolower(...), $found[1]))];
            $this->first += $this->readIfPossible(array_diff($names, array_keys($this->first)));
            $this->mayHaveChanged = true;
        }
    }

    public function noteRollback(): void
    {
        $this->mayHaveChanged = true;
    }

    public function keptFor(Closure $work): Closure
    {
        if ($this->mayHaveChanged) {
            $this->latest = $this->readIfPossible(array_keys($this->first)) + $this->latest;
            $this->mayHaveChanged = false;
        }
        $kept = $this->latest;
        return function () use ($kept, $work) {
            $usual = $this->read(array_keys($this->first));
            $changed = array_diff_assoc($kept + $this->first, $usual);
            try {
                $this->write($changed);
                return $work();
            } finally {
                $this->write(array_intersect_key($usual, $changed));
            }
        };
    }

    /** After an error, a local transaction takes no statement until its rollback. */
    private function readIfPossible(array $names): array
    {
        try {
            return $this->read($names);
        } catch (PDOException $error) {
            return $error->getCode() === '25P02' ? [] : throw $error;
        }
    }

    private function read(array $names): array
    {
        $calls = array_map(fn ($name) => "current_setting({$this->quote($name)}, true)", $names);
        $values = $names ? $this->pdo->query('SELECT ' . implode(', ', $calls))->fetch(PDO::FETCH_NUM) : [];
        return array_combine($names, $values);
    }

    private function write(array $values): void
    {
        foreach ($values as $name => $value) {
            $this->pdo->exec("SELECT set_config({$this->quote($name)}, {$this->quote($value)}, false)");
        }
    }

    /** A name that looks like a number is an integer as an array's key. */
    private function quote(string|int|null $text): string
    {
        return $this->pdo->quote((string) $text);
    }
}
