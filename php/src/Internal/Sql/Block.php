<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sql;

/**
 * A query block of MySQL, or what else stands in one pair of parentheses.
 *
 * @internal
 */
final class Block
{
    public const SET_OPERATORS = ['union', 'except', 'intersect'];
    private const JOINS = [',', 'join', 'straight_join'];
    /** Each begins a clause whose commas separate no tables. */
    private const OTHER_CLAUSES = [
        'select', 'with', 'values', 'where', 'group', 'having', 'window', 'order', 'limit', 'into', 'of',
    ];

    public bool $hasLock = false;
    /** The index of its last token. */
    public int $last = 0;
    private bool $isQuery = false;
    private bool $hasTables = false;
    private bool $hasJoin = false;
    private bool $hasLockList = false;

    private function __construct(private ?self $outer, private bool $isInFrom = false)
    {
    }

    /**
     * @param list<string> $words
     * @return list<self>
     */
    public static function allIn(array $words): array
    {
        $all = [$block = new self(null)];
        foreach ($words as $at => $word) {
            [$before, $next] = [$words[$at - 1] ?? '', $words[$at + 1] ?? ''];
            // An index hint has FOR JOIN, FOR ORDER BY or FOR GROUP BY.
            if ($before !== 'for') {
                $block->noteJoin($word);
            }
            match ($word) {
                '(' => $all[] = $block = new self($block, $block->isInFrom && in_array($before, ['from', '('], true)),
                ')' => $block = $block->outer ?? $block,
                'union', 'except', 'intersect' => $all[] = $block = new self($block->outer),
                'select' => $block->isQuery = true,
                'table' => $block->isQuery = $block->hasTables = true,
                'from' => $block->noteFrom($next),
                'for' => $block->noteFor($next, $words[$at + 2] ?? ''),
                'lock' => $block->hasLock = true,
                default => null,
            };
            $block->last = $at;
        }
        return $all;
    }

    public function readsWithoutLock(): bool
    {
        return $this->hasTables && !$this->clauseHolder();
    }

    public function locksPartOfJoin(): bool
    {
        return $this->hasJoin && $this->clauseHolder()?->hasLockList;
    }

    /** The locking clause may follow the parentheses around the block. */
    private function clauseHolder(): ?self
    {
        if ($this->hasLock) {
            return $this;
        }
        return $this->outer?->isQuery ? null : $this->outer?->clauseHolder();
    }

    private function noteFrom(string $table): void
    {
        if ($this->isQuery && $table !== 'dual') {
            $this->hasTables = $this->isInFrom = true;
        }
    }

    private function noteFor(string $strength, string $option): void
    {
        if ($strength === 'update' || $strength === 'share') {
            $this->hasLock = true;
            $this->hasLockList = $this->hasLockList || $option === 'of';
        }
    }

    private function noteJoin(string $word): void
    {
        if (in_array($word, self::OTHER_CLAUSES, true)) {
            $this->isInFrom = false;
        } elseif ($this->isInFrom && in_array($word, self::JOINS, true)) {
            $this->addJoin();
        }
    }

    /** Tables in parentheses belong to the query around them. */
    private function addJoin(): void
    {
        if ($this->isQuery) {
            $this->hasJoin = true;
        } else {
            $this->outer?->addJoin();
        }
    }
}
