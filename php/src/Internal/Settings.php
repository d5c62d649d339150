<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Nemcon\Laravel\Failure;

/**
 * The settings that all stacks have. A sidecar sets its variable after the configuration has been cached.
 *
 * @internal
 */
final class Settings
{
    private const SERVICE = '~^(?<scheme>https?://)?(?<host>[^/=:[]+|\[[\w:]+])(?::(?<port>\d+))?/?=(?<name>.+)$~D';

    public static function text(string $name): string
    {
        return (string) self::value($name);
    }

    /** @return list<string> from an array, or from a text with commas */
    public static function items(string $name): array
    {
        $value = self::value($name) ?? [];
        $items = is_array($value) ? $value : explode(',', (string) $value);
        $entryOf = fn ($key, $item) => is_int($key) ? trim((string) $item) : "$key=$item";
        return array_values(array_filter(array_map($entryOf, array_keys($items), $items), strlen(...)));
    }

    /** @return array<string, string> the participants by `HOST:PORT`, or by `HOST:` for any port */
    public static function services(): array
    {
        $participants = [];
        foreach (self::items('services') as $entry) {
            preg_match(self::SERVICE, $entry, $parts) || self::refuse(
                "NEMCON_SERVICES, or the setting services, has $entry. "
                . 'Give an origin or a host without a path, and its participant, as in stock:8001=stock.'
            );
            $port = $parts['port'] ?: ['http://' => 80, 'https://' => 443, '' => ''][$parts['scheme']];
            $participants[strtolower($parts['host']) . ":$port"] = $parts['name'];
        }
        return $participants;
    }

    public static function refuse(string $why): never
    {
        throw new Failure('CONFIG_INVALID', $why);
    }

    private static function value(string $name): mixed
    {
        return config("nemcon.$name") ?? env('NEMCON_' . strtoupper($name));
    }
}
