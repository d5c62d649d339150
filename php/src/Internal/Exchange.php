<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Illuminate\Http\Request;

/**
 * An HTTP request and its response, by which an operator finds the transaction that the request's code has begun
 * (docs/operate/operations.md#finding-an-order).
 *
 * @internal
 */
final class Exchange
{
    private const TRACEPARENT = '/^[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}$/D';
    private const MOST_CHARACTERS = 255;

    /** The id of the last one. */
    public ?string $transaction = null;

    public function __construct(private Request $request)
    {
    }

    /** @return list<string> */
    public function beginHeaders(): array
    {
        $line = "{$this->request->getRealMethod()} {$this->request->getBaseUrl()}{$this->request->getPathInfo()}";
        $printable = preg_replace_callback('/[^ -~]/', fn ($found) => rawurlencode($found[0]), $line);
        $traceparent = (string) $this->request->header('traceparent');
        return [
            'Nemcon-Request: ' . substr($printable, 0, self::MOST_CHARACTERS),
            ...(preg_match(self::TRACEPARENT, $traceparent) ? ["traceparent: $traceparent"] : []),
        ];
    }
}
