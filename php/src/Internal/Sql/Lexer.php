<?php

namespace Nemcon\Laravel\Internal\Sql;

/**
 * Splits SQL into tokens, so that no word in a string or a comment counts. A token is a word in lower case, a quoted
 * name in double quotes, a number, a symbol, or VALUE for any string or parameter.
 *
 * @internal
 */
final class Lexer
{
    public const VALUE = '?';
    private const OTHER = '/[a-z_\x80-\xff][\w$\x80-\xff]*|\d+(?:\.\d*)?|\.\d+|::|./Asi';
    private const DOLLAR_QUOTE = '/\$(?:[a-z_\x80-\xff][\w\x80-\xff]*)?\$/Ai';

    private int $at = 0;

    private function __construct(private string $text, private Dialect $dialect)
    {
    }

    /** @return list<list<string>> the tokens of each statement that has any */
    public static function statements(string $text, Dialect $dialect): array
    {
        $lexer = new self($text, $dialect);
        [$statements, $count] = [[], 0];
        while ($lexer->at < strlen($text)) {
            $token = $lexer->nextToken();
            if ($token === ';') {
                $count++;
            } elseif ($token !== null) {
                $statements[$count][] = $token;
            }
        }
        return array_values($statements);
    }

    public static function isWord(string $token): bool
    {
        return preg_match('/[a-z_\x80-\xff]/A', $token) === 1;
    }

    /** @return ?string what a word or a quoted name spells, and null for any other token */
    public static function name(string $token): ?string
    {
        return str_starts_with($token, '"') ? substr($token, 1, -1) : (self::isWord($token) ? $token : null);
    }

    /** @return ?string null for a space or a comment */
    private function nextToken(): ?string
    {
        $first = $this->text[$this->at];
        $isPostgres = $this->dialect === Dialect::Postgres;
        if ($this->scan($this->dialect->space()) !== null || $this->skipBlockComment()) {
            return null;
        } elseif ($closing = $this->dialect->nameMarks()[$first] ?? null) {
            return '"' . strtolower($this->scanQuoted($closing, hasEscapes: false)) . '"';
        } elseif (in_array($first, $this->dialect->stringMarks(), true)) {
            $this->scanQuoted($first, hasEscapes: $this->dialect === Dialect::Mysql);
        } elseif ($isPostgres && $this->scan("/e(?=')/Ai")) {
            $this->scanQuoted("'", hasEscapes: true);
        } elseif ($isPostgres && ($mark = $this->scan(self::DOLLAR_QUOTE))) {
            $end = strpos($this->text, $mark, $this->at);
            $this->at = $end === false ? strlen($this->text) : $end + strlen($mark);
        } elseif ($this->scan($this->dialect->parameter()) === null) {
            return strtolower($this->scan(self::OTHER));
        }
        return self::VALUE;
    }

    private function scan(string $pattern): ?string
    {
        if (!preg_match($pattern, $this->text, $found, 0, $this->at)) {
            return null;
        }
        $this->at += strlen($found[0]);
        return $found[0];
    }

    /** A loop finds the end, since a regular expression would run out of stack in a value of many megabytes. */
    private function scanQuoted(string $closing, bool $hasEscapes): string
    {
        $start = ++$this->at;
        while (true) {
            $this->at += strcspn($this->text, $hasEscapes ? "$closing\\" : $closing, $this->at);
            $pair = substr($this->text, $this->at, 2);
            if (!str_starts_with($pair, '\\') && $pair !== $closing . $closing) {
                return substr($this->text, $start, $this->at++ - $start);
            }
            $this->at += strlen($pair);
        }
    }

    /** Only PostgreSQL's comments nest. */
    private function skipBlockComment(): bool
    {
        if (substr($this->text, $this->at, 2) !== '/*') {
            return false;
        }
        $this->at += 2;
        $marks = $this->dialect === Dialect::Postgres ? '~/\*|\*/|\z~' : '~\*/|\z~';
        for ($depth = 1; $depth > 0; $depth += $mark === '/*' ? 1 : -1) {
            preg_match($marks, $this->text, $found, PREG_OFFSET_CAPTURE, $this->at);
            [$mark, $offset] = $found[0];
            $this->at = $offset + strlen($mark);
        }
        return true;
    }
}
