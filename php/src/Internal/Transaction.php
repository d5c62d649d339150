<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use GuzzleHttp\Promise\PromiseInterface;
use Illuminate\Contracts\Bus\Dispatcher;
use Illuminate\Foundation\Bus\PendingDispatch;
use Nemcon\Laravel\Failure;
use Nemcon\Laravel\Internal\Queues\HeldQueue;
use ReflectionFunction;
use Symfony\Component\HttpFoundation\Response;
use Throwable;

/**
 * One call of `Nemcon::transact`, with all its runs.
 *
 * @internal
 */
final class Transaction
{
    /** How much longer a commit is asked for. It outlasts a failover. */
    private const OUTCOME_PATIENCE_S = 30;

    private bool $hasWorked = false;
    private mixed $result = null;
    private ?Throwable $thrown = null;

    /** @param array $fields of each begin */
    public function __construct(private Closure $work, private array $fields, private float $deadline)
    {
    }

    public function perform(bool $hasDatabase): mixed
    {
        if (Current::$part?->isOpen()) {
            return $this->join(Current::$part);
        }
        $this->checkSurroundings($hasDatabase);
        Settings::services();
        if ($hasDatabase) {
            $this->fields['participant'] = Settings::text('participant')
                ?: Settings::refuse('The participant of the database is not known. Set NEMCON_PARTICIPANT.');
        }
        $answer = $this->runOnce();
        while (isset($answer['afterMs']) && Server::now() + $answer['afterMs'] / 1000 < $this->deadline) {
            usleep((int) ($answer['afterMs'] * 1000));
            $this->fields['past'] = $answer['past'];
            try {
                $answer = $this->runOnce();
            } catch (Failure $failure) {
                // A begin that the deadline has cut off says less than the run before it.
                Server::now() >= $this->deadline || throw $failure;
            }
        }
        return $this->resultOf(self::noted($answer));
    }

    private function join(Part $around): mixed
    {
        try {
            $this->fields['key'] === null || throw new Failure(
                'INVALID_REQUEST',
                "Work within a transaction can't have a key of its own. "
                . 'Give the key to the caller who begins that transaction.'
            );
            return ($this->work)();
        } catch (Throwable $thrown) {
            $around->setRollbackOnly();
            throw $thrown;
        }
    }

    private function checkSurroundings(bool $hasDatabase): void
    {
        if (Current::$part || Current::$context === ReadOnlyCall::CONTEXT) {
            throw new Failure(
                'INVALID_REQUEST',
                'This code works for a transaction that it has not joined, so a new one would commit '
                . 'alone. If it may, begin it in Nemcon::outside.'
            );
        }
        $db = app('db')->connection();
        if ($hasDatabase && ($db->transactionLevel() > 0 || $db->getRawPdo() instanceof Connection)) {
            throw new Failure('INVALID_REQUEST', 'A local transaction is open. Put Nemcon::transact around it.');
        }
    }

    private function runOnce(): array
    {
        [$run, $this->result, $this->thrown, $this->hasWorked] = [new Run(), null, null, false];
        $expected = new ExpectedCalls($this->work, storage_path('framework/cache'));
        try {
            $headers = Current::$exchange?->beginHeaders() ?? [];
            $opened = self::noted($run->begin($this->fields, $expected->read(), $this->deadline, ...$headers));
        } finally {
            // The cause of a failed begin may be a service that this work does not call.
            isset($opened['run']) || isset($opened['isRepeat']) || $expected->write([]);
        }
        if (!isset($opened['run'])) {
            return $opened;
        }
        $part = new Part(app('db')->connection(), $opened['ticket'] ?? null, 'unproxied', $run);
        $dropJobs = self::noteJobsAfterResponse();
        $ending = Log::during($run->transaction, fn () => $this->workIn($part));
        $answer = $this->end($part, $ending) + ['transaction' => $opened['transaction']];
        $outcome = PartState::tryFrom(isset($answer['isRepeat']) ? 'aborted' : $answer['outcome']);
        $outcome === PartState::Committed || $dropJobs();
        $part->settle($outcome ?? PartState::Unknown);
        $expected->write($run->targets());
        return $answer;
    }

    /** A repeat names the transaction that has committed. */
    private static function noted(array $answer): array
    {
        if (Current::$exchange && !empty($answer['transaction'])) {
            Current::$exchange->transaction = $answer['transaction'];
        }
        return $answer;
    }

