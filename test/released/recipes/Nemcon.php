<?php

// Lets the requests of a Laravel application on SQLite or PostgreSQL join nemcon's transactions.
// Save this file as app/Providers/Nemcon.php, and add App\Providers\Nemcon::class to the application's providers.

namespace App\Providers;

use Closure;
use Illuminate\Bus\UniqueLock;
use Illuminate\Cache\DatabaseLock;
use Illuminate\Cache\DatabaseStore;
use Illuminate\Cache\RateLimiter;
use Illuminate\Contracts\Cache\Lock;
use Illuminate\Contracts\Cache\Repository;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Http\Kernel;
use Illuminate\Contracts\Queue\ShouldBeUnique;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseTransactionsManager;
use Illuminate\Database\DetectsLostConnections;
use Illuminate\Database\Events\ConnectionEstablished;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Http\Client\Factory;
use Illuminate\Http\Exceptions\HttpResponseException;
use Illuminate\Http\Request;
use Illuminate\Mail\Events\MessageSending;
use Illuminate\Mail\Events\MessageSent;
use Illuminate\Mail\SentMessage;
use Illuminate\Queue\NullQueue;
use Illuminate\Routing\Route;
use Illuminate\Session\CacheBasedSessionHandler;
use Illuminate\Session\DatabaseSessionHandler;
use Illuminate\Session\ExistenceAwareInterface;
use Illuminate\Session\Middleware\StartSession;
use Illuminate\Session\Store;
use Illuminate\Support\ServiceProvider;
use PDO;
use PDOException;
use PDOStatement;
use Psr\Http\Message\RequestInterface;
use Psr\Http\Message\ResponseInterface;
use RuntimeException;
use SessionHandlerInterface;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\HttpFoundation\StreamedResponse;
use Throwable;

/** What an application may call. Without a ticket each function runs at once, except that of `onAbort`. */
final class Nemcon extends ServiceProvider
{
    /** The names of connections in config/database.php whose writes may commit alone. */
    public const INDEPENDENT_CONNECTIONS = ['cache'];

    public static ?NemconPart $part = null;
    /** The value for the header Nemcon-Context, which the facade Http sends by itself. */
    public static string $context = 'none';

    public static function afterCommit(callable $work): void
    {
        self::$part ? self::$part->defer(true, $work) : $work();
    }

    public static function onAbort(callable $work): void
    {
        self::$part?->defer(false, $work);
    }

    /** Aborts the transaction, and keeps the handler's response. Without a ticket it does nothing. */
    public static function setRollbackOnly(): void
    {
        self::$part?->setRollbackOnly();
    }

    /** The function's calls, jobs, mail and writes to other databases take effect whatever the decision is. */
    public static function outside(callable $work): mixed
    {
        [$part, $context] = [self::$part, self::$context];
        [self::$part, self::$context] = [null, 'none'];
        try {
            return $work();
        } finally {
            [self::$part, self::$context] = [$part, $context];
        }
    }

    public function register(): void
    {
        $this->app->singleton('db.transactions', fn () => new class extends DatabaseTransactionsManager {
            public function addCallback($callback)
            {
                return parent::addCallback(fn () => Nemcon::afterCommit($callback));
            }
        });
        $this->app->singleton(Factory::class, fn ($app) => new class ($app['events']) extends Factory {
            protected function newPendingRequest()
            {
                return parent::newPendingRequest()->withMiddleware(Nemcon::watchCalls(...));
            }
        });
        $this->app->extend(RateLimiter::class, NemconRateLimiter::replace(...));
        $this->app->resolving(StartSession::class, NemconSessionHandler::install(...));
    }

    public function boot(): void
    {
        $this->app->make(Kernel::class)->prependMiddleware(NemconMiddleware::class);
        $manager = $this->app['db'];
        array_map($this->watch(...), $manager->getConnections());
        if (class_exists(ConnectionEstablished::class)) {
            $this->app['events']->listen(fn (ConnectionEstablished $event) => $this->watch($event->connection));
        } else {
            foreach (['sqlite', 'pgsql', 'mysql', 'sqlsrv'] as $driver) {
                $manager->extend($driver, fn ($config, $name) => $this->watch(app('db.factory')->make($config, $name)));
            }
        }
        // The application's own listeners come first, since they may change or stop a mail.
        $this->app->booted(fn () => $this->app['events']->listen(MessageSending::class, NemconMail::hold(...)));
    }

    /** A middleware for Guzzle. A call that has failed for nemcon fails the request, whatever the handler does. */
    public static function watchCalls(callable $send): Closure
    {
        return function (RequestInterface $call, array $options) use ($send) {
            $part = self::$part;
            return $send(self::addContext($call), $options)->then(function (ResponseInterface $response) use ($part) {
                if ($response->hasHeader('Nemcon-Failure')) {
                    $part?->noteFailedCall($response->getHeaderLine('Nemcon-Failure'));
                }
                return $response;
            });
        };
    }

    public static function addContext(RequestInterface $call): RequestInterface
    {
        // The sidecar takes calls to other services on loopback.
        $isToService = in_array($call->getUri()->getHost(), ['127.0.0.1', 'localhost', '[::1]']);
        $joins = !in_array(self::$context, ['none', 'unproxied']);
        if ($isToService && $joins && !in_array($call->getMethod(), ['GET', 'HEAD'])) {
            self::$part?->noteCall();
        }
        return $call->withHeader('Nemcon-Context', self::$context);
    }

    private function watch(Connection $db): Connection
    {
        $db->setTransactionManager($this->app['db.transactions']);
        return $db->beforeExecuting(fn ($sql) => self::$part?->checkConnection($db, $sql));
    }
}

/** Runs a request that has a ticket as a part. */
final class NemconMiddleware
{
    private const BYPASSED_PROXY = 'INVALID_REQUEST This call is made within a transaction, and has no ticket, so it '
        . "would commit alone. Send it to a --call port of the caller's sidecar, or give it the context none.";

