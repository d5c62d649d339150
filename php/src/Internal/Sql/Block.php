<?php

namespace Nemcon\Laravel\Internal\Sql;

/**
 * A query block of MySQL, or what else stands in one pair of parentheses.
 *
 * @internal
 */
final class Block
{
    public const SET_OPERATORS = ['union', 'except', 'intersect'];

    public bool $hasLock = false;
    /** The index of its last token. */
    public int $last = 0;
    private bool $isQuery = false;
    private bool $hasTables = false;

    private function __construct(private ?self $outer)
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
            $next = $words[$at + 1] ?? '';
            match ($word) {
                '(' => $all[] = $block = new self($block),
                ')' => $block = $block->outer ?? $block,
                'union', 'except', 'intersect' => $all[] = $block = new self($block->outer),
                'select' => $block->isQuery = true,
                'table' => $block->isQuery = $block->hasTables = true,
                'from' => $block->hasTables = $block->hasTables || ($block->isQuery && $next !== 'dual'),
                'for' => $block->hasLock = $block->hasLock || $next === 'update' || $next === 'share',
                'lock' => $block->hasLock = true,
                default => null,
            };
            $block->last = $at;
        }
        return $all;
    }

    public function readsWithoutLock(): bool
    {
        return $this->hasTables && !$this->isLocked();
    }

    /** The clause may follow the parentheses around the block. */
    private function isLocked(): bool
    {
        return $this->hasLock || ($this->outer && !$this->outer->isQuery && $this->outer->isLocked());
    }
}
