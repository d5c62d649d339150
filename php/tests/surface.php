<?php

// Prints each name that the package offers: the public members of the classes without @internal, and the settings.

require __DIR__ . '/autoload.php';

$source = dirname(__DIR__) . '/src/';
foreach (new RecursiveIteratorIterator(new RecursiveDirectoryIterator($source, FilesystemIterator::SKIP_DOTS)) as $it) {
    $class = new ReflectionClass('Nemcon\\Laravel\\' . strtr(substr($it, strlen($source), -4), '/', '\\'));
    if (str_contains($class->getDocComment(), '@internal')) {
        continue;
    }
    $own = fn (array $members) => array_filter($members, fn ($it) => $it->isPublic() && $it->class === $class->name);
    echo "$class->name\n";
    foreach ($own($class->getReflectionConstants()) as $constant) {
        echo "$class->name::$constant->name\n";
    }
    foreach ($own($class->getProperties()) as $property) {
        echo "$class->name::\$$property->name: {$property->getType()}\n";
    }
    foreach ($own($class->getMethods()) as $method) {
        $parameters = implode(', ', array_map(fn ($it) => "{$it->getType()} \$$it->name", $method->getParameters()));
        $mark = $method->isStatic() ? '::' : '->';
        echo "$class->name$mark$method->name($parameters): {$method->getReturnType()}\n";
    }
}
foreach (require dirname(__DIR__) . '/config/nemcon.php' as $name => $default) {
    echo "config nemcon.$name = ", json_encode($default), "\n";
}
