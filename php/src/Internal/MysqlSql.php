<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Nemcon\Laravel\Internal\Sql\Assignments;
use Nemcon\Laravel\Internal\Sql\Block;
use Nemcon\Laravel\Internal\Sql\Dialect;
use Nemcon\Laravel\Internal\Sql\Lexer;
use Nemcon\Laravel\Internal\Sql\Lists;
use Nemcon\Laravel\Internal\Sql\Tables;

/**
 * A statement of a part on MySQL. It knows the places of its tokens, so it can derive other statements from itself.
 *
 * @internal
 */
final class MysqlSql extends Sql
{
    private const QUERY_VERBS = ['select', 'values', 'table', 'do'];
    private const WRITING_VERBS = ['insert', 'replace', 'update', 'delete'];
    private const OTHER_VERBS = ['call', 'show', 'describe', 'desc', 'explain'];
    private const MODIFIERS = ['low_priority', 'high_priority', 'delayed', 'quick', 'ignore', 'into'];
    private const LOCK_FUNCTION = '/^(get_lock|release_lock|release_all_locks)$/';
    private const CATALOGS = ['information_schema', 'performance_schema'];
    private const CHARACTERISTIC = '/^(isolation level \w+( \w+)?|read only|read write)$/';

    /** @var list<string> */
    private array $words = [];
    /** @var list<int> where each word begins */
    private array $starts = [];
    /** @var list<int> */
    private array $ends = [];
    /** @var list<Block> */
    private array $blocks;
    private int $verbAt;
    private string $verb;

    /** @param list<string> $modes the connection's sql_mode */
    public function __construct(public readonly string $text, private array $modes = [])
    {
        parent::__construct($text, Dialect::Mysql, $modes);
        $this->blocks = Block::allIn($this->words);
        $this->verbAt = $this->findVerb();
        $this->verb = $this->words[$this->verbAt] ?? '';
    }

    public function unsupported(): ?string
    {
        if (count($this->statements) > 1) {
            return 'Several statements in one text';
        }
        if ($this->words === [] || $this->savepoint() || $this->characteristics()) {
            return null;
        }
        $isKnown = $this->isAny(...self::QUERY_VERBS, ...self::WRITING_VERBS, ...self::OTHER_VERBS);
        return $isKnown ? self::calledFunction($this->words, self::LOCK_FUNCTION) : strtoupper($this->words[0]);
    }

    /** @return list<string> what a SET TRANSACTION asks of the next transaction, such as `read only` */
    public function characteristics(): array
    {
        if (array_slice($this->words, 0, 2) !== ['set', 'transaction']) {
            return [];
        }
        $list = explode(' , ', implode(' ', array_slice($this->words, 2)));
        return preg_grep(self::CHARACTERISTIC, $list, PREG_GREP_INVERT) ? [] : $list;
    }

    public function reads(): bool
    {
        return !$this->namesCatalog() && array_diff($this->tables()->reads(), ['dual']);
    }

    /** A procedure may do anything, and InnoDB keeps the catalog too. */
    public function takesSnapshot(): bool
    {
        return $this->isAny(...self::OTHER_VERBS)
            || $this->namesCatalog()
            || ($this->isAny(...self::QUERY_VERBS) && $this->unlockedBlocks());
    }

    public function writes(): bool
    {
        return $this->isAny(...self::WRITING_VERBS);
    }

    public function takesLocks(): bool
    {
        return $this->writes() || $this->isAny('call') || array_filter($this->blocks, fn ($block) => $block->hasLock);
    }

    public function isCall(): bool
    {
        return $this->isAny('call');
    }

    /** Whether it reads the application's tables beside the catalog, which takes no locking clause. */
    public function mixesCatalog(): bool
    {
        return $this->namesCatalog() && array_diff($this->tables()->reads(), $this->catalogTables(), ['dual']);
    }

    /** @return list<string> its words and quoted names */
    public function names(): array
    {
        return array_values(array_filter(array_map(Lexer::name(...), array_unique($this->words))));
    }

    /** @return list<string> the names before a parenthesis */
    public function calls(): array
    {
        $nameBefore = fn (int $at) => Lexer::name($this->words[$at - 1] ?? '');
        return array_values(array_filter(array_map($nameBefore, array_keys($this->words, '(', true))));
    }

    /** @return list<string> the tables that it writes; of an UPDATE or a DELETE, all that it joins */
    public function targets(): array
    {
        $words = array_slice($this->words, $this->afterModifiers());
        if ($this->isAny('insert', 'replace')) {
            return [Lexer::name($words[($words[1] ?? '') === '.' ? 2 : 0] ?? '') ?? ''];
        }
        $words = array_map(fn (string $word) => $word === 'straight_join' ? 'join' : $word, $words);
        // DELETE FROM a USING b AS a names its tables after USING.
        $using = array_search('using', $words, true);
        if ($using !== false && ($words[$using + 1] ?? '') !== '(') {
            $words = ['from', ...array_slice($words, $using + 1)];
        }
        return $this->writes() ? (new Tables([[$this->verb, ...$words]]))->writes() : [];
    }

