<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Support\Str;
use Nemcon\Laravel\Internal\Sql\Dialect;
use PDOException;
use PDOStatement;

/**
 * The request reads its changed rows out and rolls back, and the sidecar commits them with the decision.
 *
 * @internal
 */
final class Sqlite extends Driver
{
    private ?array $script = null;

    public function read(string $text): Sql
    {
        return new Sql($text, Dialect::Sqlite);
    }

    public function join(): void
    {
        $this->script = Sidecar::ask('/v1/parts', $this->ticket, '{}');
        $this->begin();
        $this->query(...$this->script['first']);
    }

    public function prepare(): void
    {
        $rows = (string) $this->query((string) $this->query(...$this->script['last']));
        $this->rollBack();
        Sidecar::ask($this->script['close'], $this->ticket, $rows);
    }

    /** Frees the file at once. Work that has begun its transaction reports its end next, with a better cause. */
    public function abandon(string $why): void
    {
        parent::abandon($why);
        if ($this->script && !$this->part->calls->isOwn()) {
            $body = json_encode(['failed' => $why], JSON_INVALID_UTF8_SUBSTITUTE);
            rescue(fn () => Sidecar::ask('/v1/transactions/leave', $this->ticket, $body));
        }
    }

    protected function execute(Sql $sql, Closure $send, ?PDOStatement $statement): mixed
    {
        if ($sql->changesForeignKeys(fn () => $this->query('PRAGMA foreign_keys'))) {
            $this->part->refuse("SQLite ignores PRAGMA foreign_keys within a ticket's transaction.");
        }
        $this->checkSearchIndexes($sql);
        try {
            return $send();
        } catch (PDOException $error) {
            // Some errors roll the whole transaction back, and only then can another one begin.
            if (rescue(fn () => $this->pdo->exec('BEGIN'), false, false) !== false) {
                $this->part->refuse("The request's transaction has ended by a rollback.");
            }
            throw $error;
        }
    }

    private function checkSearchIndexes(Sql $sql): void
    {
        foreach ($this->script['searchIndexes'] as $index) {
            if (in_array($index, array_map(Str::lower(...), $sql->tables()->writes()), true)) {
                $this->part->refuse(
                    "A part would lose a direct write to the search index $index. Let triggers keep the index.",
                );
            }
        }
    }
}
