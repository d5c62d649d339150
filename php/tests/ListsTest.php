<?php

namespace Nemcon\Laravel\Tests;

use Illuminate\Support\Arr;
use Nemcon\Laravel\Internal\MysqlSql;
use Nemcon\Laravel\Internal\Sql;
use Nemcon\Laravel\Internal\Sql\Dialect;
use Nemcon\Laravel\Internal\Sql\Lexer;

/** The reader skips most of a list of constants. A comment after each comma makes it read every token. */
final class ListsTest extends TestCase
{
    private const READERS = [
        [Dialect::Postgres, []], [Dialect::Sqlite, []], [Dialect::Mysql, []], [Dialect::Mysql, ['ANSI_QUOTES']],
        [Dialect::Mysql, ['NO_BACKSLASH_ESCAPES']],
    ];
    private const CONSTANTS = [
        '1', '-2', '3.5', '-.5', '1.0e-05', '2E+9', '?', ':a', "'a'", "'it''s (?)'", "x'0a'", 'NULL', 'true', 'FALSE',
        'DEFAULT', 'CURRENT_TIMESTAMP', 'CURRENT_TIMESTAMP(6)', 'now()',
    ];
    private const OTHERS = [
        '$1', "'\\'", "'\\''", "E'\\''", '"a"', '`?`', 'a', 'nullable', '1 2', "--1\n", 'a + 1', '(1)', ';', "x':a'",
        '(SELECT a FROM u)', 'get_lock(1)', 'set_config(1)', '/*! 1 */', ')', '(', "'\xff'", '',
    ];
    private const STATEMENTS = [
        'INSERT INTO t VALUES @', 'INSERT INTO t VALUES @ AS n ON DUPLICATE KEY UPDATE a = n.a IN (@)',
        'INSERT INTO t VALUES @ ON CONFLICT (a) DO UPDATE SET a = a IN (@)', 'DELETE FROM t WHERE a IN (@)',
        'UPDATE t SET a = a IN (@) WHERE b IN (@)', 'UPDATE t SET a = coalesce(@), b = ? WHERE c = ?',
        'UPDATE t SET "null" = f(@)', 'UPDATE t SET a = v.a FROM (VALUES @) v', 'SELECT @ FROM t WHERE a IN (@)',
        'SELECT 1 FROM @ FOR UPDATE OF t', '@',
    ];

    public function testFindsInAListTheFactsThatItsTokensGive(): void
    {
        mt_srand(1);
        for ($count = 0; $count < 3000; $count++) {
            $reader = self::draw(self::READERS);
            $text = preg_replace_callback('/@/', self::drawList(...), self::draw(self::STATEMENTS));
            $facts = fn (string $comma) => self::facts(str_replace('¦', $comma, $text), ...$reader);
            $this->assertSame($facts(',/**/'), $facts(','), $text);
        }
    }

    public function testGivesALongListFewTokens(): void
    {
        $row = implode(', ', self::CONSTANTS);
        foreach (Arr::crossJoin(self::READERS, [$row, "($row)"]) as [$reader, $item]) {
            $text = 'INSERT INTO t VALUES (' . str_repeat("$item, ", 10_000) . '1)';
            $this->assertLessThan(20_000, iterator_count(Lexer::tokens($text, ...$reader)));
        }
    }

    public function testGivesTheGuardItsValuesFromLongLists(): void
    {
        $list = implode(', ', array_fill(0, 10_000, "?, '?'"));
        $sql = new MysqlSql("UPDATE t SET a = f($list) WHERE b IN ($list)");
        $this->assertSame(["SELECT 1 FROM t WHERE b IN ($list)", range(10_001, 20_000)], $sql->overwrittenRows());
    }

    public function testReadsPastAValueOrACommentThatExceedsTheLimitsOfPcre(): void
    {
        $large = str_repeat("a''\\\\ FROM u", 600_000);
        foreach (self::READERS as $reader) {
            $this->assertSame(['t'], (new Sql("SELECT 1, '$large', 2 FROM t", ...$reader))->tables()->reads());
        }
        $this->assertTrue((new Sql("/* $large */ SET a = 1", Dialect::Postgres))->sets());
    }

    private static function draw(array $list): mixed
    {
        return $list[array_rand($list)];
    }

    private static function drawList(): string
    {
        $kind = fn () => self::draw(mt_rand(0, 3) ? self::CONSTANTS : self::OTHERS);
        $kinds = array_map($kind, range(1, self::draw([1, 2, 5])));
        $items = fn () => collect()->times(self::draw([1, 3, 6]), fn () => self::draw($kinds))
            ->implode(self::draw(['¦', '¦ ', " ¦\n"]));
        return mt_rand(0, 1) ? $items() : collect()->times(4, fn () => "({$items()})")->implode('¦ ');
    }

    private static function facts(string $text, Dialect $dialect, array $modes): array
    {
        $sql = $dialect === Dialect::Mysql ? new MysqlSql($text, $modes) : new Sql($text, $dialect);
        $set = fn (array $names) => collect($names)->uniqueStrict()->sort(SORT_STRING)->values()->all();
        $bare = fn (string $text) => preg_replace('~\s|/\*\*/~', '', $text);
        $facts = [
            array_map(fn ($list) => $set($sql->tables()->$list()), ['reads', 'locks', 'writes', 'overwrites']),
            array_map(fn ($fact) => $sql->$fact(), ['unsupported', 'savepoint', 'reads', 'inserts', 'mayWrite']),
        ];
        if (!$sql instanceof MysqlSql) {
            return $facts;
        }
        [$rows, $parameters] = $sql->overwrittenRows() ?? ['', null];
        return [
            $facts, $sql->takesSnapshot(), $sql->takesLocks(), $sql->readsSnapshot(), $sql->locksPartOfJoin(),
            array_map($set, [$sql->names(), $sql->calls(), $sql->targets()]),
            $parameters, $bare($rows), $bare($sql->withSharedLocks()),
        ];
    }
}