    public function handle(Request $request, Closure $next): Response
    {
        Nemcon::$part = null;
        Nemcon::$context = $request->header('Nemcon-Context') ?: 'none';
        $ticket = $request->header('Nemcon-Ticket');
        if ($ticket === null) {
            return $this->hasBypassedProxy($request) ? $this->failed(500, self::BYPASSED_PROXY) : $next($request);
        }
        if (!preg_match('/^[\w.-]+~[\w-]{22}$/D', $ticket)) {
            return $this->failed(400, 'TICKET_REFUSED This is no ticket.');
        }
        // The request has not passed its proxy. With the context `none`, its calls would commit alone.
        if (Nemcon::$context === 'none') {
            Nemcon::$context = 'unproxied';
        }
        $part = Nemcon::$part = new NemconPart(app('db')->connection(), $ticket, Nemcon::$context);
        NemconQueue::install();
        try {
            $response = $part->run(fn () => NemconExceptions::watch($part, fn () => $next($request)));
        } catch (NemconFailure $failure) {
            $response = $this->failed(500, $failure->getMessage());
        } finally {
            $this->arrangeTermination($request);
        }
        // The application's own listeners come first, since they may change the body.
        app('events')->listen(RequestHandled::class, $this->setLength(...));
        $response->headers->set('Connection', 'close');
        return $response;
    }

    public function terminate(): void
    {
        Nemcon::$part?->runAnswerListeners();
        Nemcon::$part?->runDeferred();
    }

    /** A call with the context of a transaction gets its ticket from the caller's proxy. */
    private function hasBypassedProxy(Request $request): bool
    {
        $isSafe = in_array($request->getRealMethod(), ['GET', 'HEAD', 'OPTIONS', 'TRACE'], true);
        return !$isSafe && preg_match('/^([0-9a-f]{32}|unproxied)$/D', Nemcon::$context);
    }

    private function arrangeTermination(Request $request): void
    {
        // Any terminable middleware or callback may have work, so a stop of the sidecar waits for every request.
        $pending = NemconPendingWork::open();
        NemconAnswered::prependTo($request->route());
        // Earlier callbacks of this kind may add jobs and mail.
        app()->terminating(function () use ($pending) {
            $this->terminate();
            [Nemcon::$part, Nemcon::$context] = [null, 'none'];
            $pending?->close();
        });
    }

    /** The decision waits for the response, so the response must be complete while this process waits for that. */
    private function setLength(RequestHandled $event): void
    {
        [$request, $response] = [$event->request, $event->response];
        if (is_string($response->getContent()) && !$response->isEmpty() && !$request->isMethod('HEAD')) {
            $response->headers->set('Content-Length', (string) strlen($response->getContent()));
        }
    }

    private function failed(int $status, string $why): Response
    {
        logger()->error("nemcon: A request with a ticket is rolled back: $why");
        return new Response('', $status, ['Nemcon-Failure' => substr(preg_replace('/[^ -~]/', '?', $why), 0, 300)]);
    }
}

/** Saves the session before a route's terminable middleware runs, since the client's answer waits for the session. */
final class NemconAnswered
{
    public static function prependTo(mixed $route): void
    {
        if ($route instanceof Route && !in_array(self::class, $route->computedMiddleware ?? [self::class], true)) {
            array_unshift($route->computedMiddleware, self::class);
        }
    }

    public function handle(Request $request, Closure $next): mixed
    {
        return $next($request);
    }

    public function terminate(): void
    {
        Nemcon::$part?->runAnswerListeners();
    }
}

/** Stands in for the exception handler, since a response does not always tell that an exception has caused it. */
final class NemconExceptions implements ExceptionHandler
{
    private function __construct(private NemconPart $part, private ExceptionHandler $handler)
    {
    }

    public static function watch(NemconPart $part, Closure $work): Response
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
        return $this->handler->$method(...$arguments);
    }
}

/** The message is a value for the header Nemcon-Failure: a reason, and a detail without row data. */
final class NemconFailure extends RuntimeException
{
    use DetectsLostConnections;

    /** Its reason tells the caller that a retry may succeed. */
    public static function ofOutage(): self
    {
        return new self('RESOURCE_FAILED The request has no connection to its database.');
    }

    public static function isOutage(Throwable $error): bool
    {
        return preg_match('/^(08|57P0)/', $error->errorInfo[0] ?? '') || (new self())->causedByLostConnection($error);
    }

    public static function of(Throwable $error): self
    {
        if ($error instanceof self) {
            return $error;
        }
        logger()->error('nemcon: ' . $error->getMessage());
        if (self::isOutage($error)) {
            return self::ofOutage();
        }
        $state = $error instanceof PDOException ? (string) $error->getCode() : $error::class;
        $raised = preg_match('/nemcon: (.*)/', $error->getMessage(), $found) ? $found[1] : '';
        $isLocked = ($error->errorInfo[2] ?? '') === 'database is locked';
        return new self(match (true) {
            $isLocked, $state === '40001', $state === '40P01' => 'CONFLICT The request has lost a conflict.',
            $state === 'NC004' => "INVALID_REQUEST $raised",
            str_starts_with($state, 'NC0') => "TICKET_REFUSED $raised",
            default => "OPERATION_FAILED The request failed with $state.",
        });
    }
}

/** The HTTP API at $NEMCON_URL. */
final class NemconSidecar
{
    public static function url(): string
    {
        return env('NEMCON_URL') ?: throw new NemconFailure('INVALID_REQUEST The service needs NEMCON_URL.');
    }

    public static function ask(string $path, string $ticket = '', ?string $body = null): array
    {
        $http = ['ignore_errors' => true, 'timeout' => 300];
        if ($body !== null) {
            $header = ['Content-Type: application/json', "Nemcon-Ticket: $ticket"];
            $http += ['method' => 'POST', 'header' => $header, 'content' => $body];
        }
        $stream = @fopen(self::url() . $path, 'r', false, stream_context_create(['http' => $http]))
            ?: throw new NemconFailure('PARTICIPANT_UNREACHABLE The sidecar does not answer.');
        $head = implode("\n", stream_get_meta_data($stream)['wrapper_data']);
        $answer = json_decode(stream_get_contents($stream), true, flags: JSON_THROW_ON_ERROR);
        if (preg_match('/^\S+ 2/', $head)) {
            return $answer;
        }
        logger()->error("nemcon: $path: {$answer['detail']}");
        throw new NemconFailure(preg_match('/^Nemcon-Failure: (.*)/mi', $head, $found) ? $found[1] : $answer['reason']);
    }

