<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sql;

use Closure;

/**
 * The tables of some statements, in lower case and without their schema.
 *
 * @internal
 */
final class Tables
{
    /** @var list<Level> */
    private array $levels = [];
    /** @var list<Level> the levels around the current one */
    private array $around = [];
    private Level $level;
    /** @var list<string> */
    private array $tokens;
    private int $at;

    /** @param list<list<string>> $statements */
    public function __construct(array $statements)
    {
        foreach ($statements as $tokens) {
            [$this->tokens, $this->around] = [$tokens, []];
            $this->levels[] = $this->level = new Level(null);
            foreach ($tokens as $at => $token) {
                $this->at = $at;
                $this->read($token);
            }
        }
    }

    /** @return list<string> the tables that are read without a lock */
    public function reads(): array
    {
        return $this->gather(fn (Level $level) => $level->locksAll() ? [] : $level->sources);
    }

    /** @return list<string> the tables whose rows are locked by a clause such as FOR UPDATE */
    public function locks(): array
    {
        return $this->gather(fn (Level $level) => $level->lock ? $level->sources : []);
    }

    /** @return list<string> */
    public function writes(): array
    {
        return $this->gather(fn (Level $level) => $level->targets);
    }

    /** @return list<string> the tables whose existing rows get values that do not follow from those rows */
    public function overwrites(): array
    {
        return $this->gather(fn (Level $level) => $level->overwrites ? $level->targets : []);
    }

    /** @return list<string> */
    private function gather(Closure $tablesOf): array
    {
        $lists = array_map(fn (Level $level) => [...$tablesOf($level)], $this->levels);
        return array_values(array_unique(array_merge(...$lists)));
    }

    private function isNear(int $distance, string ...$tokens): bool
    {
        return in_array($this->tokens[$this->at + $distance] ?? '', $tokens, true);
    }

    private function read(string $token): void
    {
        // Of schema.table only the last name counts.
        if ($token === '.' || $this->isNear(1, '.')) {
            return;
        }
        $level = $this->level;
        match ($token) {
            '(', '[' => $this->enterParentheses(),
            ')', ']' => $this->level = array_pop($this->around) ?? $level,
            ',', 'join' => $level->awaiting = $level->list,
            'select' => $level->beginStatement(null),
            'from' => $this->readFrom(),
            'using' => $this->readUsing(),
            'into', 'insert' => $this->readInsert($token),
            'truncate' => $level->beginStatement($level->targets),
            'update', 'share' => $this->readUpdateOrLock($token),
            'set' => $this->readSet(),
            'table' => $this->readTable(),
            'only', 'lateral', 'or' => null,
            'where', 'group', 'having', 'window', 'order', 'limit', 'offset', 'fetch', 'returning',
            'union', 'except', 'intersect', 'values', 'with' => $level->beginList(null),
            default => $this->readName($token),
        };
    }

    /** Parentheses in place of a table hold a join, unless a SELECT follows. */
    private function enterParentheses(): void
    {
        $this->around[] = $outer = $this->level;
        $this->levels[] = $this->level = new Level($outer->awaiting);
        $outer->awaiting = null;
    }

    private function readName(string $token): void
    {
        // These words are modifiers, as in UPDATE OR FAIL and INSERT IGNORE.
        if ($this->isNear(-1, 'or') || ($token === 'ignore' && $this->at === 1)) {
            return;
        }
        $isFunction = $this->level->awaiting === $this->level->list && $this->isNear(1, '(');
        $name = Lexer::name($token);
        if ($name !== null && !$isFunction) {
            $this->level->awaiting?->append($name);
        }
        $this->level->awaiting = null;
    }

    private function readTable(): void
    {
        if ($this->isNear(-1, '', '(', ')', 'union', 'all')) {
            $this->level->awaiting = $this->level->sources;
        }
    }

    private function readFrom(): void
    {
        $level = $this->level;
        if ($this->isNear(-1, 'delete') || ($this->tokens[0] === 'delete' && !$this->around && !$level->isStatement)) {
            $level->beginStatement($level->targets);
        } elseif ($level->isStatement && !$this->isNear(-1, 'distinct')) {
            $level->beginList($level->sources);
        }
    }

    private function readUsing(): void
    {
        if (!$this->isNear(1, '(')) {
            $this->level->beginList($this->level->sources);
        }
    }

    /** MySQL needs no INTO. Elsewhere an INSERT without INTO is an arm of MERGE, or a column. */
    private function readInsert(string $word): void
    {
        if ($word === 'into' || $this->at === 0) {
            $this->level->beginStatement(null);
            $this->level->awaiting = $this->level->targets;
        }
    }

    private function readUpdateOrLock(string $word): void
    {
        $level = $this->level;
        if ($this->isNear(-2, 'duplicate')) {
            // MySQL may name the proposed row: VALUES (1) AS new ON DUPLICATE KEY UPDATE.
            $this->readAssignments($this->isNear(-5, 'as') ? Lexer::name($this->tokens[$this->at - 4]) : null);
        } elseif ($this->isNear(-1, 'for', 'key', 'in')) {
            $isWeak = $word === 'share' && $this->isNear(-1, 'key');
            $level->lock = $isWeak ? 'weak' : ($this->isNear(1, 'of') ? 'named' : 'all');
            $level->beginList(null);
        } elseif ($word === 'update' && !$level->isStatement) {
            $level->beginStatement($level->targets);
        }
    }

    private function readSet(): void
    {
        if ($this->level->list === $this->level->targets || $this->isNear(-1, 'update')) {
            $this->readAssignments('excluded');
        }
    }

    private function readAssignments(?string $proposed): void
    {
        if ((new Assignments(array_slice($this->tokens, $this->at + 1), $proposed))->overwrite()) {
            $this->level->overwrites = true;
        }
        $this->level->beginList(null);
    }
}
