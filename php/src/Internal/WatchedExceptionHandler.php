<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Http\Exceptions\HttpResponseException;
use Symfony\Component\HttpFoundation\Response;
use Throwable;

/**
 * Stands in for the exception handler, since a response does not always tell that an exception has caused it.
 *
 * @internal
 */
final class WatchedExceptionHandler implements ExceptionHandler
{
    private function __construct(private Part $part, private ExceptionHandler $handler)
    {
    }

    public static function watch(Part $part, Closure $work): Response
    {
        $handler = app(ExceptionHandler::class);
        app()->instance(ExceptionHandler::class, new self($part, $handler));
        try {
            return $work();
        } finally {
            app()->instance(ExceptionHandler::class, $handler);
        }
    }

    public function render($request, Throwable $e)
    {
        // Laravel treats this exception as a way to return a response, and not as a failure.
        if (!$e instanceof HttpResponseException) {
            $this->part->noteException();
        }
        return $this->handler->render($request, $e);
    }

    public function report(Throwable $e)
    {
        return $this->handler->report($e);
    }

    public function shouldReport(Throwable $e)
    {
        return $this->handler->shouldReport($e);
    }

    public function renderForConsole($output, Throwable $e)
    {
        return $this->handler->renderForConsole($output, $e);
    }

    public function __call(string $method, array $arguments): mixed
    {
        return Forward::to($this->handler, $method, $arguments);
    }
}