    /** Outlasts any outage, as the transaction does. */
    public static function awaitDecision(string $transaction): string
    {
        self::url(); // A missing address is no outage.
        for ($attempt = 1;; $attempt++) {
            try {
                $state = self::ask("/v1/transactions/$transaction")['state'];
                if (in_array($state, ['committed', 'aborting', 'aborted', 'heuristic', 'forgotten'])) {
                    return $state === 'aborting' ? 'aborted' : $state;
                }
                usleep(min(5_000 * $attempt, 250_000));
            } catch (Throwable $error) {
                logger()->error("nemcon: The decision of $transaction can't be learned yet: {$error->getMessage()}");
                sleep(1);
            }
        }
    }
}

/** An open connection that tells the sidecar of work that follows the response. */
final class NemconPendingWork
{
    private const OPEN_TIMEOUT_S = 5;
    /** The sidecar holds its answer back while a signal waits, for as long as its times.stopMs. */
    private const ANSWER_TIMEOUT_S = 300;

    /** @param resource $socket */
    private function __construct(private $socket)
    {
    }

    /**
     * @param ?string $context makes the proxy hold the client's answer and any rerun until the connection is closed
     * @return ?self null if the sidecar does not offer this
     */
    public static function open(?string $context = null): ?self
    {
        $url = parse_url(env('NEMCON_URL') ?: '');
        if (!isset($url['host'])) {
            return null;
        }
        $address = $url['host'] . ':' . ($url['port'] ?? 80);
        $socket = @stream_socket_client("tcp://$address", timeout: self::OPEN_TIMEOUT_S);
        if (!$socket) {
            return null;
        }
        $body = $context === null ? '{}' : json_encode(['context' => $context], JSON_INVALID_UTF8_SUBSTITUTE);
        $headers = "Host: $address\r\nContent-Type: application/json\r\nContent-Length: " . strlen($body);
        stream_set_timeout($socket, self::ANSWER_TIMEOUT_S);
        @fwrite($socket, "POST /v1/pending-work HTTP/1.1\r\n$headers\r\n\r\n$body");
        $head = @stream_get_line($socket, 65_536, "\r\n\r\n");
        return preg_match('/^\S+ 200\b/', (string) $head) ? new self($socket) : null;
    }

    /** @return string `committed` or `aborted` if the client gets this response, and otherwise `discarded` */
    public function awaitAnswer(): string
    {
        do {
            $line = @fgets($this->socket);
        } while ($line === false && !feof($this->socket));
        return trim($line ?: 'discarded');
    }

    public function close(): void
    {
        if (is_resource($this->socket)) {
            fclose($this->socket);
        }
    }
}

/** A statement in lower case, without its comments, the content of its strings, and the quotes of its names. */
final class NemconSql
{
    private const DATA = <<<'REGEX'
        ~(--[^\n]*|/\*.*?\*/)|"([^"]*)"|\be'(?:[^'\\]++|\\.|'')*+'|'[^']*+'|(\$\w*\$).*?\3~si
        REGEX;
    private const UNSUPPORTED = '/(?|(?:^|;) ?(begin|commit|end|abort|rollback(?! to )|set local|notify|vacuum)\b'
        . '|\b(set_config|pg_notify|pg_(?:try_)?advisory_lock\w*) ?\()/';
    private const UPDATE = '/\b(?:update|into) .*? set (.*?)'
        . '(?: from | where | returning | when (?:not )?matched |;|$)/';
    /** A relative assignment is not to a version column, has an operator or a function, and names its own column. */
    private const RELATIVE = '~\b(?!(?:\w*version|\w*revision)\b)(\w+) ?='
        . '(?=[^=]*(?:[-+*/%|&^]|\b(?!(?:coalesce|nullif|cast|when|then|else|in|and|or)\b)\w+ ?\())'
        . '[^=]*(?<!excluded\.|else |as |::)\b\1\b~';

    private string $code;

    public function __construct(string $text)
    {
        $code = preg_replace_callback(self::DATA, fn ($data) => ($data[1] ?? '') ? ' ' : ($data[2] ?? "''"), $text);
        $this->code = trim(preg_replace('/\s+/', ' ', strtolower($code ?? $text)));
    }

    public function unsupported(): ?string
    {
        return preg_match(self::UNSUPPORTED, $this->code, $found) ? strtoupper($found[1]) : null;
    }

    /** @return array{string, string}|null the verb and the name */
    public function savepoint(): ?array
    {
        $pattern = '/^(savepoint|release|rollback to)(?: savepoint)? (\w+);?$/';
        return preg_match($pattern, $this->code, $found) ? [$found[1], $found[2]] : null;
    }

    public function begins(): bool
    {
        return preg_match('/^begin( deferred| immediate| exclusive)?( transaction)?$/', $this->code);
    }

    public function setsIsolation(): bool
    {
        return str_starts_with($this->code, 'set transaction isolation ');
    }

    /** Whether the statement may give SQLite's PRAGMA foreign_keys another value than this one. */
    public function changesForeignKeys(Closure $areOn): bool
    {
        preg_match_all('/\bpragma (?:\w+\.)?foreign_keys ?[=(] ?(\w*)/', $this->code, $found);
        return $found[1] && array_diff($found[1], $areOn() ? ['on', 'true', 'yes', '1'] : ['off', 'false', 'no', '0']);
    }

    public function reads(): bool
    {
        return preg_match('/\b(select\b.*\bfrom|table)\b(?! ?pg_)/', $this->code);
    }

    public function writes(): bool
    {
        return !preg_match('/^[( ]*(select|with|show|set|pragma)\b(?!.*\b(into|update|delete)\b)/', $this->code);
    }

    public function overwrites(): bool
    {
        preg_match_all(self::UPDATE, $this->code, $found);
        return preg_grep(self::RELATIVE, $found[1], PREG_GREP_INVERT) !== [];
    }
}

/** A request's work in the transaction, on the default connection. The first failure ends all of it. */
final class NemconPart
{
    private const WRITE_TURN_TIMEOUT_S = 5;

