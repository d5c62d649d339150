<?php

namespace Nemcon\Laravel\Tests;

use Nemcon\Laravel\Internal\MysqlSql;
use Nemcon\Laravel\Internal\Sql;
use Nemcon\Laravel\Internal\Sql\Dialect;
use Symfony\Component\Yaml\Yaml;

/** The reader of SQL, on the statements that all languages share, and on those that only this package judges. */
final class SqlTest extends TestCase
{
    public function testFindsTheTablesOfTheSharedStatements(): void
    {
        foreach (self::shared() as $entry) {
            $this->assertTables($entry, $entry['sql']);
        }
    }

    public function testFindsNoTableInCommentsAndData(): void
    {
        $noise = ["'a''; COMMIT FROM t'", "E'\\' FOR UPDATE'", '$q$ $$ \' FROM t $q$', "'é\\'"];
        foreach (array_filter(self::shared(), fn ($entry) => !isset($entry['dialect'])) as $entry) {
            foreach ($noise as $data) {
                $text = str_replace("'a'", $data, $entry['sql']);
                $this->assertTables($entry, preg_replace('/ /', " /* /* ' */ FROM t */ -- FOR UPDATE\n", $text, 1));
            }
        }
    }

    public function testGuardsAStoredValueBesideAnyRelativeColumn(): void
    {
        foreach (['lock_version', 'rev', '"__v"', 'sold'] as $column) {
            $sql = new Sql("UPDATE t SET a = ?, $column = $column + 1", Dialect::Postgres);
            $this->assertSame(['t'], array_values($sql->tables()->overwrites()), $column);
        }
    }

    public function testNamesWhatCanNotRunUnderATicket(): void
    {
        $this->assertFact('unsupported', [
            'SELECT 1; end' => 'END',
            '/* a */ ROLLBACK TRANSACTION' => 'ROLLBACK',
            'SET LOCAL a = 1' => 'SET LOCAL',
            'NOTIFY a' => 'NOTIFY',
            'SELECT pg_catalog."set_config"(?, ?, true)' => 'SET_CONFIG',
            'SELECT pg_try_advisory_lock_shared(1)' => 'PG_TRY_ADVISORY_LOCK_SHARED',
            'ROLLBACK WORK TO a' => null,
            "SELECT 'COMMIT', pg_advisory_xact_lock(1), set_config" => null,
            'DO $$ BEGIN; END $$' => null,
            ...array_fill_keys(['', "'", '"', "E'\\", '/*', '$a$', '('], null),
        ]);
    }

    public function testTakesOnlyALoneStatementForASavepointOrABegin(): void
    {
        $this->assertFact('savepoint', [
            'SAVEPOINT A;' => ['savepoint', 'a'],
            'ROLLBACK TO SAVEPOINT "a"' => ['rollback', 'a'],
            'RELEASE a; COMMIT' => null,
        ]);
        $this->assertFact('begins', [
            'BEGIN IMMEDIATE TRANSACTION' => true,
            'BEGIN; SELECT 1' => false,
            'BEGIN READ ONLY' => false,
        ]);
    }

    public function testArmsTheGuardByNeitherALockingReadNorOneOfTheCatalog(): void
    {
        $this->assertFact('reads', [
            'TABLE t' => true,
            'SELECT 1 FROM t FOR UPDATE' => false,
            'SELECT 1 FROM pg_class' => false,
        ]);
    }

    public function testTakesWhateverIsNoQueryForAWrite(): void
    {
        $this->assertFact('mayWrite', [
            'CALL p()' => true,
            'SELECT 1; DROP TABLE t' => true,
            'WITH a AS (DELETE FROM t) SELECT 1' => true,
            "(SELECT t.update, 'delete' FROM t)" => false,
        ]);
    }

    public function testNamesWhatCanNotRunOnMysql(): void
    {
        $names = [
            'SELECT 1; SELECT 2' => 'Several statements in one text',
            'USE other' => 'USE',
            "SELECT /*! get_lock('a', 1) */" => 'GET_LOCK',
            "SELECT 'get_lock(1)' /* ; USE other */" => null,
            'SET TRANSACTION READ ONLY' => null,
        ];
        foreach ($names as $text => $name) {
            $this->assertSame($name, (new MysqlSql($text))->unsupported(), $text);
        }
    }

    private static function shared(): array
    {
        return Yaml::parseFile(__DIR__ . '/../../test/contract/statements.yaml');
    }

    private function assertTables(array $entry, string $text): void
    {
        $sql = new Sql($text, constant(Dialect::class . '::' . ucfirst($entry['dialect'] ?? 'postgres')));
        foreach (['reads', 'locks', 'writes', 'overwrites'] as $list) {
            $found = collect($sql->tables()->$list())->sort()->values()->all();
            $this->assertSame($entry[$list] ?? [], $found, "$list of $text");
        }
    }

    /** @param array<string, mixed> $values by statement */
    private function assertFact(string $fact, array $values): void
    {
        foreach ($values as $text => $value) {
            $this->assertSame($value, (new Sql($text, Dialect::Postgres))->$fact(), $text);
        }
    }
}