    /** @return Closure drops the jobs that `afterResponse()` has added since. They are in no queue. */
    private static function noteJobsAfterResponse(): Closure
    {
        $isJob = fn ($each) => $each instanceof Closure
            && (new ReflectionFunction($each))->getClosureThis() instanceof Dispatcher;
        return (function () use ($isJob) {
            $earlier = $this->terminatingCallbacks;
            $stays = fn ($each) => in_array($each, $earlier, true) || !$isJob($each);
            return fn () => $this->terminatingCallbacks = [...array_filter($this->terminatingCallbacks, $stays)];
        })->call(app());
    }

    /** @return array the fields that say how the work has ended */
    private function workIn(Part $part): array
    {
        $outer = [Current::$part, Current::$enclosing, Current::$context];
        [Current::$part, Current::$enclosing, Current::$context] = [$part, null, 'unproxied'];
        $restoreQueues = HeldQueue::install();
        try {
            $value = null;
            $part->run(function () use (&$value) {
                $value = $this->callWork();
                return new Response('', $this->status());
            });
            $response = $this->status() >= 400 ? Run::answer($this->status(), fn () => null) : null;
            return $part->isRollbackOnly()
                ? ['threw' => 'setRollbackOnly']
                : ['value' => $value, 'response' => $response];
        } catch (Throwable $thrown) {
            // nemcon knows more of the part's own failure.
            $this->thrown = $thrown === $part->failure() ? null : $thrown;
            return ['threw' => get_debug_type($thrown), 'isUnstarted' => !$this->hasWorked ?: null];
        } finally {
            $restoreQueues();
            [Current::$part, Current::$enclosing, Current::$context] = $outer;
        }
    }

    /** nemcon judges work that returns a response by that status. */
    private function status(): int
    {
        return $this->result instanceof Response ? $this->result->getStatusCode() : 200;
    }

    /** @return ?string what is stored with the key */
    private function callWork(): ?string
    {
        $this->hasWorked = true;
        $this->result = ($this->work)();
        $this->result instanceof PromiseInterface && throw new Failure(
            'INVALID_REQUEST',
            'The function has returned a promise, whose call would commit alone. Wait for it there.'
        );
        // Such a job is sent when its last reference goes.
        if ($this->result instanceof PendingDispatch) {
            $this->result = null;
        }
        if ($this->fields['key'] === null) {
            return null;
        }
        // A repeat could not return the object, and a model's JSON may hold secrets.
        $all = [$this->result];
        array_walk_recursive($all, fn ($each) => is_object($each) && throw new Failure(
            'INVALID_REQUEST',
            'With a key the result is stored, and ' . get_debug_type($each) . ' is no plain data. '
            . 'Return an id, an array or null.'
        ));
        return json_encode($this->result, JSON_THROW_ON_ERROR | JSON_PRESERVE_ZERO_FRACTION);
    }

    /** Without nemcon's answer, it says what this process and its database know. */
    private function end(Part $part, array $ending): array
    {
        $mayCommit = !$part->failure() && !isset($ending['threw']);
        try {
            return $part->calls->end($part, $ending, $mayCommit ? self::OUTCOME_PATIENCE_S : 0);
        } catch (Failure $failure) {
            $cause = ['reason' => $failure->reason(), 'detail' => $failure->detail(), 'isOwn' => !$part->failure()];
            return ['outcome' => $mayCommit ? $part->outcomeInDatabase() : 'aborted', ...$cause];
        }
    }

    private function resultOf(array $answer): mixed
    {
        [$id, $isRetryable] = [$answer['transaction'], $answer['retryable'] ?? false];
        $ask = "The transaction may have committed: ask by nemcon tx show $id";
        if ($answer['outcome'] === 'aborted' && !empty($answer['isOwn']) && !$this->thrown && $this->status() >= 400) {
            return $this->result;
        }
        return match ($answer['outcome']) {
            'committed' => isset($answer['isRepeat']) ? json_decode((string) $answer['value'], true) : $this->result,
            'aborted' => throw $this->thrown && ($answer['isOwn'] ?? false)
                ? $this->thrown
                : new Failure($answer['reason'], $answer['detail'], $isRetryable, $this->thrown, $id),
            default => throw new Failure('OUTCOME_UNKNOWN', "{$answer['detail']} $ask", transactionId: $id),
        };
    }
}