    private ?NemconSession $session = null;
    private ?NemconFailure $failure = null;
    /** `open`, then `prepared` or `aborted`, and at last what the sidecar has said. */
    private string $state = 'open';
    /** The request's calls and its work for after the decision, in their order. */
    private array $effects = [];
    /** For each savepoint, how many effects came before it. */
    private array $marks = [];
    private bool $isRollbackOnly = false;
    private bool $hasRenderedException = false;
    /** Whether the response is a 5xx, which includes the recipe's own. */
    private bool $hasFailed = true;
    /** The connection on which the proxy says what the client gets. It is false if the proxy does not say that. */
    private NemconPendingWork|false|null $answer = null;
    private array $answerListeners = [];

    public function __construct(private Connection $db, private string $ticket, private string $context)
    {
    }

    /** @throws NemconFailure if the transaction has to abort for a cause that the handler may not know */
    public function run(Closure $handler): Response
    {
        try {
            $this->ownStep(function () {
                $this->session = match ($this->db->getDriverName()) {
                    'sqlite' => new NemconSqliteSession($this, $this->db->getPdo(), $this->ticket),
                    'pgsql' => new NemconPostgresSession($this, $this->db->getPdo(), $this->ticket),
                    default => $this->refuse("The recipe can't join on {$this->db->getDriverName()}."),
                };
                if ($this->db->transactionLevel() > 0) {
                    $this->refuse('A transaction is open before the request joins.');
                }
                $this->session->join();
            });
            $response = $this->withLentPdo($handler);
            if ($response->isServerError()) {
                return $response;
            }
            if ($this->isRollbackOnly || !$this->prepare($response)) {
                $response->headers->set('Nemcon-Rollback', 'always');
            } else {
                $this->state = 'prepared';
                if ($this->hasRenderedException && $response->getStatusCode() < 400) {
                    $response->headers->set('Nemcon-Rollback', 'after-call');
                }
            }
            $this->hasFailed = false;
            return $response;
        } finally {
            if ($this->state === 'open') {
                $this->state = 'aborted';
                $this->session?->abandon($this->failure?->getMessage() ?? 'OPERATION_FAILED The request has failed.');
            }
        }
    }

    public function defer(bool $afterCommit, callable $work): void
    {
        $this->ownStep(NemconSidecar::url(...));
        $this->effects[] = (object) ['work' => $work, 'afterCommit' => $afterCommit, 'isUndone' => false];
    }

    /**
     * Calls the listener after the decision, and before the proxy answers the client or runs the request again.
     *
     * @param Closure $listener gets `committed`, `aborted` or `discarded`, and whether the response is a 5xx
     * @param bool $isFirst for a listener that releases a lock, since the others may wait for that lock's next taker
     * @return bool false if it will not be called, as for a request that is not the first of its chain
     */
    public function onAnswer(Closure $listener, bool $isFirst = false): bool
    {
        if ($this->state !== 'open' || $this->context === 'unproxied') {
            return false;
        }
        $this->answer ??= NemconPendingWork::open($this->context) ?? false;
        if ($this->answer) {
            $isFirst ? array_unshift($this->answerListeners, $listener) : $this->answerListeners[] = $listener;
        }
        return (bool) $this->answer;
    }

    public function runAnswerListeners(): void
    {
        if ($this->answerListeners === []) {
            return;
        }
        $answer = $this->answer->awaitAnswer();
        foreach (array_splice($this->answerListeners, 0) as $listener) {
            rescue(fn () => Nemcon::outside(fn () => $listener($answer, $this->hasFailed)));
        }
        $this->answer->close();
    }

    public function isOnSqlite(): bool
    {
        return $this->db->getDriverName() === 'sqlite';
    }

    /** Repeats writes that the abort has undone. Laravel's stores would swallow the refusal of SQLite's guards. */
    public function writeAgain(Closure $writes): void
    {
        if (!$this->isOnSqlite()) {
            $writes();
            return;
        }
        $deadline = microtime(true) + self::WRITE_TURN_TIMEOUT_S;
        while (!$this->db->transaction(fn () => $this->writeUnlessHeld($writes))) {
            if (microtime(true) > $deadline) {
                throw new RuntimeException('nemcon: A transaction in doubt has kept out a session or a rate limit.');
            }
            usleep(5_000);
        }
    }

    /** Whether the writes of a connection, or of a cache, are in the request's transaction. */
    public function includes(object $store): bool
    {
        if ($store instanceof Repository && $store->getStore() instanceof DatabaseStore) {
            $store = $store->getStore()->getConnection();
        }
        return $this->state === 'open' && $store === $this->db;
    }

    public function setRollbackOnly(): void
    {
        if ($this->state !== 'open' && $this->state !== 'aborted') {
            throw new NemconFailure('INVALID_REQUEST Nemcon::setRollbackOnly() was called after the response.');
        }
        $this->isRollbackOnly = true;
    }

    public function noteException(): void
    {
        $this->hasRenderedException = true;
    }

    public function noteCall(): void
    {
        $this->effects[] = (object) ['work' => null, 'isUndone' => false];
    }

    public function noteFailedCall(string $failure): void
    {
        if ($this->state === 'open') {
            $this->failure ??= new NemconFailure($failure);
        }
    }

    public function noteSavepoint(string $verb, string $name): void
    {
        if ($verb === 'savepoint') {
            $this->marks[$name] = count($this->effects);
        } elseif ($verb === 'rollback to') {
            foreach (array_slice($this->effects, $this->marks[$name] ?? 0) as $effect) {
                $effect->isUndone = true;
            }
        }
    }

    public function runDeferred(): void
    {
        foreach (array_filter(array_splice($this->effects, 0), fn ($effect) => $effect->work) as $effect) {
            $decision = $this->decision();
            if (!in_array($decision, ['committed', 'aborted'])) {
                logger()->error("nemcon: The transaction is $decision, so the work after its decision does not run.");
                return;
            }
            if ($effect->afterCommit === ($decision === 'committed' && !$effect->isUndone)) {
                rescue(fn () => Nemcon::outside($effect->work));
            }
        }
    }

