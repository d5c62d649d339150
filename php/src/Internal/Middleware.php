<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Http\Request;
use Illuminate\Support\Str;
use Nemcon\Laravel\Failure;
use Nemcon\Laravel\Internal\Queues\HeldQueue;
use Nemcon\Laravel\Internal\Sessions\AnswerMiddleware;
use Nemcon\Laravel\Internal\Sessions\SessionHandler;
use Nemcon\Laravel\Nemcon;
use Nemcon\Laravel\RequestFailed;
use Symfony\Component\HttpFoundation\Response;

/**
 * Runs a request that has a ticket as a part.
 *
 * @internal
 */
final class Middleware
{
    public const SAFE_METHODS = ['GET', 'HEAD', 'OPTIONS', 'TRACE'];
    private const HIDDEN_STATUS = "The status of gRPC, gRPC-Web or a stream of Connect can't be read by this "
        . "middleware, so a failure would commit. Use unary calls of Connect's own protocol.";
    private const UNMARKED = 'This service takes a write only with a ticket, or with the header Nemcon-Context: none. '
        . "Name it in the caller's services, call it in outside, or open the route by the option plain or "
        . 'NEMCON_PLAIN.';

    /** The last one, which the response names. */
    private ?Failure $failure = null;

    public function handle(Request $request, Closure $next): Response
    {
        [Current::$part, Current::$exchange, $this->failure] = [null, new Exchange($request), null];
        Current::$context = $request->header('Nemcon-Context') ?: 'none';
        $ticket = $request->header('Nemcon-Ticket');
        if ($ticket === null) {
            $isOfTransaction = preg_match('/^([0-9a-f]{32}|unproxied|readonly)$/D', Current::$context);
            return $isOfTransaction ? $this->serveReadOnly($request, $next) : self::servePlain($request, $next);
        }
        $transaction = Run::transactionIn($ticket);
        $response = Log::during($transaction, fn () => $this->join($request, $next, $ticket));
        if ($this->failure) {
            $detail = Log::withoutSecrets($this->failure->detail());
            $event = new RequestFailed($this->failure->reason(), $detail, $transaction);
            rescue(fn () => Nemcon::outside(fn () => event($event)));
        }
        $response->headers->set('Nemcon-Library', 'nemcon-laravel/' . Nemcon::VERSION);
        return $response;
    }

    /** Runs just before the response is sent. */
    public static function finish(RequestHandled $event): void
    {
        if (Current::$exchange?->transaction !== null) {
            $event->response->headers->set('Nemcon-Transaction', Current::$exchange->transaction);
        }
        if (!Current::$part) {
            return;
        }
        [$request, $response] = [$event->request, $event->response];
        SessionHandler::keepCookies($response);
        // The decision waits for the response, so the response must be complete while this process waits for that.
        if (is_string($response->getContent()) && !$response->isEmpty() && !$request->isMethod('HEAD')) {
            $response->headers->set('Content-Length', (string) strlen($response->getContent()));
        }
    }

    public function terminate(): void
    {
        Current::$exchange = null;
        Current::$part?->runAnswerListeners();
        Current::$part?->runDeferred();
        Current::$part?->releaseAnswer();
    }

