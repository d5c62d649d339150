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

    /**
     * @param array{participant: string, address: string} $target
     * @param array{ticket: string, call: string, probe: bool} $given by nemcon
     */
    public function __construct(public readonly array $target, public readonly array $given)
    {
        $this->report = [...$target, 'ticket' => $given['ticket']];
    }

    public function needsProbe(): bool
    {
        return $this->given['probe'] && !in_array($this->target['participant'], Settings::items('no_probe'), true);
    }
}