    public function checkConnection(Connection $db, string $sql): void
    {
        if ($this->state === 'prepared' && !headers_sent()) {
            throw new NemconFailure("SQL between nemcon's middleware and the response can't join the transaction.");
        } elseif ($this->state !== 'open') {
            // Terminable middleware, `defer` and `dispatchAfterResponse` write only after a commit.
            if ((new NemconSql($sql))->writes() || $this->state === 'prepared') {
                $this->decision() === 'committed' || throw new NemconFailure("The request's transaction has aborted.");
            }
        } elseif ($db->getRawPdo() instanceof NemconPdo || $this->isIndependent($db)) {
            return;
        } elseif ($db->getDatabaseName() === $this->db->getDatabaseName()) {
            $this->refuse("A second connection, as after DB::reconnect, is not in the request's transaction.");
        } elseif ((new NemconSql($sql))->writes()) {
            $this->refuse("A write to the database {$db->getName()} would commit alone. Put it into DB::afterCommit.");
        }
    }

    public function checkOpen(): void
    {
        if ($this->failure || $this->state !== 'open') {
            throw $this->failure ?? new NemconFailure("INVALID_REQUEST The request's PDO was used after its response.");
        }
    }

    public function refuse(string $why): never
    {
        $this->fail(new NemconFailure("INVALID_REQUEST $why"));
    }

    public function fail(Throwable $error): never
    {
        throw $this->failure ??= NemconFailure::of($error);
    }

    public function ownStep(Closure $step): mixed
    {
        try {
            return $step();
        } catch (Throwable $error) {
            $this->fail($error);
        }
    }

    /**
     * A call may have aborted the transaction already, and the sidecar then refuses the rows of SQLite.
     *
     * @return bool false in that case, if the response refuses the request, and so is still true
     */
    private function prepare(Response $response): bool
    {
        try {
            $this->ownStep($this->session->prepare(...));
            return true;
        } catch (NemconFailure $failure) {
            $isRefusal = $response->getStatusCode() >= 400 || $this->hasRenderedException;
            $hasCalled = array_filter($this->effects, fn ($effect) => !$effect->work) !== [];
            return $isRefusal && $hasCalled && $this->session instanceof NemconSqliteSession ? false : throw $failure;
        }
    }

    private function writeUnlessHeld(Closure $writes): bool
    {
        // This write changes nothing, and takes the file's lock.
        $this->db->statement('DELETE FROM nemcon_meta WHERE 0');
        if ($this->db->select('SELECT 1 FROM nemcon_held LIMIT 1')) {
            return false;
        }
        $writes();
        return true;
    }

    private function isIndependent(Connection $db): bool
    {
        // A second connection to the request's SQLite file would wait for the request's own lock.
        $isSameFile = $db->getDriverName() === 'sqlite' && $db->getDatabaseName() === $this->db->getDatabaseName();
        $isNamed = in_array($db->getName(), Nemcon::INDEPENDENT_CONNECTIONS);
        return $isNamed && !$isSameFile && $db->getName() !== $this->db->getName();
    }

    /** Laravel sees no transaction, so that its own ones, its retries and one rollBack too many keep their meaning. */
    private function withLentPdo(Closure $handler): Response
    {
        $db = $this->db;
        [$pdo, $readPdo] = [$db->getPdo(), $db->getRawReadPdo()];
        $reconnector = (fn () => $this->reconnector)->call($db);
        $lent = new NemconPdo($this->session, $pdo);
        $db->setPdo($lent)->setReadPdo(null)->setReconnector(fn () => $this->fail(NemconFailure::ofOutage()));
        try {
            $response = $handler();
            $this->checkOpen();
            if (!$response->isServerError()) {
                $this->checkEnding($response, $lent);
            }
            return $response;
        } finally {
            $db->setPdo($pdo)->setReadPdo($readPdo)->setReconnector($reconnector);
        }
    }

    private function checkEnding(Response $response, NemconPdo $lent): void
    {
        if ($this->db->getRawPdo() !== $lent) {
            $this->refuse('The request has closed or replaced its connection.');
        }
        if ($lent->inTransaction()) {
            $this->refuse('A local transaction was left open.');
        }
        if ($response instanceof StreamedResponse) {
            $this->refuse('A streamed response would run after the transaction.');
        }
        $reportsFailure = $response->getStatusCode() >= 400 || $this->isRollbackOnly || $this->hasRenderedException;
        if (!$reportsFailure && array_filter($this->effects, fn ($it) => !$it->work && $it->isUndone)) {
            $remedy = 'Call Nemcon::setRollbackOnly(), or answer with a status of 400 or more.';
            $this->refuse("A local rollback can't undo a call to a service. $remedy");
        }
    }

    private function decision(): string
    {
        if ($this->state === 'prepared') {
            $this->state = Nemcon::outside(fn () => NemconSidecar::awaitDecision(strstr($this->ticket, '~', true)));
        }
        return $this->state;
    }
}

/** The database's side of a part. */
abstract class NemconSession
{
    public bool $isInLocalTransaction = false;
    private bool $hasBegun = false;

    public function __construct(protected NemconPart $part, protected PDO $pdo, protected string $ticket)
    {
    }

    abstract public function join(): void;

    abstract public function prepare(): void;

    abstract protected function execute(NemconSql $sql, Closure $send, ?PDOStatement $statement): mixed;

    public function abandon(string $why): void
    {
        rescue($this->rollBack(...), report: false);
    }

    public function statement(string $text, Closure $send, ?PDOStatement $statement = null): mixed
    {
        $this->part->checkOpen();
        $sql = new NemconSql($text);
        if ($sql->unsupported()) {
            $this->part->refuse("{$sql->unsupported()} can't be sent under a ticket.");
        }
        if ($sql->savepoint()) {
            return tap($send(), fn () => $this->part->noteSavepoint(...$sql->savepoint()));
        }
        return $this->execute($sql, $send, $statement);
    }

    public function beginLocal(): void
    {
        $this->part->checkOpen();
        $this->isInLocalTransaction && throw new PDOException('There is already an active transaction');
        $this->query('SAVEPOINT nemcon_local');
        $this->part->noteSavepoint('savepoint', 'nemcon_local');
        $this->isInLocalTransaction = true;
    }

