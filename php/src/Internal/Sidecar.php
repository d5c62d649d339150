<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Nemcon\Laravel\Failure;
use Throwable;

/**
 * What a part asks nemcon beside its run.
 *
 * @internal
 */
final class Sidecar
{
    public static function ask(string $path, string $ticket = '', ?string $body = null): array
    {
        $server = new Server();
        try {
            [$head, $answer] = $server->exchange($path, $body, 300, ...($ticket ? ["Nemcon-Ticket: $ticket"] : []));
        } catch (Failure $failure) {
            throw new Failure('PARTICIPANT_UNREACHABLE', $failure->detail());
        }
        if (preg_match('/^\S+ 2/', $head)) {
            return $answer;
        }
        Log::error("$path: {$answer['detail']}");
        $hasHeader = preg_match('/^Nemcon-Failure: (.*)/mi', $head, $found);
        throw $hasHeader ? Failure::fromHeader($found[1]) : new Failure((string) $answer['reason']);
    }

    /** Outlasts any outage, as the transaction does. */
    public static function awaitDecision(string $transaction): PartState
    {
        new Server(); // A missing address is no outage.
        for ($attempt = 1;; $attempt++) {
            try {
                $state = self::ask("/v1/transactions/$transaction")['state'];
                if (in_array($state, ['committed', 'aborting', 'aborted', 'heuristic', 'forgotten'])) {
                    return $state === 'aborting' ? PartState::Aborted : PartState::from($state);
                }
                usleep(min(5_000 * $attempt, 250_000));
            } catch (Throwable $error) {
                Log::error("The decision can't be learned yet: {$error->getMessage()}", $transaction);
                sleep(1);
            }
        }
    }
}
