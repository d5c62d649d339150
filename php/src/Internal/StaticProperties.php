<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use ReflectionClass;
use ReflectionProperty;

/**
 * The static properties of the application's own classes, in which it may keep its tenant. Work after the decision
 * gets the earlier value of each one that the request has changed since. Arrays are left alone, as they are caches.
 *
 * @internal
 */
final class StaticProperties
{
    /** @var array<string, true> */
    private static array $seenClasses = [];
    /** @var list<ReflectionProperty> */
    private static array $properties = [];

    /** The values before any work, since a change by one piece of work lasts for the next. */
    private ?array $ofRequest = null;

    public function keptFor(Closure $work): Closure
    {
        $kept = self::read();
        return function () use ($kept, $work) {
            $usual = self::read();
            $this->ofRequest ??= $usual;
            $hasChanged = fn ($value, $at) => $value !== ($this->ofRequest[$at] ?? null);
            $changed = array_filter(array_intersect_key($kept, $usual), $hasChanged, ARRAY_FILTER_USE_BOTH);
            try {
                self::write($changed);
                return $work();
            } finally {
                self::write(array_intersect_key($usual, $changed));
            }
        };
    }

    private static function read(): array
    {
        $root = (string) realpath(base_path());
        foreach (array_diff_key(array_flip(get_declared_classes()), self::$seenClasses) as $name => $_) {
            self::$seenClasses[$name] = true;
            $class = new ReflectionClass($name);
            if (self::isOfApplication($class, $root)) {
                $statics = $class->getProperties(ReflectionProperty::IS_STATIC);
                array_push(self::$properties, ...array_filter($statics, fn ($each) => $each->class === $class->name));
            }
        }
        $values = array_map(fn ($each) => $each->isInitialized() ? $each->getValue() : [], self::$properties);
        return array_filter($values, fn ($value) => !is_array($value));
    }

    private static function write(array $values): void
    {
        foreach ($values as $at => $value) {
            self::$properties[$at]->setValue(null, $value);
        }
    }

    private static function isOfApplication(ReflectionClass $class, string $root): bool
    {
        $file = (string) $class->getFileName();
        return str_starts_with($file, "$root/")
            && !str_starts_with($file, "$root/vendor/")
            && !str_starts_with($class->name, 'Nemcon\\');
    }
}
