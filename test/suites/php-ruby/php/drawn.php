<?php

// The programs of test/contract/drawn-programs.ts, beside the routes of callers.php.

namespace Callers;

use Fiber;
use GuzzleHttp\{Client, Pool};
use GuzzleHttp\Promise\PromiseInterface;
use Illuminate\Http\Client\{PendingRequest, Response};
use Illuminate\Http\Request;
use Illuminate\Support\Facades\{DB, Http, Route};
use Nemcon\Laravel\{Failure, Nemcon};
use RuntimeException;
use Symfony\Component\HttpFoundation\Response as OwnResponse;
use Throwable;

final class Program
{
    private int $runs = 0;

    public function __construct(private object $asked)
    {
    }

    public function answer(): array
    {
        try {
            $key = $this->asked->key;
            $value = $key === null ? $this->work() : Nemcon::transact($this->work(...), key: $key, timeout: 200);
            $shown = $value instanceof OwnResponse ? [$value->getStatusCode(), $value->getContent()] : $value;
            $ending = ['ended' => 'returned', 'detail' => '', 'value' => serialize($shown)];
        } catch (Failure $failure) {
            $ending = ['ended' => $failure->reason(), 'detail' => $failure->detail()];
        } catch (Throwable $error) {
            $ending = ['ended' => 'own error', 'detail' => $error->getMessage()];
        }
        return [...$ending, 'runs' => $this->runs];
    }

    private function work(): mixed
    {
        $this->runs++;
        $first = Item::create(['name' => $this->asked->first]);
        $this->runTask();
        $receipt = ['id' => 2 ** 53 + 1, 'total' => 9.0, 'items' => [3 => $first->name, 5 => null]];
        $result = match ($this->asked->result) {
            'an array' => $receipt,
            'a model' => $first,
            'a response' => response()->json($receipt, 201),
        };
        return match ($this->asked->ending) {
            'return' => $result,
            'throw' => throw new RuntimeException('the order has failed'),
            'rollback-only' => tap($result, fn () => Nemcon::setRollbackOnly()),
            '409', '500' => response($result, (int) $this->asked->ending),
        };
    }

    private function runTask(): void
    {
        $call = fn () => $this->check($this->send());
        match ($this->asked->task) {
            'none' => [$this->write(), $call()],
            'a promise' => $this->sendLater()->then($this->check(...))->then($this->write(...))->wait(),
            'a pool' => [$this->write(), array_map($this->check(...), $this->sendInPool())],
            'fibers' => [(new Fiber($this->write(...)))->start(), (new Fiber($call))->start()],
        };
    }

    private function write(): void
    {
        $row = ['name' => $this->asked->second];
        match ($this->asked->connection) {
            'the query builder' => DB::table('item')->insert($row),
            'a model in a local transaction' => DB::transaction(fn () => Item::create($row)),
            'a second connection' => DB::connection('second')->table('item')->insert($row),
        };
    }

    private function send(): object
    {
        return match ($this->asked->call) {
            'Http' => $this->post(Http::timeout(200)),
            'Guzzle' => $this->guzzle()->post($this->asked->url),
        };
    }

    private function sendLater(): PromiseInterface
    {
        return match ($this->asked->call) {
            'Http' => $this->post(Http::async()->timeout(200)),
            'Guzzle' => $this->guzzle()->postAsync($this->asked->url),
        };
    }

    private function sendInPool(): array
    {
        return match ($this->asked->call) {
            'Http' => Http::pool(fn ($pool) => [$this->post($pool->timeout(200))]),
            'Guzzle' => Pool::batch($this->guzzle(), [fn () => $this->sendLater()]),
        };
    }

    private function post(PendingRequest $request): object
    {
        return $request->withBody($this->asked->body, 'application/json')->post($this->asked->url);
    }

    private function guzzle(): Client
    {
        return new Client(['json' => json_decode($this->asked->body), 'http_errors' => false]);
    }

    private function check(object $answer): void
    {
        if ($answer instanceof Throwable) {
            throw $answer;
        }
        $response = $answer instanceof Response ? $answer->toPsrResponse() : $answer;
        if ($response->getStatusCode() !== 200) {
            throw new RuntimeException((string) $response->getBody());
        }
    }
}

Route::post('/drawn', fn (Request $request) => (new Program((object) $request->json()->all()))->answer());
