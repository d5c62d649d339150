<?php

namespace Nemcon\Laravel\Internal;

use LogicException;
use ReflectionClass;

/**
 * The file that applications copied before this package existed. With both, each request would join twice.
 *
 * @internal
 */
final class CopiedRecipe
{
    /**
     * A copy that is no provider any more counts too, since the application's calls to it would do nothing.
     *
     * @param list<string> $providers the application's
     */
    public static function refuse(array $providers): void
    {
        foreach ([...$providers, 'App\Providers\Nemcon'] as $class) {
            if (str_ends_with($class, '\Nemcon') && defined("$class::INDEPENDENT_CONNECTIONS")) {
                $file = (new ReflectionClass($class))->getFileName();
                throw new LogicException(
                    "The package nemcon/laravel can't run beside the copied recipe. Delete $file and its entry among "
                        . 'the providers, and import Nemcon\Laravel\Nemcon in its place. If you have changed its '
                        . 'INDEPENDENT_CONNECTIONS, set independent_connections in config/nemcon.php.'
                );
            }
        }
    }
}
