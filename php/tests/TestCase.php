<?php

namespace Nemcon\Laravel\Tests;

use Closure;
use Illuminate\Config\Repository;
use Illuminate\Container\Container;
use Nemcon\Laravel\Failure;
use Psr\Log\NullLogger;

/** Gives each test a container with empty settings. */
abstract class TestCase extends \PHPUnit\Framework\TestCase
{
    protected function setUp(): void
    {
        $container = Container::setInstance(new Container());
        $container->instance('config', new Repository());
        $container->instance('log', new NullLogger());
    }

    protected function assertFails(string $reason, string $words, Closure $step): Failure
    {
        try {
            $step();
        } catch (Failure $failure) {
            $this->assertSame($reason, $failure->reason());
            $this->assertStringContainsString($words, $failure->detail());
            return $failure;
        }
        $this->fail("The step has not failed with $reason and the words: $words");
    }
}
