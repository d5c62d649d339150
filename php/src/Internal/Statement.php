<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use PDO;
use PDOStatement;

/**
 * Shows each run of a prepared statement to the driver.
 *
 * @internal
 */
final class Statement extends PDOStatement
{
    /** @var array<int|string, array{mixed, int}> */
    private array $bindings = [];

    /** @param string $text as the application has written it */
    private function __construct(private Driver $driver, private string $text)
    {
    }

    /** @return array<int|string, array{mixed, int}> each value with its type, by its number or by `:name` */
    public function bindings(): array
    {
        return $this->bindings;
    }

    public function bindValue(string|int $param, mixed $value, int $type = PDO::PARAM_STR): bool
    {
        $this->bindings[self::keyOf($param)] = [$value, $type];
        return parent::bindValue($param, $value, $type);
    }

    public function bindParam(
        string|int $param,
        mixed &$var,
        int $type = PDO::PARAM_STR,
        int $maxLength = 0,
        mixed $driverOptions = null,
    ): bool {
        $this->bindings[self::keyOf($param)] = [&$var, $type];
        return parent::bindParam($param, $var, $type, $maxLength, $driverOptions);
    }

    public function execute(?array $params = null): bool
    {
        foreach ($params ?? [] as $key => $value) {
            $this->bindings[self::keyOf(is_int($key) ? $key + 1 : $key)] = [$value, PDO::PARAM_STR];
        }
        return $this->driver->statement($this->text, fn () => parent::execute($params), $this);
    }

    private static function keyOf(string|int $parameter): string|int
    {
        return is_int($parameter) ? $parameter : ':' . ltrim($parameter, ':');
    }
}
