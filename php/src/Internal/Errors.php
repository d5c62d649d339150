<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Illuminate\Database\DetectsLostConnections;
use Nemcon\Laravel\Failure;
use PDOException;
use Throwable;

/**
 * Classifies the errors of Laravel and of PDO.
 *
 * @internal
 */
final class Errors
{
    use DetectsLostConnections;

    private const CONFLICT_STATES = ['40001', '40P01', 'XA102'];

    /** Its reason tells the caller that a retry may succeed. */
    public static function outage(): Failure
    {
        return new Failure('RESOURCE_FAILED', 'The request has no connection to its database.');
    }

    public static function isOutage(Throwable $error): bool
    {
        $state = (string) ($error->errorInfo[0] ?? '');
        return preg_match('/^(08|57P0)/', $state) || (new self())->causedByLostConnection($error);
    }

    public static function toFailure(Throwable $error): Failure
    {
        if ($error instanceof Failure) {
            return $error;
        }
        Log::error($error->getMessage());
        if (self::isOutage($error)) {
            return self::outage();
        }
        $state = $error instanceof PDOException ? (string) $error->getCode() : $error::class;
        $raised = preg_match('/nemcon: (.*)/', $error->getMessage(), $found) ? $found[1] : '';
        $isLocked = ($error->errorInfo[2] ?? '') === 'database is locked';
        return match (true) {
            $isLocked, in_array($state, self::CONFLICT_STATES, true)
                => new Failure('CONFLICT', 'The request has lost a conflict.'),
            $state === 'NC004' => new Failure('INVALID_REQUEST', $raised),
            str_starts_with($state, 'NC0') => new Failure('TICKET_REFUSED', $raised),
            default => new Failure('OPERATION_FAILED', "The request failed with $state."),
        };
    }
}
