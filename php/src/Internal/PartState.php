<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

/**
 * A part is open, then prepared or aborted, and at last what nemcon has said of its transaction.
 *
 * @internal
 */
enum PartState: string
{
    case Open = 'open';
    case Prepared = 'prepared';
    case Committed = 'committed';
    case Aborted = 'aborted';
    case Heuristic = 'heuristic';
    case Forgotten = 'forgotten';
    case Unknown = 'unknown';
}
