<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use WeakMap;

/**
 * Keeps what a run has changed in its models from its rerun, which would otherwise repeat or skip a write. A model is
 * an earlier one if it was made or loaded before the run.
 *
 * @internal
 */
final class EarlierModels
{
    private const SAVES = ['save', 'delete', 'incrementOrDecrement'];
    private const STATE = ['attributes', 'original', 'changes', 'previous', 'exists', 'wasRecentlyCreated'];

    /** @var WeakMap<Model, true> */
    private WeakMap $own;
    /** @var WeakMap<Model, array<string, mixed>> each one's state before its first save */
    private WeakMap $states;
    /** @var WeakMap<Model, array<string, mixed>> each one's relations before its first query */
    private WeakMap $relations;

    /** @param Closure(Model): void $onEarlier gets each earlier model before its first save */
    public function __construct(private Closure $onEarlier)
    {
        [$this->own, $this->states, $this->relations] = [new WeakMap(), new WeakMap(), new WeakMap()];
    }

    public function watch(Closure $work): mixed
    {
        $noteMade = fn (Model $model) => $this->own[$model] = true;
        return ModelWatch::during($work, $noteMade, $this->noteQuery(...));
    }

    /** After an abort, each saved model is new or changed again, and keeps its values, as a form needs them. */
    public function undo(): void
    {
        foreach ($this->states as $model => $state) {
            (function () use ($state) {
                foreach ($state as $name => $value) {
                    $this->$name = $value;
                }
            })->call($model);
        }
        foreach ($this->relations as $model => $relations) {
            isset($this->own[$model]) || $model->setRelations($relations);
        }
    }

    /** Before a rerun it loses them, and what it has loaded, since the application may have kept the model. */
    public function forget(): void
    {
        foreach ($this->states as $model => $_) {
            $model->exists && $model->setRawAttributes($model->getRawOriginal());
        }
        foreach ($this->relations as $model => $relations) {
            $model->setRelations($relations);
        }
    }

    private function noteQuery(array $frames): void
    {
        foreach ($frames as $frame) {
            $object = $frame['object'] ?? null;
            // A model's listener may have begun the transaction, and that model's save is no part of the work.
            if ($object instanceof self && $frame['function'] === 'watch') {
                return;
            } elseif ($object instanceof Model) {
                $this->noteRelations($object);
                in_array($frame['function'], self::SAVES, true) && $this->noteSave($object);
            } elseif ($object instanceof Collection && $frame['function'] === 'load') {
                array_map($this->noteRelations(...), $object->all());
            }
        }
    }

    private function noteRelations(Model $model): void
    {
        // The work may add to a collection that is loaded already.
        $copy = fn ($related) => $related instanceof Collection ? clone $related : $related;
        $this->relations[$model] ??= array_map($copy, $model->getRelations());
    }

    private function noteSave(Model $model): void
    {
        if (isset($this->states[$model])) {
            return;
        }
        $all = (fn () => get_object_vars($this))->call($model);
        $this->states[$model] = array_intersect_key($all, array_flip(self::STATE));
        isset($this->own[$model]) || ($this->onEarlier)($model);
    }
}
