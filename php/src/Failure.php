<?php

declare(strict_types=1);

namespace Nemcon\Laravel;

use Nemcon\Laravel\Internal\Current;
use RuntimeException;
use Throwable;

/**
 * Thrown where a request with a ticket can't go on. Its transaction aborts even if the application catches this.
 * The message is the value of the header Nemcon-Failure: a reason such as CONFLICT, and a detail without row data.
 * `Nemcon::transact` throws it too, and only after the reason OUTCOME_UNKNOWN may its transaction have committed.
 */
final class Failure extends RuntimeException
{
    /** The id of its transaction, if one has begun. */
    public readonly ?string $transactionId;

    /** @param bool $isRetryable whether the same work may succeed later */
    public function __construct(
        private readonly string $reason,
        private readonly string $detail = '',
        public readonly bool $isRetryable = false,
        ?Throwable $cause = null,
        ?string $transactionId = null,
    ) {
        parent::__construct($detail === '' ? $reason : "$reason $detail", 0, $cause);
        $this->transactionId = $transactionId ?? Current::$part?->calls->transaction;
    }

    /** @internal */
    public static function fromHeader(string $value): self
    {
        return new self(...explode(' ', $value, 2));
    }

    /** One of nemcon's stable reasons. */
    public function reason(): string
    {
        return $this->reason;
    }

    public function detail(): string
    {
        return $this->detail;
    }
}
