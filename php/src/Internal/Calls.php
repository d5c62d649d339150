<?php

namespace Nemcon\Laravel\Internal;

use Closure;
use Nemcon\Laravel\Nemcon;
use Psr\Http\Message\RequestInterface;
use Psr\Http\Message\ResponseInterface;

/**
 * Sends the context with each call of the facade Http.
 *
 * @internal
 */
final class Calls
{
    /** The sidecar takes calls to other services on loopback. */
    private const LOOPBACK = ['127.0.0.1', 'localhost', '[::1]'];

    /** A middleware for Guzzle. A call that has failed for nemcon fails the request, whatever the handler does. */
    public static function watch(callable $send): Closure
    {
        return function (RequestInterface $call, array $options) use ($send) {
            $part = Current::$part;
            self::noteForeignCall($call);
            return $send(self::addContext($call), $options)->then(function (ResponseInterface $response) use ($part) {
                if ($response->hasHeader('Nemcon-Failure')) {
                    $part?->noteFailedCall($response->getHeaderLine('Nemcon-Failure'));
                }
                return $response;
            });
        };
    }

    /** The text leaves out the path, which may hold a secret. */
    private static function noteForeignCall(RequestInterface $call): void
    {
        $uri = $call->getUri();
        $port = $uri->getPort() ?? ($uri->getScheme() === 'https' ? 443 : 80);
        $joins = in_array($uri->getHost(), self::LOOPBACK) && in_array($port, Current::$part->callPorts ?? [], true);
        if (!$joins && !in_array($call->getMethod(), Middleware::SAFE_METHODS, true)) {
            Current::$part?->noteLasting("{$call->getMethod()} {$uri->getScheme()}://{$uri->getHost()}:$port");
        }
    }

    private static function addContext(RequestInterface $call): RequestInterface
    {
        $isToService = in_array($call->getUri()->getHost(), self::LOOPBACK);
        $joins = !in_array(Nemcon::$context, ['none', 'unproxied']);
        if ($isToService && $joins && !in_array($call->getMethod(), ['GET', 'HEAD'])) {
            Current::$part?->noteCall();
        }
        return $call->withHeader('Nemcon-Context', Nemcon::$context);
    }
}
