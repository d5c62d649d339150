<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

/**
 * Recognizes a GraphQL result with errors, which reports a failure with the status 200.
 *
 * @internal
 */
final class Graphql
{
    /** Takes a response's body, which may hold a batch of results. */
    public static function hasErrors(string $body): bool
    {
        if (str_starts_with($body, "\x1F\x8B") && function_exists('gzdecode')) {
            $body = (string) @gzdecode($body);
        }
        $parsed = str_contains($body, '"errors"') ? json_decode($body) : null;
        return collect(is_array($parsed) ? $parsed : [$parsed])->contains(self::hasFailed(...));
    }

    private static function hasFailed(mixed $result): bool
    {
        $errors = $result->errors ?? null;
        return is_array($errors) && collect($errors)->contains(fn (mixed $error) => isset($error->message));
    }
}
