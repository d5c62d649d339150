<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Log\Context\Repository as Context;
use ReflectionProperty;
use Stancl\Tenancy\Tenancy;

/**
 * Work after the decision runs with the tenant and the state that the request had when it added that work.
 *
 * @internal
 */
final class Surroundings
{
    /** What blocks such as `withoutEvents` and `withoutTouching` change. */
    private const OF_MODELS = ['dispatcher', 'unguarded', 'ignoreOnTouch', 'ignoreTimestampsOn'];

    public static function keptFor(Closure $work): Closure
    {
        // The first piece is the outermost, since a change of the tenant changes later ones.
        foreach (array_reverse([...self::tenants(), ...self::framework()]) as [$read, $write]) {
            $kept = $read();
            $work = function () use ($read, $write, $kept, $work) {
                $usual = $read();
                if ($usual === $kept) {
                    return $work();
                }
                try {
                    $write($kept);
                    return $work();
                } finally {
                    $write($usual);
                }
            };
        }
        return $work;
    }

    /** @return iterable<array{Closure, Closure}> how to read and to write each piece */
    private static function tenants(): iterable
    {
        if (app()->bound(Tenancy::class)) {
            $tenancy = app(Tenancy::class);
            yield [
                fn () => $tenancy->initialized ? $tenancy->tenant : null,
                fn ($tenant) => $tenant ? $tenancy->initialize($tenant) : $tenancy->end(),
            ];
        }
        // This is the package spatie/laravel-multitenancy.
        if ($key = config('multitenancy.current_tenant_container_key')) {
            $current = fn () => app()->bound($key) ? app($key) : null;
            yield [$current, fn ($tenant) => $tenant ? $tenant->makeCurrent() : $current()?->forget()];
        }
        // An application without such a package binds its tenant's model in the container.
        $instances = fn () => (fn () => $this->instances)->call(app());
        $models = fn () => array_filter($instances(), fn ($each) => $each instanceof Model);
        yield [$models, function (array $kept) use ($models) {
            array_map(app()->forgetInstance(...), array_keys(array_diff_key($models(), $kept)));
            array_map(app()->instance(...), array_keys($kept), $kept);
        }];
    }

    /** @return iterable<array{Closure, Closure}> */
    private static function framework(): iterable
    {
        yield [app()->getLocale(...), app()->setLocale(...)];
        yield [config()->all(...), config()->set(...)];
        if (app()->bound(Context::class)) {
            $context = app(Context::class);
            yield [
                fn () => [$context->all(), $context->allHidden()],
                fn ($kept) => $context->flush()->add($kept[0])->addHidden($kept[1]),
            ];
        }
        foreach (array_filter(self::OF_MODELS, fn ($name) => property_exists(Model::class, $name)) as $name) {
            $property = new ReflectionProperty(Model::class, $name);
            yield [fn () => $property->getValue(), fn ($kept) => $property->setValue(null, $kept)];
        }
    }
}
