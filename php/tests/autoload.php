<?php

// Loads the package without Composer, beside Debian's Laravel or the one that LARAVEL_AUTOLOAD names.

error_reporting(E_ALL & ~E_DEPRECATED);
require getenv('LARAVEL_AUTOLOAD') ?: 'Illuminate/autoload.php';

spl_autoload_register(function (string $class) {
    if (str_starts_with($class, $prefix = 'Nemcon\\Laravel\\')) {
        require __DIR__ . '/../src/' . strtr(substr($class, strlen($prefix)), '\\', '/') . '.php';
    }
});