    public function endLocal(bool $commits): void
    {
        $this->isInLocalTransaction || throw new PDOException('There is no active transaction');
        $this->isInLocalTransaction = false;
        if ($commits) {
            $this->part->checkOpen();
            try {
                $this->pdo->exec('RELEASE nemcon_local');
                return;
            } catch (PDOException $error) {
                // After a caught error, PostgreSQL's COMMIT rolls back too.
                $error->getCode() === '25P02' || $this->part->fail($error);
            }
        }
        $this->query('ROLLBACK TO nemcon_local', 'RELEASE nemcon_local');
        $this->part->noteSavepoint('rollback to', 'nemcon_local');
    }

    protected function begin(): void
    {
        $this->query('BEGIN');
        $this->hasBegun = true;
        // A persistent connection would keep the transaction after `exit` or a fatal error.
        if ($this->pdo->getAttribute(PDO::ATTR_PERSISTENT)) {
            register_shutdown_function(fn () => rescue($this->rollBack(...), report: false));
        }
    }

    protected function rollBack(): void
    {
        if ($this->hasBegun) {
            $this->hasBegun = false;
            $this->pdo->exec('ROLLBACK');
        }
    }

    /** @return mixed the first value that the last statement returns */
    protected function query(string ...$statements): mixed
    {
        $run = fn ($_, $sql) => $this->pdo->query($sql)->fetchColumn();
        return $this->part->ownStep(fn () => array_reduce($statements, $run));
    }
}

/** The request reads its changed rows out and rolls back, and the sidecar commits them with the decision. */
final class NemconSqliteSession extends NemconSession
{
    private ?array $script = null;

    public function join(): void
    {
        $this->script = NemconSidecar::ask('/v1/parts', $this->ticket, '{}');
        $this->begin();
        $this->query(...$this->script['first']);
    }

    public function prepare(): void
    {
        $rows = $this->query($this->query(...$this->script['last']));
        $this->rollBack();
        NemconSidecar::ask($this->script['close'], $this->ticket, $rows);
    }

    /** Frees the file at once. */
    public function abandon(string $why): void
    {
        parent::abandon($why);
        if ($this->script) {
            $body = json_encode(['failed' => $why]);
            rescue(fn () => NemconSidecar::ask('/v1/transactions/leave', $this->ticket, $body));
        }
    }

    protected function execute(NemconSql $sql, Closure $send, ?PDOStatement $statement): mixed
    {
        if ($sql->changesForeignKeys(fn () => $this->query('PRAGMA foreign_keys'))) {
            $this->part->refuse("SQLite ignores PRAGMA foreign_keys within a ticket's transaction.");
        }
        try {
            return $send();
        } catch (PDOException $error) {
            // Some errors roll the whole transaction back, and only then can another one begin.
            if (rescue(fn () => $this->pdo->exec('BEGIN'), false, false) !== false) {
                $this->part->refuse("The request's transaction has ended by a rollback.");
            }
            throw $error;
        }
    }
}

/** The request prepares its own transaction, which the participant ends. */
final class NemconPostgresSession extends NemconSession
{
    private string $last;
    private bool $hasRead = false;

    public function join(): void
    {
        $this->begin();
        $join = $this->pdo->prepare('SELECT nemcon.join_checked(?)');
        $join->execute([$this->ticket]);
        $this->last = $join->fetchColumn();
    }

    public function prepare(): void
    {
        $this->pdo->exec($this->last);
        $this->rollBack();
    }

    protected function execute(NemconSql $sql, Closure $send, ?PDOStatement $statement): mixed
    {
        try {
            $isGuarded = $this->hasRead && $sql->overwrites();
            return $isGuarded ? $this->guarded($send, $statement) : $this->asWithoutTicket($send);
        } catch (PDOException $error) {
            if ($error->getCode() === '25001' && $sql->setsIsolation()) {
                $this->part->refuse("An isolation level has to be the connection's default.");
            }
            $isFatal = preg_match('/^(40...|25001|2D000)$/', $error->getCode()) || NemconFailure::isOutage($error);
            throw $isFatal ? $this->part->fail($error) : $error;
        } finally {
            $this->hasRead = $this->hasRead || $sql->reads();
        }
    }

    /** Outside a local transaction, an error undoes only its statement. */
    private function asWithoutTicket(Closure $send): mixed
    {
        return $this->isInLocalTransaction ? $send() : $this->inSavepoint($send);
    }

    private function inSavepoint(Closure $send): mixed
    {
        $this->pdo->exec('SAVEPOINT nemcon');
        try {
            return tap($send(), fn () => $this->pdo->exec('RELEASE nemcon'));
        } catch (PDOException $error) {
            $this->part->ownStep(fn () => $this->pdo->exec('ROLLBACK TO nemcon; RELEASE nemcon'));
            throw $error;
        }
    }

    /** A value that is written back to a locked row may stem from before the write of the lock's holder. */
    private function guarded(Closure $send, ?PDOStatement $statement): mixed
    {
        try {
            return $this->inSavepoint(function () use ($send) {
                $usual = $this->query("SELECT current_setting('lock_timeout'), set_config('lock_timeout', '1', true)");
                return tap($send(), fn () => $this->pdo->exec("SET LOCAL lock_timeout = {$this->pdo->quote($usual)}"));
            });
        } catch (PDOException $error) {
            // The second run waits for the holder, or repeats the error. If it changes no row, a version has noticed.
            $result = $this->asWithoutTicket($send);
            $count = is_int($result) ? $result : ($statement ?? $result)->rowCount();
            if ($count === 0 || !in_array($error->getCode(), ['55P03', '57014'], true)) {
                return $result;
            }
            $this->part->fail(new NemconFailure('CONFLICT Another transaction was changing this row.'));
        }
    }
}

/** Stands in for the connection's PDO. It shows every statement to the session, and makes transactions savepoints. */
final class NemconPdo extends PDO
{
    public function __construct(private NemconSession $session, private PDO $pdo)
    {
    }

    public function prepare(string $query, array $options = []): PDOStatement|false
    {
        $class = [NemconStatement::class, [$this->session]];
        return $this->pdo->prepare($query, [PDO::ATTR_STATEMENT_CLASS => $class] + $options);
    }

