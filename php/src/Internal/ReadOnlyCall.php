<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Illuminate\Database\Connection as Database;
use Nemcon\Laravel\Failure;

/**
 * Refuses the writes of a call that has come from within a transaction without a ticket.
 *
 * @internal
 */
final class ReadOnlyCall
{
    public const CONTEXT = 'readonly';
    public const REFUSAL = 'This call is made within a transaction, and has no ticket, so it would '
        . "commit alone. Name this service in the caller's services or NEMCON_SERVICES, send the call to a --call "
        . "port of the caller's sidecar, or give it the context none.";

    /** The response reports a refusal, even if the handler catches it. */
    public static bool $hasRefusedWrite = false;

    public static function check(Database $db, string $text): void
    {
        $independent = fn () => config('nemcon.independent_connections', ['cache']);
        if (Current::$context !== self::CONTEXT || in_array($db->getName(), $independent())) {
            return;
        }
        $sql = Sql::of($db, $text);
        // A query that only locks rows has the word UPDATE too.
        $writes = $sql->mayWrite() && ($sql->tables()->writes() || !$sql->tables()->locks());
        if ($writes || $sql->callsWritingFunction($db)) {
            self::$hasRefusedWrite = true;
            throw new Failure('INVALID_REQUEST', self::REFUSAL);
        }
    }
}
