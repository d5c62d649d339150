<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sql;

use RuntimeException;

/**
 * Splits SQL into tokens, so that no word in a string or a comment counts. A token is a word in lower case, a quoted
 * name in double quotes, a number, a symbol, or VALUE for any string or parameter.
 *
 * @internal
 */
final class Lexer
{
    public const VALUE = '?';
    /** A pattern that repeats a group sees only so much of the text, which keeps it far from PCRE's limits. */
    public const WINDOW_BYTES = 16_384;
    private const OTHER = '/[a-z_\x80-\xff][\w$\x80-\xff]*|\d+(?:\.\d*)?|\.\d+|::|./Asi';
    private const DOLLAR_QUOTE = '/\$(?:[a-z_\x80-\xff][\w\x80-\xff]*)?\$/Ai';

    private int $at = 0;
    private bool $isInCodeComment = false;

    private function __construct(private string $text, private Dialect $dialect, private array $modes)
    {
    }

    /**
     * @param list<string> $modes MySQL's sql_mode
     * @return iterable<array{string, int, int}> each token, with the places where it begins and ends. The first comma
     *     of a list's sample has all that was skipped.
     */
    public static function tokens(string $text, Dialect $dialect, array $modes = []): iterable
    {
        $lexer = new self($text, $dialect, $modes);
        while (($start = $lexer->at) < strlen($text)) {
            foreach ($lexer->skipList() ?? (array) $lexer->nextToken() as $token) {
                yield [$token, $start, $lexer->at];
                $start = $lexer->at;
            }
        }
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

    /** @return ?list<string> the sample of what it has skipped */
    private function skipList(): ?array
    {
        if ($this->text[$this->at] !== ',') {
            return null;
        }
        [$length, $sample] = Lists::of($this->dialect, $this->modes)->at($this->text, $this->at) ?? [0, null];
        $this->at += $length;
        return $sample;
    }

    /** @return ?string null for a space or a comment */
    private function nextToken(): ?string
    {
        $first = $this->text[$this->at];
        $isPostgres = $this->dialect === Dialect::Postgres;
        if ($this->scan($this->dialect->space()) !== null || $this->skipCodeMark() || $this->skipBlockComment()) {
            return null;
        } elseif ($closing = $this->dialect->nameMarks($this->modes)[$first] ?? null) {
            return '"' . strtolower($this->scanQuoted($closing, hasEscapes: false)) . '"';
        } elseif (in_array($first, $this->dialect->stringMarks(), true)) {
            $this->scanQuoted($first, hasEscapes: $this->dialect->hasEscapes($this->modes));
        } elseif ($isPostgres && $this->scan("/e(?=')/Ai")) {
            $this->scanQuoted("'", hasEscapes: true);
        } elseif ($isPostgres && ($mark = $this->scan(self::DOLLAR_QUOTE))) {
            $end = strpos($this->text, $mark, $this->at);
            $this->at = $end === false ? strlen($this->text) : $end + strlen($mark);
        } elseif ($this->scan("/{$this->dialect->parameter()}/Ai") === null) {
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

    private function scanQuoted(string $closing, bool $hasEscapes): string
    {
        $start = ++$this->at;
        $content = $hasEscapes ? "[^$closing\\\\]++|\\\\." : "[^$closing]++";
        do {
            $window = substr($this->text, $this->at, self::WINDOW_BYTES);
            preg_match("/(?:$content|$closing$closing)*+/As", $window, $found);
            $this->at += $length = strlen($found[0] ?? throw new RuntimeException('nemcon: ' . preg_last_error_msg()));
        } while ($length > 0);
        return substr($this->text, $start, $this->at++ - $start);
    }

    /** MySQL runs the text of a comment that begins with an exclamation mark, so only its marks are skipped. */
    private function skipCodeMark(): bool
    {
        if ($this->dialect !== Dialect::Mysql || !$this->scan($this->isInCodeComment ? '~\*/~A' : '~/\*!\d*~A')) {
            return false;
        }
        $this->isInCodeComment = !$this->isInCodeComment;
        return true;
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
