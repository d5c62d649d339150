<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

/**
 * A call to a named service, with its ticket.
 *
 * @internal
 */
final class NamedCall
{
    /** Until this has an answer, the call counts as failed. */
    public array $report;
    /** Whether it has ended without an answer. */
    public bool $hasFailed = false;

    /**
     * @param array{participant: string, address: string} $target
     * @param array{ticket: string, call: string, probe: bool, isFutile?: true} $given by nemcon
     */
    public function __construct(public readonly array $target, public readonly array $given)
    {
        $this->report = [...$target, 'ticket' => $given['ticket']];
    }

    public function isFutile(): bool
    {
        return $this->given['isFutile'] ?? false;
    }

    /** Whether it has ended without a plain 2xx. */
    public function isSetback(): bool
    {
        $answer = $this->report['answer'] ?? null;
        return $answer === null ? $this->hasFailed : $answer['status'] >= 300 || (array) $answer['headers'] !== [];
    }

    public function name(): string
    {
        return "{$this->report['method']} {$this->report['address']}{$this->report['path']}";
    }

    public function needsProbe(): bool
    {
        return $this->given['probe'] && !in_array($this->target['participant'], Settings::items('no_probe'), true);
    }
}
