<?php

declare(strict_types=1);

namespace Nemcon\Laravel;

/**
 * The event for a request with a ticket whose response has the header Nemcon-Failure. It has no row data and no ticket.
 *
 *     Event::listen(fn (RequestFailed $event) => $failures->inc([$event->reason]));
 */
final class RequestFailed
{
    /**
     * @param string $reason one of nemcon's stable reasons
     * @param ?string $transactionId null for a malformed ticket
     */
    public function __construct(
        public readonly string $reason,
        public readonly string $detail,
        public readonly ?string $transactionId,
    ) {
    }
}
