<?php

namespace Nemcon\Laravel\Tests;

use DateTimeImmutable;
use Nemcon\Laravel\Internal\Forward;

final class ForwardTest extends TestCase
{
    public function testCoercesArgumentsAsTheApplicationsOwnCallWould(): void
    {
        $date = Forward::to(new DateTimeImmutable(), 'setDate', ['2001', 2.0, 'day' => '3']);
        $this->assertSame('2001-02-03', $date->format('Y-m-d'));
    }
}
