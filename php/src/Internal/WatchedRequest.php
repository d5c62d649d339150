<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use GuzzleHttp\HandlerStack;
use GuzzleHttp\Psr7\Uri;
use Illuminate\Http\Client\PendingRequest;
use InvalidArgumentException;
use Nemcon\Laravel\Failure;

/**
 * A call of the facade Http. It passes `Calls` also with the application's own client or handler, for which Laravel
 * leaves out all middleware.
 *
 * @internal
 */
final class WatchedRequest extends PendingRequest
{
    /** The part in which the application has made the call. */
    private ?Part $part = null;

    public static function from(PendingRequest $plain): self
    {
        $watched = new self();
        foreach (get_object_vars($plain) as $name => $value) {
            $watched->$name = $value;
        }
        return $watched->withMiddleware(Calls::watch(...));
    }

    public function send(string $method, string $url, array $options = [])
    {
        $this->part = Current::$part;
        return parent::send($method, $url, $options);
    }

    protected function sendRequest(string $method, string $url, array $options = [])
    {
        // Later versions of Laravel send an asynchronous call only when the application waits for it.
        $isLate = $this->part && $this->part !== Current::$part && !$this->part->isOpen();
        if ($isLate && Calls::participantAt(new Uri($url)) !== null) {
            throw new Failure(
                'INVALID_REQUEST',
                'The work has ended before its call to a named service was sent, so that call would '
                . 'commit alone. Wait for it within the work.'
            );
        }
        $handler = $options['handler'] ?? $this->options['handler'] ?? $this->client?->getConfig('handler');
        return parent::sendRequest($method, $url, ($handler ? ['handler' => self::watched($handler)] : []) + $options);
    }

    /** `Calls` has to see each redirect, and the address before the application's middleware chooses an instance. */
    private static function watched(callable $handler): HandlerStack|Closure
    {
        if (!$handler instanceof HandlerStack) {
            return Calls::watch($handler);
        }
        $stack = clone $handler;
        foreach (['prepare_body', 'allow_redirects'] as $name) {
            try {
                $stack->after($name, Calls::watch(...));
                return $stack;
            } catch (InvalidArgumentException) {
                continue;
            }
        }
        return Calls::watch($stack);
    }
}