    private function join(Request $request, Closure $next, string $ticket): Response
    {
        // By this ticket a caller learns that the service joins.
        if ($ticket === 'probe') {
            return new Response('', 400, ['Nemcon-Failure' => 'TICKET_REFUSED This is no ticket.']);
        }
        if (!preg_match('/^[\w.-]+~[\w-]{22}$/D', $ticket)) {
            return $this->failed(400, new Failure('TICKET_REFUSED', 'This is no ticket.'));
        }
        if (preg_match('~^application/(grpc|connect\+)~i', (string) $request->header('Content-Type'))) {
            return $this->failed(500, new Failure('INVALID_REQUEST', self::HIDDEN_STATUS));
        }
        // The request has not passed its proxy. With the context `none`, its calls would commit alone.
        if (Current::$context === 'none') {
            Current::$context = 'unproxied';
        }
        $run = new Run(['ticket' => $ticket, 'call' => $request->header('Nemcon-Call', '')]);
        $part = Current::$part = new Part(app('db')->connection(), $ticket, Current::$context, $run);
        HeldQueue::install();
        try {
            $response = $part->run(fn () => WatchedExceptionHandler::watch($part, fn () => $next($request)));
        } catch (Failure $failure) {
            $response = $this->failed(500, $failure);
        } finally {
            $this->arrangeTermination($request);
        }
        $response = $this->afterCalls($part, $request, $response);
        $response->headers->set('Connection', 'close');
        return $response;
    }

    /** In the middle of a chain, nemcon judges the request's calls. A response that has caused the abort stays. */
    private function afterCalls(Part $part, Request $request, Response $response): Response
    {
        $rollback = fn ($name) => $name === 'nemcon-rollback' ? $response->headers->get($name) : null;
        $own = Run::answer($response->getStatusCode(), $rollback) + ['accept' => $request->header('Nemcon-Accept', '')];
        try {
            $answer = $part->calls->end($part, ['response' => $own]);
        } catch (Failure $failure) {
            return $this->failed(500, $failure);
        }
        if ($answer === null || $answer['outcome'] === 'open') {
            return $response;
        }
        $failed = $this->failed(500, new Failure($answer['reason'], $answer['detail']));
        $response->headers->set('Nemcon-Failure', $failed->headers->get('Nemcon-Failure'));
        return $answer['isOwn'] ? $response : $failed;
    }

    /** A write that says nothing of a transaction may have come from a client that its caller does not see. */
    private static function servePlain(Request $request, Closure $next): Response
    {
        $open = Settings::items('plain') ?: (Settings::text('participant') === '' ? [] : ['/']);
        if (
            in_array($request->getRealMethod(), self::SAFE_METHODS, true)
            || $request->header('Nemcon-Context') === 'none'
            || Str::startsWith($request->getBaseUrl() . $request->getPathInfo(), $open)
        ) {
            return $next($request);
        }
        Log::error("A request to {$request->getPathInfo()} was refused. " . self::UNMARKED);
        $headers = ['Nemcon-Failure' => 'INVALID_REQUEST ' . self::UNMARKED, 'Content-Type' => 'text/plain'];
        return new Response(self::UNMARKED, 403, $headers);
    }

    /** A call with the context of a transaction gets its ticket from the caller's proxy, or may only read. */
    private function serveReadOnly(Request $request, Closure $next): Response
    {
        [Current::$context, ReadOnlyCall::$hasRefusedWrite] = [ReadOnlyCall::CONTEXT, false];
        app()->terminating(fn () => Current::$context = 'none');
        $response = in_array($request->getRealMethod(), self::SAFE_METHODS, true) ? $next($request) : null;
        return $response && !ReadOnlyCall::$hasRefusedWrite
            ? $response
            : $this->failed(500, new Failure('INVALID_REQUEST', ReadOnlyCall::REFUSAL));
    }

    private function arrangeTermination(Request $request): void
    {
        // Any terminable middleware or callback may have work, so a stop of the sidecar waits for every request.
        $pending = PendingWork::open();
        AnswerMiddleware::prependTo($request->route());
        // Earlier callbacks of this kind may add jobs and mail.
        app()->terminating(function () use ($pending) {
            $this->terminate();
            [Current::$part, Current::$context] = [null, 'none'];
            $pending?->close();
        });
    }

    private function failed(int $status, Failure $failure): Response
    {
        [$this->failure, $why] = [$failure, $failure->getMessage()];
        Log::error("A request with a ticket is rolled back: $why");
        return new Response('', $status, ['Nemcon-Failure' => substr(preg_replace('/[^ -~]/', '?', $why), 0, 300)]);
    }
}