    /**
     * The query for the rows to which an UPDATE writes values of the application.
     *
     * @return ?array{string, list<int|string>} its text, and for each of its parameters the name or the number in the
     *     UPDATE; null for any other statement
     */
    public function overwrittenRows(): ?array
    {
        $set = $this->isAny('update') ? $this->findOutermost(['set'], $this->verbAt) : null;
        if ($set === null || !(new Assignments(array_slice($this->statements[0], $set + 1), null))->overwrite()) {
            return null;
        }
        $count = count($this->words);
        $rest = $this->findOutermost(['where', 'order', 'limit'], $set) ?? $count;
        [$with, $joined] = [$this->sourceOf(0, $this->verbAt), $this->sourceOf($this->afterModifiers(), $set)];
        [$parameters, $number] = [[], 0];
        foreach (array_keys($this->words) as $at) {
            foreach ($this->valuesAt($at) as $source) {
                $parameter = $source === '?' ? ++$number : (str_starts_with($source, ':') ? $source : null);
                if ($parameter !== null && ($at < $set || $at >= $rest)) {
                    $parameters[] = $parameter;
                }
            }
        }
        return [trim("$with SELECT 1 FROM $joined {$this->sourceOf($rest, $count)}"), $parameters];
    }

    /** Whether it is a query that reads the application's rows from the snapshot. */
    public function readsSnapshot(): bool
    {
        return $this->isAny(...self::QUERY_VERBS) && !$this->namesCatalog() && $this->unlockedBlocks();
    }

    /** Whether a locking clause with OF may leave some tables of its query block to the snapshot. */
    public function locksPartOfJoin(): bool
    {
        return array_filter($this->blocks, fn (Block $block) => $block->locksPartOfJoin()) !== [];
    }

    public function setOperator(): ?string
    {
        return strtoupper((string) current(array_intersect(Block::SET_OPERATORS, $this->words))) ?: null;
    }

    /** The text with a locking clause for each query block that has none, since a clause reaches only its own block. */
    public function withSharedLocks(): string
    {
        $ends = array_map(fn (Block $block) => $this->ends[$block->last], $this->unlockedBlocks());
        rsort($ends);
        $lockAt = fn (string $text, int $place) => substr_replace($text, ' LOCK IN SHARE MODE', $place, 0);
        return array_reduce($ends, $lockAt, $this->text);
    }

    protected function noteToken(string $token, int $start, int $end): void
    {
        if ($token !== ';') {
            // MySQL reserves its keywords, so one can be a name only within a qualified name, or as a variable.
            $isName = in_array(end($this->words), ['.', '@'], true) && Lexer::isWord($token);
            $this->words[] = $isName ? "\"$token\"" : $token;
            $this->starts[] = $start;
            $this->ends[] = $end;
        }
    }

    private function isAny(string ...$verbs): bool
    {
        return in_array($this->verb, $verbs, true);
    }

    /** Common table expressions and parentheses may come first. */
    private function findVerb(): int
    {
        $firstQuery = fn () => array_key_first(array_intersect($this->words, self::QUERY_VERBS)) ?? 0;
        return match ($this->words[0] ?? '') {
            'with' => $this->findOutermost([...self::QUERY_VERBS, ...self::WRITING_VERBS], 0) ?? $firstQuery(),
            '(' => $firstQuery(),
            default => 0,
        };
    }

    private function afterModifiers(): int
    {
        $at = $this->verbAt + 1;
        while (in_array($this->words[$at] ?? '', self::MODIFIERS, true)) {
            $at++;
        }
        return $at;
    }

    private function namesCatalog(): bool
    {
        return $this->catalogTables() !== [];
    }

    /** @return array<?string> */
    private function catalogTables(): array
    {
        $nameAt = fn (int $at) => Lexer::name($this->words[$at] ?? '');
        $isOfCatalog = fn (int $dot) => in_array($nameAt($dot - 1), self::CATALOGS, true);
        $dots = array_filter(array_keys($this->words, '.', true), $isOfCatalog);
        return array_map(fn (int $dot) => $nameAt($dot + 1), $dots);
    }

    /** @param list<string> $words */
    private function findOutermost(array $words, int $from): ?int
    {
        for ([$at, $depth] = [$from, 0]; $at < count($this->words); $at++) {
            $depth += ['(' => 1, ')' => -1][$this->words[$at]] ?? 0;
            if ($depth === 0 && in_array($this->words[$at], $words, true)) {
                return $at;
            }
        }
        return null;
    }

    /** @return list<string> the strings and parameters that a word stands for, as they are written */
    private function valuesAt(int $at): array
    {
        return match ($this->words[$at]) {
            Lexer::VALUE => [$this->sourceOf($at, $at + 1)],
            ',' => Lists::of(Dialect::Mysql, $this->modes)->valuesIn($this->sourceOf($at, $at + 1)),
            default => [],
        };
    }

    /** A space stands for each comment, since the range may begin or end within one that MySQL runs. */
    private function sourceOf(int $from, int $until): string
    {
        $source = '';
        for ($at = $from; $at < $until; $at++) {
            [$start, $end] = [$this->starts[$at], $this->ends[$at]];
            $isApart = $at > $from && $this->ends[$at - 1] < $start;
            $source .= ($isApart ? ' ' : '') . substr($this->text, $start, $end - $start);
        }
        return $source;
    }

    /** @return array<int, Block> */
    private function unlockedBlocks(): array
    {
        return array_filter($this->blocks, fn (Block $block) => $block->readsWithoutLock());
    }
}
