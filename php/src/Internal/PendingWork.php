<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

/**
 * An open connection that tells the sidecar of work that follows the response.
 *
 * @internal
 */
final class PendingWork
{
    private const OPEN_TIMEOUT_S = 5;
    /** The sidecar holds its answer back while a signal waits, for as long as its times.stopMs. */
    private const ANSWER_TIMEOUT_S = 300;

    /** @param resource $socket */
    private function __construct(private $socket)
    {
    }

    /**
     * @param ?string $context makes the proxy hold the client's answer and any rerun until the connection is closed
     * @return ?self null if the sidecar does not offer this
     */
    public static function open(?string $context = null): ?self
    {
        // A sidecar has a single address without TLS.
        $urls = Settings::items('url');
        $url = count($urls) === 1 ? parse_url($urls[0]) : [];
        if (!isset($url['host']) || ($url['scheme'] ?? '') !== 'http') {
            return null;
        }
        $address = $url['host'] . ':' . ($url['port'] ?? 80);
        $socket = @stream_socket_client("tcp://$address", timeout: self::OPEN_TIMEOUT_S);
        if (!$socket) {
            return null;
        }
        $body = $context === null ? '{}' : json_encode(['context' => $context], JSON_INVALID_UTF8_SUBSTITUTE);
        $headers = "Host: $address\r\nContent-Type: application/json\r\nContent-Length: " . strlen($body);
        stream_set_timeout($socket, self::ANSWER_TIMEOUT_S);
        @fwrite($socket, "POST /v1/pending-work HTTP/1.1\r\n$headers\r\n\r\n$body");
        $head = @stream_get_line($socket, 65_536, "\r\n\r\n");
        return preg_match('/^\S+ 200\b/', (string) $head) ? new self($socket) : null;
    }

    /** @return string `committed` or `aborted` if the client gets this response, and otherwise `discarded` */
    public function awaitAnswer(): string
    {
        do {
            $line = @fgets($this->socket);
        } while ($line === false && !feof($this->socket));
        return trim($line ?: 'discarded');
    }

    public function close(): void
    {
        if (is_resource($this->socket)) {
            fclose($this->socket);
        }
    }
}
