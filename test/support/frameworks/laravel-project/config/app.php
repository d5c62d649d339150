<?php

$names = ['Bus', 'Cache', 'Database', 'Filesystem', 'Queue', 'View'];

return [
    'env' => 'local',
    'providers' => [
        Illuminate\Foundation\Providers\ConsoleSupportServiceProvider::class,
        ...array_map(fn ($name) => "Illuminate\\$name\\{$name}ServiceProvider", $names),
    ],
];
