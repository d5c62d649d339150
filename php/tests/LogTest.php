<?php

namespace Nemcon\Laravel\Tests;

use Monolog\Handler\TestHandler;
use Monolog\Logger;
use Nemcon\Laravel\Internal\Log;
use Nemcon\Laravel\Internal\Run;

final class LogTest extends TestCase
{
    private const ID = 'orders.0001.f0000000';

    public function testALineHasTheIdAndNoSecret(): void
    {
        app()->instance('log', new Logger('test', [$handler = new TestHandler()]));
        $id = self::ID;
        Log::error("$id~" . str_repeat('s', 22) . ' is used.', $id);
        $this->assertSame("nemcon: $id: $id~... is used.", $handler->getRecords()[0]['message']);
    }

    public function testOnlyTheFormOfAnIdIsTakenFromATicket(): void
    {
        $id = self::ID;
        $tickets = ["$id~secret", "$id-abcdefgh~secret", $id, 'admin.logged.in~secret', "\xff\n$id~secret"];
        $this->assertSame([$id, "$id-abcdefgh", null, null, null], array_map(Run::transactionIn(...), $tickets));
    }
}
