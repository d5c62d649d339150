<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Log\Context\Repository;
use Illuminate\Support\Facades\Context;
use Monolog\Logger;

/**
 * Writes to the application's log, and gives the application's own lines the id of their transaction.
 *
 * @internal
 */
final class Log
{
    private const FIELD = 'nemcon_transaction';

    private static ?string $transaction = null;

    /** The text has the id too, since not every format shows the context. */
    public static function error(string $text, ?string $transaction = null): void
    {
        $transaction ??= Current::$part?->calls->transaction ?? self::$transaction;
        $parts = ['nemcon', $transaction, self::withoutSecrets($text)];
        logger()->error(implode(': ', array_filter($parts)));
    }

    public static function withoutSecrets(string $text): string
    {
        return preg_replace('/~[\w-]{22}/', '~...', $text);
    }

    /** Laravel carries its context into queued jobs, which do not belong to the transaction. */
    public static function install(): void
    {
        if (class_exists(Context::class)) {
            Context::dehydrating(fn (Repository $context) => $context->forget(self::FIELD));
            // A job that runs at once replaces the whole context.
            Context::hydrated(fn () => self::show(self::$transaction));
        }
    }

    public static function during(?string $transaction, Closure $work): mixed
    {
        $outer = self::$transaction;
        try {
            self::show($transaction);
            return $work();
        } finally {
            self::show($outer);
        }
    }

    private static function show(?string $transaction): void
    {
        self::$transaction = $transaction;
        if (class_exists(Context::class)) {
            $transaction === null ? Context::forget(self::FIELD) : Context::add(self::FIELD, $transaction);
            return;
        }
        // Before Laravel 11 there is no Context, and a single field of a channel's context can't be removed.
        $logger = $transaction === null ? null : logger()->driver()?->getLogger();
        if ($logger instanceof Logger && !in_array([self::class, 'addField'], $logger->getProcessors(), true)) {
            $logger->pushProcessor([self::class, 'addField']);
        }
    }

    /** A processor for Monolog. */
    public static function addField(mixed $record): mixed
    {
        if (self::$transaction !== null) {
            $record['extra'] = [...$record['extra'], self::FIELD => self::$transaction];
        }
        return $record;
    }
}
