<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sql;

/**
 * Tells an UPDATE that stores values of the application from one that computes them from the row.
 *
 * @internal
 */
final class Assignments
{
    private const CLAUSES = ['from', 'where', 'returning', 'order', 'limit'];
    private const CHANGE_TIME_COLUMN = '/^(last_?|date_?)?(updated?|modified)_?(at|on|date|time)?$/';
    private const OPERATORS = ['+', '-', '*', '/', '%', '|', '&', '#', '^'];
    /** Before a parenthesis, these words only choose or convert a value. */
    private const CHOOSING = [
        'coalesce', 'ifnull', 'nullif', 'if', 'cast', 'when', 'then', 'else', 'in', 'and', 'or', 'values',
    ];
    /** A qualified name may stand for the row of an upsert, or for a list of values that the statement joins. */
    private const DATA = [Lexer::VALUE, '.', 'true', 'false', 'null', 'values'];

    /**
     * @param list<string> $tokens what follows SET
     * @param ?string $proposed the name under which an upsert knows the row that it has tried to insert
     */
    public function __construct(private array $tokens, private ?string $proposed)
    {
    }

    /**
     * One stored value is enough, also beside a relative one. The time of the last change does not count, since ORMs
     * add it to `free = free - 1`.
     */
    public function overwrite(): bool
    {
        foreach ($this->split() as $assignment) {
            $sign = (int) array_search('=', $assignment, true);
            $columns = self::columnsIn(array_slice($assignment, 0, $sign));
            $value = array_slice($assignment, $sign + 1);
            $isData = array_intersect($value, self::DATA) || preg_grep('/^\.?\d/', $value);
            $isRelative = self::computes($value) && $this->hasOldValue($columns, $value);
            if ($isData && !$isRelative && preg_grep(self::CHANGE_TIME_COLUMN, $columns, PREG_GREP_INVERT)) {
                return true;
            }
        }
        return false;
    }

    /** @return array<int, list<string>> the tokens of each assignment */
    private function split(): array
    {
        [$assignments, $count, $depth] = [[], 0, 0];
        foreach ($this->tokens as $at => $token) {
            $depth += ['(' => 1, '[' => 1, ')' => -1, ']' => -1][$token] ?? 0;
            if ($depth < 0 || ($depth === 0 && $this->endsList($at))) {
                break;
            }
            if ($depth === 0 && $token === ',') {
                $count++;
            } else {
                $assignments[$count][] = $token;
            }
        }
        return $assignments;
    }

    private function endsList(int $at): bool
    {
        if ($this->tokens[$at] === 'when') {
            return in_array('matched', array_slice($this->tokens, $at, 3), true);
        }
        return in_array($this->tokens[$at], self::CLAUSES, true) && ($this->tokens[$at - 1] ?? '') !== 'distinct';
    }

    /**
     * @param list<string> $target
     * @return array<int, string>
     */
    private static function columnsIn(array $target): array
    {
        $unqualified = array_filter($target, fn (int $at) => ($target[$at + 1] ?? '') !== '.', ARRAY_FILTER_USE_KEY);
        return array_filter(array_map(Lexer::name(...), $unqualified), is_string(...));
    }

    /**
     * `note = coalesce(?, note)` and `free = given.free` name their column too, and compute nothing from it.
     *
     * @param list<string> $value
     */
    private static function computes(array $value): bool
    {
        $called = array_map(fn (int $at) => $value[$at - 1] ?? '', array_keys($value, '(', true));
        $functions = array_filter(array_diff($called, self::CHOOSING), Lexer::name(...));
        return $functions || array_intersect($value, self::OPERATORS);
    }

    /**
     * @param array<int, string> $columns
     * @param list<string> $value
     */
    private function hasOldValue(array $columns, array $value): bool
    {
        foreach ($value as $at => $token) {
            if (in_array(Lexer::name($token), $columns, true) && $this->isOldValue($value, $at)) {
                return true;
            }
        }
        return false;
    }

    /** @param list<string> $value */
    private function isOldValue(array $value, int $at): bool
    {
        $near = fn (int $distance) => $value[$at + $distance] ?? '';
        $isQualified = $near(-1) === '.';
        [$before, $after] = [$near($isQualified ? -3 : -1), $near(1)];
        $isProposed = $isQualified ? Lexer::name($near(-2)) === $this->proposed : $near(-2) . $before === 'values(';
        // A type, a function or a table may have the column's name.
        $isOtherName = $before === '::' || $before === 'as' || $after === '(' || $after === '.';
        // ORMs write several rows back at once, as CASE WHEN id = 1 THEN 5 ELSE free END.
        $isUnchanged = $before === 'else' && $after === 'end';
        return !$isProposed && !$isOtherName && !$isUnchanged;
    }
}
