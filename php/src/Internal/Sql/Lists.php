<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sql;

use RuntimeException;

/**
 * Finds the middle of a list of constants, or of rows of them, since a token for each would cost more than Laravel
 * spends on the statement. A sample takes its place. It has each kind of constant that was found, because a sign may
 * make an assignment relative, and a word may be taken for a name.
 *
 * @internal
 */
final class Lists
{
    private const NUMBER = '(?:\d++(?:\.\d*+)?+|\.\d++)';

    /** @var array<string, self> */
    private static array $all = [];

    /** @var list<list<string>> the tokens for each group of the two patterns */
    private array $samples = [];
    private string $items;
    private string $rows;

    private function __construct(private string $value)
    {
        $number = self::NUMBER;
        $kinds = [
            "(?:$value|$number)" => '?', "-$number" => '- ?', "x(?=')$value" => 'x ?',
            "-?{$number}e-\d++" => '? e - ?', "-?{$number}e\+\d++" => '? e + ?',
            'null' => 'null', 'true' => 'true', 'false' => 'false', 'default' => 'default', 'now\(\)' => 'now ( )',
            'current_timestamp' => 'current_timestamp', 'current_timestamp\(\d\)' => 'current_timestamp ( ? )',
        ];
        $choices = [];
        foreach ($kinds as $kind => $tokens) {
            // A kind sets one group when it is first met, and another from then on: readers tell one table from two.
            $group = array_push($this->samples, ...array_fill(0, 2, explode(' ', ", $tokens")));
            $choices[] = "$kind(?=\s*+[,)])(?($group)()|())";
        }
        $item = '\s*+(?:' . implode('|', $choices) . ')\s*+';
        $this->items = "/(?:,$item(?=,))++/Ais";
        $this->rows = "/(?:,\s*+\((?:$item,?+)++\)\s*+(?=,))++/Ais";
    }

    /** @param list<string> $modes MySQL's sql_mode */
    public static function of(Dialect $dialect, array $modes): self
    {
        $value = $dialect->value($modes);
        return self::$all[$value] ??= new self($value);
    }

    /**
     * @return ?array{int, list<string>} the bytes from this comma to a later one, and their sample. After null, which
     *     an error of PCRE gives too, the lexer reads each token.
     */
    public function at(string $text, int $comma): ?array
    {
        $window = substr($text, $comma, Lexer::WINDOW_BYTES);
        $hasItems = preg_match($this->items, $window, $found, PREG_UNMATCHED_AS_NULL);
        if (!$hasItems && !preg_match($this->rows, $window, $found, PREG_UNMATCHED_AS_NULL)) {
            return null;
        }
        $length = strlen(array_shift($found));
        $sample = array_merge(...array_intersect_key($this->samples, array_filter($found, is_string(...))));
        return [$length, $hasItems ? $sample : [',', '(', ...array_slice($sample, 1), ')']];
    }

    /** @return list<string> the strings and parameters in the bytes that `at` has found */
    public function valuesIn(string $list): array
    {
        $count = preg_match_all("/$this->value/is", $list, $found);
        return $count === false ? throw new RuntimeException('nemcon: ' . preg_last_error_msg()) : $found[0];
    }
}
