<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Database\Connection as Database;
use Nemcon\Laravel\Internal\Sql\Dialect;
use Nemcon\Laravel\Internal\Sql\Keywords;
use Nemcon\Laravel\Internal\Sql\Lexer;
use Nemcon\Laravel\Internal\Sql\Tables;

/**
 * What a text of SQL does, as far as its words tell. Views, functions and triggers are not looked into.
 *
 * @internal
 */
class Sql
{
    /** These statements and functions end the transaction, or have an effect that its savepoints can't reproduce. */
    private const UNSUPPORTED_VERBS = ['begin', 'commit', 'end', 'abort', 'rollback', 'notify', 'vacuum'];
    private const UNSUPPORTED_FUNCTION = '/^(set_config|pg_notify|pg_(try_)?advisory_lock\w*)$/';
    /** The catalogs that drivers read. An application's table may begin with pg_ too. */
    private const CATALOG = '/^pg_(class|attribute|attrdef|type|range|enum|index|indexes|constraint|namespace'
        . '|proc|tables|views|settings|extension|sequences?|database|roles|locks|stat_\w+)$/';
    private const READING_VERBS = ['select', 'with', 'show', 'set', 'pragma'];
    private const WRITING_WORDS = ['into', 'update', 'delete'];
    /** These give the names of the functions that may write (docs/internals/packages.md#functions-that-may-write). */
    private const POSTGRES_FUNCTIONS = 'SELECT lower(proname) FROM pg_proc '
        . "WHERE provolatile = 'v' AND oid >= 16384 OR proname = 'pg_notify'";
    private const MYSQL_FUNCTIONS = 'SELECT LOWER(routine_name) FROM information_schema.routines '
        . "WHERE routine_type = 'FUNCTION'";

    /** @var list<list<string>> the tokens of each statement that has any */
    protected array $statements;
    private ?Tables $tables = null;
    /** The query for the functions passes the same checks. */
    private static bool $isAsking = false;

    /** @param list<string> $modes MySQL's sql_mode */
    public function __construct(string $text, Dialect $dialect, array $modes = [])
    {
        [$statements, $count] = [[], 0];
        foreach (Lexer::tokens($text, $dialect, $modes) as [$token, $start, $end]) {
            $this->noteToken($token, $start, $end);
            $token === ';' ? $count++ : $statements[$count][] = $token;
        }
        $this->statements = array_map(Keywords::withNamesQuoted(...), array_values($statements));
    }

    public static function of(Database $db, string $text): self
    {
        return new self($text, match ($db->getDriverName()) {
            'sqlite' => Dialect::Sqlite,
            'mysql', 'mariadb' => Dialect::Mysql,
            default => Dialect::Postgres,
        });
    }

    public function tables(): Tables
    {
        return $this->tables ??= new Tables($this->statements);
    }

    /** The name of the first statement or function that can't run under a ticket. */
    public function unsupported(): ?string
    {
        foreach ($this->statements as $tokens) {
            if (array_slice($tokens, 0, 2) === ['set', 'local']) {
                return 'SET LOCAL';
            }
            if (in_array($tokens[0], self::UNSUPPORTED_VERBS, true) && !self::isSavepointStatement($tokens)) {
                return strtoupper($tokens[0]);
            }
            if ($function = self::calledFunction($tokens, self::UNSUPPORTED_FUNCTION)) {
                return $function;
            }
        }
        return null;
    }

    /** @return array{string, string}|null the verb and the name, if the text is a SAVEPOINT, RELEASE or ROLLBACK TO */
    public function savepoint(): ?array
    {
        $tokens = $this->onlyStatement();
        return self::isSavepointStatement($tokens) ? [$tokens[0], Lexer::name(end($tokens)) ?? ''] : null;
    }

    /** Whether the text is a BEGIN, in one of the forms that Laravel sends to SQLite. */
    public function begins(): bool
    {
        $modes = ['deferred', 'immediate', 'exclusive', 'transaction'];
        return array_diff($this->onlyStatement(), $modes) === ['begin'];
    }

    public function sets(): bool
    {
        return in_array($this->statements[0][0] ?? '', ['set', 'reset'], true);
    }

    public function setsIsolation(): bool
    {
        return array_slice($this->statements[0] ?? [], 0, 3) === ['set', 'transaction', 'isolation'];
    }

    /** Whether the text may give SQLite's PRAGMA foreign_keys another value than this one. */
    public function changesForeignKeys(Closure $areOn): bool
    {
        $values = [];
        foreach (array_filter($this->statements, fn (array $tokens) => $tokens[0] === 'pragma') as $tokens) {
            foreach (array_keys(array_intersect($tokens, ['=', '('])) as $at) {
                if (Lexer::name($tokens[$at - 1]) === 'foreign_keys') {
                    $values[] = trim($tokens[$at + 1] ?? '', '"');
                }
            }
        }
        return $values && array_diff($values, $areOn() ? ['on', 'true', 'yes', '1'] : ['off', 'false', 'no', '0']);
    }

    /** Whether it reads the application's rows without a lock. */
    public function reads(): bool
    {
        $tables = $this->tables()->reads();
        return $tables && !preg_grep(self::CATALOG, $tables);
    }

    public function overwrites(): bool
    {
        return $this->tables()->overwrites() !== [];
    }

    public function inserts(): bool
    {
        return in_array('insert', array_merge(...$this->statements), true);
    }

    public function mayWrite(): bool
    {
        foreach ($this->statements as $tokens) {
            $verb = current(array_diff($tokens, ['(']));
            if (!in_array($verb, self::READING_VERBS, true) || array_intersect($tokens, self::WRITING_WORDS)) {
                return true;
            }
        }
        return false;
    }

    /** Asks the database that is about to run the text. */
    public function callsWritingFunction(Database $db): bool
    {
        $query = match ($db->getDriverName()) {
            'pgsql' => self::POSTGRES_FUNCTIONS,
            'mysql', 'mariadb' => self::MYSQL_FUNCTIONS,
            default => null,
        };
        $called = array_map(strtolower(...), array_merge(...array_map(self::calledFunctions(...), $this->statements)));
        if (!$query || !$called || self::$isAsking) {
            return false;
        }
        self::$isAsking = true;
        try {
            return (bool) array_intersect($called, array_map(fn ($row) => current((array) $row), $db->select($query)));
        } finally {
            self::$isAsking = false;
        }
    }

    /** Lets a subclass keep the places of tokens, which would take much memory in a bulk insert. */
    protected function noteToken(string $token, int $start, int $end): void
    {
    }

    /** @param list<string> $tokens */
    protected static function calledFunction(array $tokens, string $pattern): ?string
    {
        return strtoupper(current(preg_grep($pattern, self::calledFunctions($tokens))) ?: '') ?: null;
    }

    /**
     * @param list<string> $tokens
     * @return array<string>
     */
    private static function calledFunctions(array $tokens): array
    {
        return array_filter(array_map(fn ($at) => Lexer::name($tokens[$at - 1] ?? ''), array_keys($tokens, '(', true)));
    }

    /** @return list<string> no tokens if the text has several statements */
    private function onlyStatement(): array
    {
        return count($this->statements) === 1 ? $this->statements[0] : [];
    }

    /** @param list<string> $tokens */
    private static function isSavepointStatement(array $tokens): bool
    {
        $verb = $tokens[0] ?? '';
        return $verb === 'savepoint' || $verb === 'release' || ($verb === 'rollback' && in_array('to', $tokens, true));
    }
}
