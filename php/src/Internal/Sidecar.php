<?php

namespace Nemcon\Laravel\Internal;

use Nemcon\Laravel\Failure;
use Throwable;

/**
 * The HTTP API at $NEMCON_URL.
 *
 * @internal
 */
final class Sidecar
{
    public static function url(): string
    {
        return env('NEMCON_URL') ?: throw new Failure('INVALID_REQUEST The service needs NEMCON_URL.');
    }

    public static function ask(string $path, string $ticket = '', ?string $body = null): array
    {
        $http = ['ignore_errors' => true, 'timeout' => 300];
        if ($body !== null) {
            $header = ['Content-Type: application/json', "Nemcon-Ticket: $ticket"];
            $http += ['method' => 'POST', 'header' => $header, 'content' => $body];
        }
        $stream = @fopen(self::url() . $path, 'r', false, stream_context_create(['http' => $http]))
            ?: throw new Failure('PARTICIPANT_UNREACHABLE The sidecar does not answer.');
        $head = implode("\n", stream_get_meta_data($stream)['wrapper_data']);
        $answer = json_decode(stream_get_contents($stream), true, flags: JSON_THROW_ON_ERROR);
        if (preg_match('/^\S+ 2/', $head)) {
            return $answer;
        }
        logger()->error("nemcon: $path: {$answer['detail']}");
        throw new Failure(preg_match('/^Nemcon-Failure: (.*)/mi', $head, $found) ? $found[1] : $answer['reason']);
    }

    /** Outlasts any outage, as the transaction does. */
    public static function awaitDecision(string $transaction): string
    {
        self::url(); // A missing address is no outage.
        for ($attempt = 1;; $attempt++) {
            try {
                $state = self::ask("/v1/transactions/$transaction")['state'];
                if (in_array($state, ['committed', 'aborting', 'aborted', 'heuristic', 'forgotten'])) {
                    return $state === 'aborting' ? 'aborted' : $state;
                }
                usleep(min(5_000 * $attempt, 250_000));
            } catch (Throwable $error) {
                logger()->error("nemcon: The decision of $transaction can't be learned yet: {$error->getMessage()}");
                sleep(1);
            }
        }
    }
}