    public function exec(string $statement): int|false
    {
        if ((new NemconSql($statement))->begins()) {
            $this->session->beginLocal();
            return 0;
        }
        return $this->session->statement($statement, fn () => $this->pdo->exec($statement));
    }

    public function query(string $query, ?int $fetchMode = null, mixed ...$fetchModeArgs): PDOStatement|false
    {
        return $this->session->statement($query, fn () => $this->pdo->query($query, $fetchMode, ...$fetchModeArgs));
    }

    public function beginTransaction(): bool
    {
        $this->session->beginLocal();
        return true;
    }

    public function commit(): bool
    {
        $this->session->endLocal(true);
        return true;
    }

    public function rollBack(): bool
    {
        $this->session->endLocal(false);
        return true;
    }

    public function inTransaction(): bool
    {
        return $this->session->isInLocalTransaction;
    }

    public function lastInsertId(?string $name = null): string|false
    {
        return $this->pdo->lastInsertId($name);
    }

    public function quote(string $string, int $type = PDO::PARAM_STR): string|false
    {
        return $this->pdo->quote($string, $type);
    }

    public function getAttribute(int $attribute): mixed
    {
        return $this->pdo->getAttribute($attribute);
    }

    public function setAttribute(int $attribute, mixed $value): bool
    {
        return $this->pdo->setAttribute($attribute, $value);
    }
}

final class NemconStatement extends PDOStatement
{
    private function __construct(private NemconSession $session)
    {
    }

    public function execute(?array $params = null): bool
    {
        return $this->session->statement($this->queryString, fn () => parent::execute($params), $this);
    }
}

/** Stands in for the store of sessions, and saves a request's session once, for the response that the client gets. */
final class NemconSessionHandler implements SessionHandlerInterface, ExistenceAwareInterface
{
    /** Whether the store writes within the request's transaction. */
    private bool $isJoined;
    /** Whether the changes wait for the proxy's answer. It is null before the first change. */
    private ?bool $awaitsAnswer = null;
    /** The data of each changed session by its id, or null for a destroyed one. */
    private array $changes = [];
    /** @var Lock[] */
    private array $locks = [];

    private function __construct(private NemconPart $part, private object $handler)
    {
        $this->isJoined = $part->includes(match (true) {
            $handler instanceof DatabaseSessionHandler => (fn () => $this->connection)->call($handler),
            $handler instanceof CacheBasedSessionHandler => $handler->getCache(),
            default => $handler,
        });
    }

    /** Runs just before Laravel starts the session, since earlier middleware may choose its store. */
    public static function install(StartSession $middleware): void
    {
        $session = Nemcon::$part && config('session.driver') ? app('session')->driver() : null;
        // Only a store in cookies needs the request, and it travels with its response.
        if (!$session instanceof Store || $session->handlerNeedsRequest() || $session->getHandler() instanceof self) {
            return;
        }
        $own = new self(Nemcon::$part, $session->getHandler());
        self::setHandler($session, $own);
        (function () use ($own) {
            $caches = $this->cacheFactoryResolver;
            $this->cacheFactoryResolver = fn () => new NemconSessionLock($own, $caches());
        })->call($middleware);
        app('events')->listen(fn (RequestHandled $event) => $own->keepCookies($event->response, $session->getName()));
        app()->terminating(fn () => self::setHandler($session, $own->handler));
    }

    public function read(string $id): string|false
    {
        return (array_key_exists($id, $this->changes) ? $this->changes[$id] : $this->handler->read($id)) ?? '';
    }

    public function write(string $id, string $data): bool
    {
        return $this->hold($id, $data) || $this->handler->write($id, $data);
    }

    public function destroy(string $id): bool
    {
        return $this->hold($id, null) || $this->handler->destroy($id);
    }

    public function open(string $path, string $name): bool
    {
        return (bool) $this->handler->open($path, $name);
    }

    public function close(): bool
    {
        return (bool) $this->handler->close();
    }

    public function gc(int $lifetime): int|false
    {
        return (int) $this->handler->gc($lifetime);
    }

    public function setExists($value)
    {
        if ($this->handler instanceof ExistenceAwareInterface) {
            $this->handler->setExists($value);
        }
        return $this;
    }

    public function __call(string $method, array $arguments): mixed
    {
        return $this->handler->$method(...$arguments);
    }

    /** The session's next request must not read it before it is saved. */
    public function releaseWhenSaved(Lock $lock): void
    {
        // A lock in the request's transaction lasts until the decision, which is enough for a store in there.
        if ($this->awaitsAnswer && !($this->isJoined && $lock instanceof DatabaseLock)) {
            $this->locks[] = $lock;
        } else {
            $lock->release();
        }
    }

    private static function setHandler(Store $session, object $handler): void
    {
        (fn () => $this->handler = $handler)->call($session);
    }

    /** A 5xx leaves the session as it was, so its cookies must not name a new id or a new CSRF token. */
    private function keepCookies(Response $response, string $name): void
    {
        if (!$this->awaitsAnswer || !$response->isServerError()) {
            return;
        }
        foreach ($response->headers->getCookies() as $cookie) {
            if (in_array($cookie->getName(), [$name, 'XSRF-TOKEN'], true)) {
                $response->headers->removeCookie($cookie->getName(), $cookie->getPath(), $cookie->getDomain());
            }
        }
    }

    /** @return bool whether the store must not get this change yet */
    private function hold(string $id, ?string $data): bool
    {
        $this->awaitsAnswer ??= $this->part->onAnswer($this->save(...), isFirst: true);
        if ($this->awaitsAnswer) {
            $this->changes[$id] = $data;
        }
        return $this->awaitsAnswer && !$this->isJoined;
    }

    private function save(string $answer, bool $hasFailed): void
    {
        [$changes, $this->changes, $this->awaitsAnswer] = [$this->changes, [], false];
        try {
            if ($hasFailed || $answer === 'discarded') {
                return;
            }
            if (!$this->isJoined) {
                $this->apply($changes);
            } elseif ($answer === 'aborted') {
                // The lock's next taker may have SQLite's file already, and would keep it while it waits.
                if ($this->part->isOnSqlite()) {
                    $this->releaseLocks();
                }
                $this->part->writeAgain(fn () => $this->apply($changes));
            }
        } finally {
            $this->releaseLocks();
        }
    }

