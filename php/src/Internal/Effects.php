<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Nemcon\Laravel\Nemcon;

/**
 * A request's calls and its work for after the decision, in their order.
 *
 * @internal
 */
final class Effects
{
    /** @var list<Effect> */
    private array $effects = [];
    /** @var array<string, int> for each savepoint, how many effects came before it */
    private array $countsBefore = [];

    public function addWork(bool $needsCommit, Closure $work): void
    {
        $this->effects[] = new Effect($work, $needsCommit);
    }

    public function addCall(): void
    {
        $this->effects[] = new Effect();
    }

    public function noteSavepoint(string $verb, string $name): void
    {
        if ($verb === 'savepoint') {
            $this->countsBefore[$name] = count($this->effects);
        } elseif ($verb === 'rollback') {
            foreach (array_slice($this->effects, $this->countsBefore[$name] ?? 0) as $effect) {
                $effect->isUndone = true;
            }
        }
    }

    public function hasCall(): bool
    {
        return collect($this->effects)->contains(fn (Effect $effect) => !$effect->work);
    }

    public function hasUndoneCall(): bool
    {
        return collect($this->effects)->contains(fn (Effect $effect) => !$effect->work && $effect->isUndone);
    }

    /** @param Closure(): PartState $awaitDecision is called only if there is work */
    public function run(Closure $awaitDecision, ?string $transaction): void
    {
        foreach (array_filter(array_splice($this->effects, 0), fn (Effect $effect) => $effect->work) as $effect) {
            $decision = $awaitDecision();
            if ($decision !== PartState::Committed && $decision !== PartState::Aborted) {
                $text = "The transaction is $decision->value, so the work after its decision does not run.";
                Log::error($text, $transaction);
                return;
            }
            if ($effect->needsCommit === ($decision === PartState::Committed && !$effect->isUndone)) {
                rescue(fn () => Nemcon::outside($effect->work));
            }
        }
    }
}
