<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal\Sql;

use ArrayObject;

/**
 * A statement, or what stands in one pair of parentheses.
 *
 * @internal
 */
final class Level
{
    /** @var ArrayObject<int, string> */
    public readonly ArrayObject $sources;
    /** @var ArrayObject<int, string> */
    public readonly ArrayObject $targets;
    /** The list that a comma or a JOIN continues. */
    public ?ArrayObject $list;
    /** The list to which the next name belongs. */
    public ?ArrayObject $awaiting;
    /** FROM names no table outside a statement, as in EXTRACT(YEAR FROM day). */
    public bool $isStatement = false;
    /** `all`, `named` for a clause with OF, or `weak` for FOR KEY SHARE, which lets updates pass. */
    public ?string $lock = null;
    public bool $overwrites = false;

    public function __construct(?ArrayObject $list)
    {
        $this->sources = new ArrayObject();
        $this->targets = new ArrayObject();
        $this->beginList($list);
    }

    public function beginList(?ArrayObject $list): void
    {
        $this->list = $this->awaiting = $list;
    }

    public function beginStatement(?ArrayObject $list): void
    {
        $this->isStatement = true;
        $this->beginList($list);
    }

    public function locksAll(): bool
    {
        return $this->lock === 'all' || ($this->lock === 'named' && count($this->sources) === 1);
    }
}
