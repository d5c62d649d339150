<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sql;

/**
 * Finds the keywords that a statement uses as names, and quotes them, so that no reader takes one for a clause.
 *
 * @internal
 */
final class Keywords
{
    private const BEFORE_OPERAND = [
        'select', 'distinct', 'from', 'join', 'into', 'update', 'only', 'table', 'truncate', 'set', 'where', 'on',
        'and', 'or', 'not', ',', '=', '<', '+', '-', '|',
    ];
    /** The most tokens from UPDATE to SET, as in UPDATE ONLY database.schema.table * AS alias SET. */
    private const LONGEST_TARGET = 10;

    private int $at = 0;
    /** @var array<string, true> the statement's earlier keywords */
    private array $earlier = [];

    /** @param list<string> $tokens */
    private function __construct(private array $tokens)
    {
    }

    /**
     * @param list<string> $tokens
     * @return list<string>
     */
    public static function withNamesQuoted(array $tokens): array
    {
        $keywords = new self($tokens);
        foreach (array_filter($tokens, Lexer::isWord(...)) as $at => $word) {
            $keywords->at = $at;
            if ($keywords->earlier === [] || $keywords->isKeyword($word)) {
                $keywords->earlier[$word] = true;
            } else {
                $keywords->tokens[$at] = "\"$word\"";
            }
        }
        return $keywords->tokens;
    }

    private function isNear(int $distance, string ...$tokens): bool
    {
        return in_array($this->tokens[$this->at + $distance] ?? '', $tokens, true);
    }

    private function isOperand(): bool
    {
        return $this->isNear(-1, ...self::BEFORE_OPERAND);
    }

    private function isKeyword(string $word): bool
    {
        $isDefinition = isset($this->earlier['create']) || isset($this->earlier['alter']);
        if ($this->isNear(-1, '.') || $this->isNear(1, '.') || ($this->isNear(-1, 'as') && !$isDefinition)) {
            return false;
        }
        return match ($word) {
            'delete' => $this->isNear(1, 'from') && !$this->isOperand(),
            'matched' => isset($this->earlier['merge']),
            'merge' => $this->isNear(1, 'into'),
            'set' => !$this->isOperand() || ($this->isNear(-1, 'update') && $this->isNear(-2, 'do', 'then')),
            'share' => $this->isNear(-1, 'for', 'in') || $this->isNear(-2, 'for'),
            'truncate' => false,
            'update' => $this->isUpdate(),
            'values' => $this->isNear(1, '(') && !$this->isNear(-1, 'into'),
            'with' => $this->isNear(1, 'recursive') || (!$this->isNear(1, 'ordinality') && $this->isNear(2, 'as', '(')),
            default => true,
        };
    }

    private function isUpdate(): bool
    {
        if ($this->isNear(-1, 'for') || ($this->isNear(-1, 'key') && $this->isNear(-2, 'no', 'duplicate'))) {
            return true;
        }
        if ($this->isNear(-1, 'do', 'then') && $this->isNear(1, 'set')) {
            return true;
        }
        for ($distance = 1; $distance < self::LONGEST_TARGET; $distance++) {
            if ($this->isOperand() || $this->isNear($distance, '(', ')', ',', '=')) {
                return false;
            }
            if ($this->isNear($distance + 1, 'set')) {
                return true;
            }
        }
        return false;
    }
}
