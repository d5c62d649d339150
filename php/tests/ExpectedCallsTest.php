<?php

namespace Nemcon\Laravel\Tests;

use Nemcon\Laravel\Internal\ExpectedCalls;
use ReflectionProperty;

/** What a later request of php-fpm knows of a work's calls. */
final class ExpectedCallsTest extends TestCase
{
    private const STOCK = ['participant' => 'stock', 'address' => 'http://stock:80'];

    private string $folder;

    protected function setUp(): void
    {
        parent::setUp();
        mkdir($this->folder = sys_get_temp_dir() . '/nemcon-' . bin2hex(random_bytes(8)));
    }

    protected function tearDown(): void
    {
        array_map(unlink(...), glob("$this->folder/*"));
        rmdir($this->folder);
    }

    public function testKnowsTheFirstCallsOfTheLatestRunOfTheSameWork(): void
    {
        $this->ofNewRequest()->write(array_fill(0, 20, self::STOCK));
        $this->assertSame(array_fill(0, 16, self::STOCK), $this->ofNewRequest()->read());
        $this->assertSame([], (new ExpectedCalls(fn () => 'other work', $this->folder))->read());
        $this->ofNewRequest()->write([]);
        $this->assertSame([], $this->ofNewRequest()->read());
    }

    public function testKnowsNoneAfterAChangeOfTheServices(): void
    {
        $this->ofNewRequest()->write([self::STOCK]);
        config(['nemcon.services' => 'stock=warehouse']);
        $this->assertSame([], $this->ofNewRequest()->read());
    }

    public function testIgnoresADamagedFile(): void
    {
        $this->ofNewRequest()->write([self::STOCK]);
        foreach (['[{"partic', '7', '[7, "a", {"participant": "stock"}]'] as $text) {
            file_put_contents(glob("$this->folder/*")[0], $text);
            $this->assertSame([], $this->ofNewRequest()->read(), $text);
        }
    }

    public function testKnowsThemOnlyWithinItsRequestIfItHasNoFolder(): void
    {
        ($calls = $this->ofNewRequest('/missing'))->write([self::STOCK]);
        $this->assertSame([self::STOCK], $calls->read());
        $this->assertSame([], $this->ofNewRequest('/missing')->read());
    }

    private function ofNewRequest(string $below = ''): ExpectedCalls
    {
        (new ReflectionProperty(ExpectedCalls::class, 'known'))->setValue(null, []);
        return new ExpectedCalls(fn () => 'work', $this->folder . $below);
    }
}
