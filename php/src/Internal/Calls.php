<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use GuzzleHttp\Exception\ConnectException;
use GuzzleHttp\Promise\Create;
use GuzzleHttp\Promise\PromiseInterface;
use GuzzleHttp\Psr7\Request;
use GuzzleHttp\Psr7\Uri;
use GuzzleHttp\Psr7\UriResolver;
use Nemcon\Laravel\Failure;
use Psr\Http\Message\RequestInterface;
use Psr\Http\Message\ResponseInterface;
use Psr\Http\Message\UriInterface;

/**
 * Sends a ticket or the context with each call of the facade Http.
 *
 * @internal
 */
final class Calls
{
    /** The sidecar takes calls to other services on loopback. */
    public const LOOPBACK = ['127.0.0.1', 'localhost', '[::1]'];
    /** The numbers of curl for an unknown host and a refused connection. Guzzle 8 has them only in the message. */
    private const UNREACHED = '/^cURL error [67]:/';
    private const OPTIONS_OF_RESPONSE = ['sink', 'on_headers', 'on_stats', 'progress'];

    /** A middleware for Guzzle. A call that has failed for nemcon fails the request, whatever the handler does. */
    public static function watch(callable $send): Closure
    {
        return function (RequestInterface $call, array $options) use ($send) {
            // The application's own handler may have this middleware already.
            if (isset($options[self::class])) {
                return $send($call, $options);
            }
            [$part, $options[self::class]] = [Current::$part, true];
            $named = $part ? self::enter($part, $call) : null;
            $sent = $named
                ? self::sendNamed($part, $named, $call->withoutHeader('Nemcon-Context'), $options, $send)
                : $send(self::addContext($call), $options);
            return $sent->then(function (ResponseInterface $response) use ($part) {
                if ($response->hasHeader('Nemcon-Failure')) {
                    $part?->noteFailedCall($response->getHeaderLine('Nemcon-Failure'));
                }
                return $response;
            });
        };
    }

    /** @return ?string null unless the address is a named service's */
    public static function participantAt(UriInterface $uri): ?string
    {
        $services = Settings::services();
        return $services["{$uri->getHost()}:" . self::portOf($uri)] ?? $services["{$uri->getHost()}:"] ?? null;
    }

    /** @return ?NamedCall null unless the address is a named service's */
    private static function enter(Part $part, RequestInterface $call): ?NamedCall
    {
        $uri = $call->getUri();
        $participant = $part->failingOnError(fn () => self::participantAt($uri));
        if ($participant === null) {
            return null;
        }
        $accept = $call->getHeaderLine('Nemcon-Accept');
        $description = ['method' => $call->getMethod(), 'path' => $uri->getPath(), 'accept' => $accept];
        return $part->enterCall(['participant' => $participant, 'address' => self::originOf($uri)], $description);
    }

    private static function sendNamed(
        Part $part,
        NamedCall $named,
        RequestInterface $call,
        array $options,
        callable $send,
    ): PromiseInterface {
        if ($named->isFutile()) {
            $detail = 'The call was not sent, since an earlier one has not succeeded.';
            return Create::rejectionFor(new Failure('NOT_ACTIVE', $detail));
        }
        $sendCall = function () use ($part, $named, $call, $options, $send) {
            ['ticket' => $ticket, 'call' => $progress] = $named->given;
            return $send($call->withHeader('Nemcon-Ticket', $ticket)->withHeader('Nemcon-Call', $progress), $options)
                ->then(fn (ResponseInterface $response) => self::noteAnswer($part, $named, $call, $response));
        };
        if (self::mayWrite($call)) {
            $part->noteCall();
        }
        $sent = $named->needsProbe() ? self::probe($named, $call, $options, $send)->then($sendCall) : $sendCall();
        return $sent->otherwise(function (mixed $error) use ($named) {
            $named->hasFailed = true;
            $named->report['isUnreached'] = $error instanceof ConnectException
                && preg_match(self::UNREACHED, $error->getMessage());
            return Create::rejectionFor($error);
        });
    }

    /** Keeps the call from a service that would commit it alone. */
    private static function probe(
        NamedCall $named,
        RequestInterface $call,
        array $options,
        callable $send,
    ): PromiseInterface {
        $isKept = fn ($name) => !preg_match('/^(content-.*|transfer-encoding|expect)$/i', (string) $name);
        $head = new Request('HEAD', $call->getUri(), array_filter($call->getHeaders(), $isKept, ARRAY_FILTER_USE_KEY));
        $plain = array_diff_key($options, array_flip(self::OPTIONS_OF_RESPONSE));
        return $send($head->withHeader('Nemcon-Ticket', 'probe'), $plain)->then(function ($response) use ($named) {
            $status = $response->getStatusCode();
            $named->report['probe'] = Run::answer($status, $response->getHeaderLine(...));
            str_starts_with($response->getHeaderLine('Nemcon-Failure'), 'TICKET_REFUSED') || throw new Failure(
                'NOT_JOINED',
                "The call was not sent, since its service has answered a probe with $status."
            );
        });
    }

    private static function noteAnswer(
        Part $part,
        NamedCall $named,
        RequestInterface $call,
        ResponseInterface $response,
    ): ResponseInterface {
        $named->report['answer'] = Run::answer($response->getStatusCode(), $response->getHeaderLine(...));
        if (intdiv($response->getStatusCode(), 100) === 3 && !in_array($call->getMethod(), Middleware::SAFE_METHODS)) {
            $location = new Uri($response->getHeaderLine('Location'));
            $part->redirect = self::originOf(UriResolver::resolve($call->getUri(), $location));
        }
        return $response;
    }

    private static function addContext(RequestInterface $call): RequestInterface
    {
        if (Current::$part && self::mayWrite($call)) {
            self::checkNotRedirected(Current::$part, $call);
        }
        $isToService = in_array($call->getUri()->getHost(), self::LOOPBACK);
        $joins = !in_array(Current::$context, ['none', 'unproxied']);
        if ($isToService && $joins && !in_array($call->getMethod(), ['GET', 'HEAD'])) {
            Current::$part?->noteCall();
        }
        return $call->withHeader('Nemcon-Context', Current::$context);
    }

    private static function checkNotRedirected(Part $part, RequestInterface $call): void
    {
        $origin = self::originOf($call->getUri());
        if ($origin === $part->redirect) {
            $remedy = 'Name that address in NEMCON_SERVICES.';
            $part->refuse("A named service has redirected a write to $origin, where it would commit alone. $remedy");
        }
    }

    private static function mayWrite(RequestInterface $call): bool
    {
        return !in_array($call->getMethod(), Middleware::SAFE_METHODS, true);
    }

    private static function originOf(UriInterface $uri): string
    {
        return "{$uri->getScheme()}://{$uri->getHost()}:" . self::portOf($uri);
    }

    private static function portOf(UriInterface $uri): int
    {
        return $uri->getPort() ?? ($uri->getScheme() === 'https' ? 443 : 80);
    }
}
