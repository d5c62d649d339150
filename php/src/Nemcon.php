<?php

declare(strict_types=1);

namespace Nemcon\Laravel;

use Nemcon\Laravel\Internal\Current;
use Nemcon\Laravel\Internal\Server;
use Nemcon\Laravel\Internal\Transaction;

/**
 * What an application may call. Handlers need none of it, since a request with the header Nemcon-Ticket joins its
 * transaction by itself. Each call also works in a request without a ticket.
 */
final class Nemcon
{
    public const VERSION = '0.28.0';

    private function __construct()
    {
    }

    /**
     * Runs the work as one transaction with the named services that it calls. Within a transaction it becomes a part of
     * that one.
     *
     *     $id = Nemcon::transact(fn () => Order::place($cart)->id, key: "order $cart->id");
     *
     * @template T
     * @param callable(): T $work
     * @param ?string $key makes the work take effect once. Its result then has to be plain data
     * @param ?string $keyAt the participant that stores the key, if that is not the application's own
     * @param float $timeout the seconds for all runs together
     * @param ?string $protocol the commit protocol, if that is not the coordinator's default
     * @param bool $database false if the work only calls other services
     * @param int $attempts how often the work may run, as after a conflict. More than once promises that it can be
     *     repeated
     * @param ?string $fingerprint describes the request that the key stands for. A repeat with another one fails
     * @return T only after a commit
     * @throws Failure if anything but the work's own exception has kept it from committing
     */
    public static function transact(
        callable $work,
        ?string $key = null,
        ?string $keyAt = null,
        float $timeout = 10,
        ?string $protocol = null,
        bool $database = true,
        int $attempts = 1,
        ?string $fingerprint = null,
    ): mixed {
        $fields = ['key' => $key, 'keyAt' => $keyAt, 'fingerprint' => $fingerprint, 'protocol' => $protocol];
        $fields['attempts'] = $attempts === 1 ? null : $attempts;
        return (new Transaction($work(...), $fields, Server::now() + $timeout))->perform($database);
    }

    /**
     * The id of the transaction that the running code has begun or joined. It differs for each run of the work.
     *
     *     $scope->setTag('nemcon.transaction', Nemcon::transactionId());
     */
    public static function transactionId(): ?string
    {
        return Current::$part?->isOpen() ? Current::$part->calls->transaction : null;
    }

    /**
     * The value for the header Nemcon-Context, which the facade Http sends by itself.
     *
     *     $guzzle->post($url, ['headers' => ['Nemcon-Context' => Nemcon::context()]]);
     */
    public static function context(): string
    {
        return Current::$context;
    }

    /**
     * Runs the work once the transaction has committed, unless the local transaction around this call has rolled back.
     * Without a ticket it runs at once, so prefer DB::afterCommit, which then waits for a local transaction.
     *
     *     Nemcon::afterCommit(fn () => Redis::publish('orders', $id));
     */
    public static function afterCommit(callable $work): void
    {
        Current::$part ? Current::$part->defer(true, $work) : $work();
    }

    /**
     * Runs the work once the transaction has aborted, or has committed without the local transaction around this call.
     * Without a ticket it never runs.
     *
     *     Nemcon::onAbort(fn () => Storage::delete($path));
     */
    public static function onAbort(callable $work): void
    {
        Current::$part?->defer(false, $work);
    }

    /**
     * Aborts the transaction, and keeps the handler's response. Without a ticket it does nothing.
     *
     *     Nemcon::setRollbackOnly();
     *     return back()->with('message', 'Sold out.');
     *
     * @throws Failure after the response
     */
    public static function setRollbackOnly(): void
    {
        Current::$part?->setRollbackOnly();
    }

    /**
     * The work's calls, jobs, mail and writes to other databases take effect whatever the decision is.
     *
     *     Nemcon::outside(fn () => Http::post($auditUrl, ['event' => 'order attempted']));
     *
     * @template T
     * @param callable(): T $work
     * @return T
     */
    public static function outside(callable $work): mixed
    {
        [$part, $enclosing, $context] = [Current::$part, Current::$enclosing, Current::$context];
        [Current::$part, Current::$context] = [null, 'none'];
        Current::$enclosing = $part?->isOpen() ? $part : $enclosing;
        try {
            return $work();
        } finally {
            [Current::$part, Current::$enclosing, Current::$context] = [$part, $enclosing, $context];
        }
    }
}
