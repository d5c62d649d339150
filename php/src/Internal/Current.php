<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

/**
 * Holds the request that this process works for.
 *
 * @internal
 */
final class Current
{
    /** Null without a ticket, and within `Nemcon::outside`. */
    public static ?Part $part = null;

    /** Within `Nemcon::outside`: the part that has the default connection, until its response. */
    public static ?Part $enclosing = null;

    /** The value of the header Nemcon-Context for the running code's calls. */
    public static string $context = 'none';

    /** Null unless the process serves an HTTP request. */
    public static ?Exchange $exchange = null;
}
