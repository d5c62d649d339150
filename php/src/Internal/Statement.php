<?php

namespace Nemcon\Laravel\Internal;

use PDOStatement;

/**
 * Shows each run of a prepared statement to the driver.
 *
 * @internal
 */
final class Statement extends PDOStatement
{
    private function __construct(private Driver $driver)
    {
    }

    public function execute(?array $params = null): bool
    {
        return $this->driver->statement($this->queryString, fn () => parent::execute($params), $this);
    }
}
