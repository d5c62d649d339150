<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use ArrayObject;
use Closure;
use Illuminate\Database\ConnectionResolverInterface as Resolver;
use Illuminate\Database\Eloquent\Model;
use ReflectionProperty;

/**
 * Shows what the models of Eloquent do. Their events would not suffice: a constructor and the loading of a relation
 * have none, and `saveQuietly` hides those of a save. But each constructor asks whether its class has booted, and each
 * query of a model asks for its connection.
 *
 * @internal
 */
final class ModelWatch
{
    public const FRAMES = DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS;

    /**
     * @param Closure(Model): void $onMade gets each model that is made, loaded or unserialized
     * @param Closure(list<array>): void $onQuery gets the call stack, before a model builds a query
     */
    public static function during(Closure $work, Closure $onMade, Closure $onQuery): mixed
    {
        $booted = new ReflectionProperty(Model::class, 'booted');
        [$usualClasses, $usualResolver] = [$booted->getValue(), Model::getConnectionResolver()];
        $booted->setValue(null, self::bootedClasses((array) $usualClasses, $onMade));
        Model::setConnectionResolver($resolver = self::resolver($usualResolver, $onQuery));
        try {
            return $work();
        } finally {
            $classes = (array) $booted->getValue();
            // The watch of an enclosing transaction goes on.
            is_array($usualClasses) ? $usualClasses = $classes : $usualClasses->exchangeArray($classes);
            $booted->setValue(null, $usualClasses);
            Model::getConnectionResolver() === $resolver && Model::setConnectionResolver($usualResolver);
        }
    }

    private static function bootedClasses(array $classes, Closure $onMade): ArrayObject
    {
        return new class ($classes, $onMade) extends ArrayObject {
            public function __construct(array $classes, private Closure $onMade)
            {
                parent::__construct($classes);
            }

            public function offsetExists(mixed $key): bool
            {
                $asker = debug_backtrace(ModelWatch::FRAMES, 2)[1];
                $asker['function'] === 'bootIfNotBooted' && ($this->onMade)($asker['object']);
                return parent::offsetExists($key);
            }
        };
    }

    private static function resolver(Resolver $usual, Closure $onQuery): Resolver
    {
        return new class ($usual, $onQuery) implements Resolver {
            public function __construct(private Resolver $usual, private Closure $onQuery)
            {
            }

            public function connection($name = null)
            {
                ($this->onQuery)(debug_backtrace(ModelWatch::FRAMES));
                return $this->usual->connection($name);
            }

            public function getDefaultConnection()
            {
                return $this->usual->getDefaultConnection();
            }

            public function setDefaultConnection($name)
            {
                $this->usual->setDefaultConnection($name);
            }

            public function __call(string $method, array $arguments): mixed
            {
                return Forward::to($this->usual, $method, $arguments);
            }
        };
    }
}
