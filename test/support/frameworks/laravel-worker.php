<?php

// Serves laravel.php as Octane does: one booted application, and for each request a clone that is then flushed.

use Illuminate\Container\Container;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Http\Request;
use Illuminate\Support\Facades\Facade;

array_map(touch(...), ['other.db', 'cache.db']);
$kernel = tap($app->make(Kernel::class))->bootstrap();
$server = stream_socket_server('tcp://127.0.0.1:0');
// Like Swoole and RoadRunner, this sends nothing by PHP's own output.
fwrite(STDOUT, explode(':', stream_socket_get_name($server, false))[1] . "\n");
while ($socket = stream_socket_accept($server, -1)) {
    $head = stream_get_line($socket, 65_536, "\r\n\r\n");
    if (!$head) {
        continue;
    }
    [$method, $path] = explode(' ', $head);
    preg_match_all('/^([\w-]+): (.*?)\r?$/m', $head, $found);
    $headers = array_change_key_case(array_combine($found[1], $found[2]));
    $request = Request::create($path, $method, content: stream_get_contents($socket, $headers['content-length'] ?? 0));
    $request->headers->add($headers);

    Container::setInstance($sandbox = clone $app);
    array_map(fn ($name) => $sandbox->instance($name, $sandbox), ['app', Container::class]);
    Facade::clearResolvedInstances();
    Facade::setFacadeApplication($sandbox);
    array_map(fn ($each) => $each->setApplication($sandbox), [$kernel, $sandbox['db'], $sandbox['queue']]);
    $sandbox['router']->setContainer($sandbox);

    $response = $kernel->handle($request);
    $response->headers->set('Connection', 'close');
    fwrite($socket, (string) $response);
    fclose($socket);
    $kernel->terminate($request, $response);
    $sandbox->flush();
}