    private function releaseLocks(): void
    {
        array_map(fn (Lock $lock) => $lock->release(), array_splice($this->locks, 0));
    }

    private function apply(array $changes): void
    {
        foreach ($changes as $id => $data) {
            // The abort may have undone the row that the store remembers.
            $this->setExists(false);
            $data === null ? $this->handler->destroy($id) : $this->handler->write($id, $data);
        }
    }
}

/** Stands in for the caches, for one cache, and then for its lock, on the way to the lock of a route that blocks. */
final class NemconSessionLock
{
    public function __construct(private NemconSessionHandler $handler, private object $target)
    {
    }

    public function release(): void
    {
        $this->handler->releaseWhenSaved($this->target);
    }

    public function __call(string $method, array $arguments): mixed
    {
        $result = $this->target->$method(...$arguments);
        return is_object($result) ? new self($this->handler, $result) : $result;
    }
}

/** Counts a request again if the abort of its transaction has undone its counts, unless the request runs again. */
final class NemconRateLimiter extends RateLimiter
{
    /** Laravel's methods call each other, and only the outer call is repeated. */
    private bool $isCounting = false;

    public static function replace(RateLimiter $limiter): RateLimiter
    {
        if ($limiter::class !== RateLimiter::class) {
            return $limiter;
        }
        $own = new self($limiter->cache);
        $own->limiters = $limiter->limiters;
        return $own;
    }

    public function hit($key, $decaySeconds = 60)
    {
        return $this->keepAfterAbort(fn () => parent::hit($key, $decaySeconds));
    }

    public function increment($key, $decaySeconds = 60, $amount = 1)
    {
        return $this->keepAfterAbort(fn () => parent::increment($key, $decaySeconds, $amount));
    }

    public function clear($key)
    {
        return $this->keepAfterAbort(fn () => parent::clear($key));
    }

    private function keepAfterAbort(Closure $count): mixed
    {
        $part = Nemcon::$part;
        if ($this->isCounting || !$part?->includes($this->cache)) {
            return $count();
        }
        $repeat = fn () => $part->writeAgain($count);
        // Only the first request of a chain learns of a rerun. Any other counts each of its runs.
        if (!$part->onAnswer(fn (string $answer) => $answer === 'aborted' && $repeat()) && env('NEMCON_URL')) {
            Nemcon::onAbort($repeat);
        }
        $this->isCounting = true;
        try {
            return $count();
        } finally {
            $this->isCounting = false;
        }
    }
}

/** Stands in for a queue whose jobs would not roll back with the request, and pushes them after the commit. */
final class NemconQueue extends NullQueue
{
    private ?object $queue = null;

    public function __construct(private Closure $connect)
    {
    }

    public static function install(): void
    {
        $default = app('db')->getDefaultConnection();
        foreach (config('queue.connections', []) as $name => $config) {
            $isInDatabase = $config['driver'] === 'database' && ($config['connection'] ?? $default) === $default;
            if (!$isInDatabase && $config['driver'] !== 'sync') {
                (function () use ($name) {
                    $own = $this->connections[$name] ?? null;
                    $connect = fn () => $own ?? $this->resolve($name)->setConnectionName($name);
                    $this->connections[$name] = $own instanceof NemconQueue ? $own : new NemconQueue($connect);
                })->call(app('queue'));
            }
        }
    }

    public function push($job, $data = '', $queue = null)
    {
        return $this->hold($job, fn ($job) => $this->queue()->push($job, $data, $queue));
    }

    public function later($delay, $job, $data = '', $queue = null)
    {
        return $this->hold($job, fn ($job) => $this->queue()->later($delay, $job, $data, $queue));
    }

    public function pushRaw($payload, $queue = null, array $options = [])
    {
        return $this->hold($payload, fn ($payload) => $this->queue()->pushRaw($payload, $queue, $options));
    }

    public function size($queue = null)
    {
        return $this->queue()->size($queue);
    }

    private function queue(): object
    {
        return $this->queue ??= tap(($this->connect)())->setContainer(app());
    }

    private function hold(mixed $job, Closure $push): mixed
    {
        if (!Nemcon::$part) {
            return $push($job);
        }
        $job = is_object($job) ? clone $job : $job;
        if (!$job instanceof ShouldBeUnique) {
            return Nemcon::afterCommit(fn () => $push($job));
        }
        // The lock of an aborted request would make its rerun drop the job, so it is taken again after the commit.
        $lock = new UniqueLock(app('cache.store'));
        if (method_exists($lock, 'release')) {
            $lock->release($job);
        } else {
            $id = method_exists($job, 'uniqueId') ? $job->uniqueId() : $job->uniqueId ?? '';
            $cache = method_exists($job, 'uniqueVia') ? $job->uniqueVia() : app('cache.store');
            $cache->lock('laravel_unique_job:' . $job::class . $id)->forceRelease();
        }
        return Nemcon::afterCommit(fn () => $lock->acquire($job) && $push($job));
    }
}

/** Sends a request's mail after the commit. */
final class NemconMail
{
    public static function hold(MessageSending $event): ?bool
    {
        if (!Nemcon::$part) {
            return null;
        }
        $mailers = (fn () => $this->mailers)->call(app('mail.manager'));
        // Laravel 8 does not name the mailer.
        $mailer = $mailers[$event->data['mailer'] ?? (count($mailers) === 1 ? key($mailers) : '')] ?? null;
        $mailer ?? Nemcon::$part->refuse("A mail's mailer is not known. Send it in DB::afterCommit.");
        Nemcon::afterCommit(function () use ($mailer, $event) {
            if (method_exists($mailer, 'getSwiftMailer')) {
                $mailer->getSwiftMailer()->send($event->message);
                event(new MessageSent($event->message, $event->data));
            } elseif ($sent = $mailer->getSymfonyTransport()->send($event->message)) {
                event(new MessageSent(new SentMessage($sent), $event->data));
            }
        });
        return false;
    }
}
