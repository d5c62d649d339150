<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sql;

use Nemcon\Laravel\Internal\Postgres;
use Nemcon\Laravel\Internal\Sqlite;

/**
 * The lexical rules of each database.
 *
 * @internal
 */
enum Dialect
{
    case Postgres;
    case Sqlite;
    case Mysql;

    /** Matches white space, or a comment up to the end of its line. */
    public function space(): string
    {
        return match ($this) {
            self::Postgres => '/\s+|--[^\n\r]*/A',
            self::Sqlite => '/\s+|--[^\n]*/A',
            self::Mysql => '/\s+|(?:--(?=\s|\z)|#)[^\n]*/A',
        };
    }

    /** A part of a pattern that ignores case. */
    public function parameter(): string
    {
        return $this === self::Sqlite ? '\?\d*+|[:@$]\w++' : '\?|\$\d++|(?<!\w):[a-z_]\w*+';
    }

    /**
     * A part of a pattern, for a parameter or a closed string in single quotes.
     *
     * @param list<string> $modes MySQL's sql_mode
     */
    public function value(array $modes): string
    {
        $escaped = "'(?:[^'\\\\]++|\\\\.|'')*+'";
        $string = $this->hasEscapes($modes) ? $escaped : "(?:'[^']*+')++";
        return "(?:{$this->parameter()}|$string" . ($this === self::Postgres ? "|e$escaped)" : ')');
    }

    /** @return list<string> the marks that open a string */
    public function stringMarks(): array
    {
        return $this === self::Mysql ? ["'", '"'] : ["'"];
    }

    /** @param list<string> $modes MySQL's sql_mode */
    public function hasEscapes(array $modes): bool
    {
        return $this === self::Mysql && !in_array('NO_BACKSLASH_ESCAPES', $modes, true);
    }

    /**
     * @param list<string> $modes MySQL's sql_mode
     * @return array<string, string> the marks that open a quoted name, with those that close it
     */
    public function nameMarks(array $modes): array
    {
        return match ($this) {
            self::Postgres => ['"' => '"'],
            self::Sqlite => ['"' => '"', '`' => '`', '[' => ']'],
            self::Mysql => in_array('ANSI_QUOTES', $modes, true) ? ['`' => '`', '"' => '"'] : ['`' => '`'],
        };
    }
}
