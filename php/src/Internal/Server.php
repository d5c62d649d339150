<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Nemcon\Laravel\Failure;

/**
 * nemcon's HTTP API, at one or several addresses.
 *
 * @internal
 */
final class Server
{
    /** How long one of several servers may be silent before the next one is asked. */
    private const SILENCE_S = 3;
    private const ROUND_PAUSE_S = 0.1;
    private const TLS_FILES = ['cafile' => 'tls_authority', 'local_cert' => 'tls_certificate', 'local_pk' => 'tls_key'];

    /** Counts the failures, and so chooses the address. */
    private static int $turn = 0;

    /** @var list<string> */
    private array $urls;
    /** @var array<string, string> */
    private array $tls;
    private string $token;

    /** @throws Failure for a wrong setting */
    public function __construct()
    {
        $this->token = Settings::text('caller_token');
        if (preg_match('/[^!-~]/', $this->token)) {
            Settings::refuse('NEMCON_CALLER_TOKEN has a character that no header can have.');
        }
        $this->urls = array_map($this->checkedUrl(...), Settings::items('url'))
            ?: Settings::refuse('The address of nemcon is not known. Set NEMCON_URL.');
        $this->tls = array_filter(array_map(Settings::text(...), self::TLS_FILES));
        foreach ($this->tls as $file) {
            is_readable($file) || Settings::refuse("The file $file, which is meant for TLS, can't be read.");
        }
    }

    public static function now(): float
    {
        return hrtime(true) / 1e9;
    }

    /** Repeats a request at the next address for as long as that may help. */
    public function ask(string $path, array $fields, float $deadline, string ...$headers): array
    {
        $given = array_filter($fields, fn ($value) => $value !== null);
        $body = json_encode($given, JSON_THROW_ON_ERROR | JSON_INVALID_UTF8_SUBSTITUTE);
        [$id, $unanswered, $firstSentAt] = [bin2hex(random_bytes(16)), 0, self::now()];
        for ($tries = 1, $told = null;; $tries++) {
            $waitS = min($deadline - self::now(), count($this->urls) > 1 ? self::SILENCE_S : INF);
            $repeat = sprintf('Nemcon-Repeat: %s %d %d', $id, $unanswered, (int) ((self::now() - $firstSentAt) * 1000));
            $answer = null;
            try {
                [$head, $answer] = $this->exchange($path, $body, $waitS, $repeat, ...$headers);
                return preg_match('/^\S+ 200/', $head) ? $answer : throw self::problemIn($answer);
            } catch (Failure $failure) {
                $failure->isRetryable || throw $failure;
                $unanswered += (int) ($answer === null);
                // The end of the time says less than the failure before it.
                $told = $told && self::now() >= $deadline ? $told : $failure;
            }
            $pauseS = $tries % count($this->urls) === 0 ? self::ROUND_PAUSE_S : 0;
            self::now() + $pauseS < $deadline ? usleep((int) ($pauseS * 1e6)) : throw $told;
        }
    }

    /**
     * @param ?string $body null for a GET
     * @return array{string, array} the response's head, and its JSON
     */
    public function exchange(string $path, ?string $body, float $waitS, string ...$headers): array
    {
        $url = $this->urls[self::$turn % count($this->urls)];
        $token = $this->token === '' ? [] : ["Authorization: Bearer $this->token"];
        $http = [
            'ignore_errors' => true,
            'follow_location' => false,
            'timeout' => max($waitS, 0.001),
            'header' => ['Content-Type: application/json', ...$token, ...$headers],
            ...($body === null ? [] : ['method' => 'POST', 'content' => $body]),
        ];
        // The first warning has the cause, such as that of TLS.
        $why = null;
        set_error_handler(function (int $_, string $warning) use (&$why) {
            $why ??= $warning;
        });
        try {
            $stream = fopen($url . $path, 'r', false, stream_context_create(['http' => $http, 'ssl' => $this->tls]));
            $head = $stream ? implode("\n", stream_get_meta_data($stream)['wrapper_data']) : '';
            $answer = $stream ? json_decode((string) stream_get_contents($stream), true) : null;
        } finally {
            restore_error_handler();
        }
        if (is_array($answer) && (preg_match('/^\S+ 2/', $head) || isset($answer['reason'], $answer['detail']))) {
            return [$head, $answer];
        }
        self::$turn++;
        $why ??= strtok($head, "\n");
        $remedy = 'Check that nemcon serve runs there. With TLS, check the files, and that the address has https.';
        // A load balancer answers with a 5xx while it has no server.
        $mayPass = !preg_match('/^\S+ [34]/', $head);
        throw new Failure('COORDINATOR_UNREACHABLE', "$url can't be asked: $why. $remedy", $mayPass);
    }

    /** After one that may pass, the next address is asked. */
    private static function problemIn(array $answer): Failure
    {
        $failure = new Failure((string) $answer['reason'], (string) $answer['detail'], !empty($answer['retryable']));
        self::$turn += (int) $failure->isRetryable;
        return $failure;
    }

    private function checkedUrl(string $url): string
    {
        if (!preg_match('~^https?://[^/]~', $url)) {
            Settings::refuse("NEMCON_URL has $url. Give the address of nemcon serve, such as http://127.0.0.1:7410.");
        }
        $isOpen = str_starts_with($url, 'http:') && !in_array(parse_url($url, PHP_URL_HOST), Calls::LOOPBACK);
        if ($isOpen && $this->token !== '' && Settings::text('plaintext') !== 'allowed') {
            $remedy = 'Use an https address, or set NEMCON_PLAINTEXT=allowed behind a service mesh.';
            Settings::refuse("Others could read the token on its way to $url. $remedy");
        }
        return rtrim($url, '/');
    }
}
