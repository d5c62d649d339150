<?php

use Illuminate\{Contracts, Foundation};

require 'Illuminate/autoload.php';
require 'GuzzleHttp/autoload.php';
require __DIR__ . '/../vendor/autoload.php';

$app = new Foundation\Application(dirname(__DIR__));
$app->singleton(Contracts\Http\Kernel::class, Foundation\Http\Kernel::class);
$app->singleton(Contracts\Console\Kernel::class, Foundation\Console\Kernel::class);
$app->singleton(Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
$app->booted(fn () => $app['router']->middlewareGroup('web', [Foundation\Http\Middleware\VerifyCsrfToken::class])
    ->middleware('web')
    ->group($app->basePath('routes/web.php')));
return $app;
