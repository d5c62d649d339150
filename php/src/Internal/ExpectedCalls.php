<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use ReflectionFunction;

/**
 * The calls of a work's latest run, so that its next begin brings their tickets. A worker of php-fpm forgets its
 * variables after each request, so they are also in a file. Without that, each call asks for its ticket.
 *
 * @internal
 */
final class ExpectedCalls
{
    /** Bounds what a run that makes fewer calls has to give back. */
    private const MOST = 16;

    /** @var array<string, list<array>> by file */
    private static array $known = [];

    private string $file;

    public function __construct(Closure $work, string $folder)
    {
        $code = new ReflectionFunction($work);
        // A call that was named under other settings may be for a participant that is gone.
        $site = hash('xxh128', serialize([$code->getFileName(), $code->getStartLine(), Settings::services()]));
        $this->file = "$folder/nemcon-calls-$site.json";
    }

    /** @return list<array{participant: string, address: string}> */
    public function read(): array
    {
        return self::$known[$this->file] ??= $this->readFile();
    }

    /** @param list<array{participant: string, address: string}> $targets */
    public function write(array $targets): void
    {
        $targets = array_slice($targets, 0, self::MOST);
        if ($targets === $this->read()) {
            return;
        }
        self::$known[$this->file] = $targets;
        // A rename also replaces the file of another user, and no reader sees half of it.
        $draft = "$this->file." . bin2hex(random_bytes(8));
        (@file_put_contents($draft, (string) json_encode($targets)) && @rename($draft, $this->file)) || @unlink($draft);
    }

    /** A file that can't be replaced would go on naming a service that the work has stopped calling. */
    private function readFile(): array
    {
        $text = is_writable(dirname($this->file)) && is_file($this->file) ? @file_get_contents($this->file) : '';
        $targets = json_decode((string) $text, true);
        $isTarget = fn ($each) => is_string($each['participant'] ?? null) && is_string($each['address'] ?? null);
        return is_array($targets) ? array_values(array_filter($targets, $isTarget)) : [];
    }
}
