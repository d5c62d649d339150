<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Closure;
use Nemcon\Laravel\Failure;

/**
 * The tickets and the calls of one part. It judges nothing, since nemcon does that by its report
 * (docs/internals/packages.md#beginning-a-transaction).
 *
 * @internal
 */
final class Run
{
    /** For a report without which the transaction aborts too. */
    private const ABORT_PATIENCE_S = 5;
    /** Only the caller who has begun a transaction knows its deadline. */
    private const JOINED_TIMEOUT_S = 10;
    /**
     * More than any result that nemcon stores. Cut there, a longer one still fits into a request, and nemcon aborts
     * with the name of its limit.
     */
    private const MOST_VALUE_BYTES = 256 * 1024;
    private const ID_OF_TICKET = '/^[a-zA-Z][\w-]{0,62}\.[\da-z]{4,8}\.[\da-z]{8,11}(?:-[\da-z]{8})?(?=~)/';

    /** The transaction's id. */
    public ?string $transaction;

    private Server $server;
    private float $deadline;
    /** It is null until nemcon knows of the run. */
    private ?string $state = null;
    /** @var array<int, NamedCall> */
    private array $unused = [];
    /** @var list<NamedCall> */
    private array $calls = [];

    /** @param ?array{ticket: string, call: string} $joins for a request in the middle of a chain */
    public function __construct(private ?array $joins = null)
    {
        $this->transaction = self::transactionIn($joins['ticket'] ?? '');
    }

    /** Anybody can send a ticket, so only the form of an id is taken. */
    public static function transactionIn(string $ticket): ?string
    {
        return preg_match(self::ID_OF_TICKET, $ticket, $found) ? $found[0] : null;
    }

    /**
     * A response as nemcon takes it.
     *
     * @param Closure(string): ?string $header
     */
    public static function answer(int $status, Closure $header): array
    {
        $names = ['nemcon-failure', 'nemcon-rollback'];
        $headers = array_filter(array_combine($names, array_map($header, $names)));
        return ['status' => $status, 'headers' => (object) $headers];
    }

    /** @return array nemcon's answer, whose tickets for the expected calls stay here */
    public function begin(array $fields, array $expected, float $deadline, string ...$headers): array
    {
        [$this->server, $this->deadline] = [new Server(), $deadline];
        // All workers of one application reach the same services, so one's probe counts for all.
        $process = hash('xxh128', gethostname() . base_path());
        $request = [...$fields, 'process' => $process, 'leftMs' => max($this->leftMs(), 1), 'calls' => $expected];
        $opened = $this->server->ask('/v1/runs', $request, $deadline, ...$headers);
        $this->transaction ??= $opened['transaction'] ?? null;
        $this->state = $opened['run'] ?? null;
        foreach ($opened['tickets'] ?? [] as $at => $given) {
            $this->unused[] = new NamedCall($expected[$at], $given);
        }
        return $opened;
    }

    /** Whether the work has begun its transaction. */
    public function isOwn(): bool
    {
        return $this->joins === null;
    }

    /** Gives a call its ticket. */
    public function enter(array $target, array $description): NamedCall
    {
        $this->state ?? $this->begin(['joins' => $this->joins], [$target], Server::now() + self::JOINED_TIMEOUT_S);
        $setbacks = array_column(array_filter($this->calls, fn (NamedCall $call) => $call->isSetback()), 'report');
        $at = collect($this->unused)->search(fn (NamedCall $call) => $call->target === $target);
        // After any setback nemcon is asked, since the call may then be futile.
        $call = $at === false || $setbacks
            ? $this->askForTicket($target, $description['method'], $description['path'], $setbacks)
            : array_splice($this->unused, $at, 1)[0];
        $call->report += $description;
        // A report has no room for every futile call, and only the first repeat of a call changes its verdict.
        if (!$call->isFutile() || $this->repeatsSentCall($call)) {
            $this->calls[] = $call;
        }
        return $call;
    }

    public function targets(): array
    {
        return array_column($this->calls, 'target');
    }

    /**
     * Reports a part that has ended.
     *
     * @param float $patienceS how long after the deadline it goes on asking
     * @return ?array null if nemcon has nothing to hear
     */
    public function end(Part $part, array $ending, float $patienceS = 0): ?array
    {
        if ($this->state === null) {
            return null;
        }
        $report = [
            'run' => $this->state,
            'leftMs' => $this->joins ? self::JOINED_TIMEOUT_S * 1000 : $this->leftMs(),
            'calls' => array_column($this->calls, 'report'),
            'unused' => array_map(fn (NamedCall $call) => $call->given['ticket'], $this->unused),
            'failure' => $part->failure()?->getMessage(),
            ...$ending,
        ];
        if (isset($report['value'])) {
            $report['value'] = substr($report['value'], 0, self::MOST_VALUE_BYTES);
        }
        $deadline = $this->patientDeadline() + $patienceS;
        try {
            return $this->server->ask('/v1/runs/end', $report, $deadline);
        } catch (Failure $failure) {
            return $failure->isRetryable ? throw $failure : $this->abortAfter($failure, $report['leftMs'], $deadline);
        }
    }

    /**
     * After the refusal of a report, the parts would keep their locks until the timeout. If an earlier copy has
     * committed, the answer says so.
     */
    private function abortAfter(Failure $refusal, int $leftMs, float $deadline): array
    {
        $report = ['run' => $this->state, 'leftMs' => $leftMs, 'failure' => $refusal->getMessage()];
        try {
            return $this->server->ask('/v1/runs/end', $report, $deadline);
        } catch (Failure) {
            throw $refusal;
        }
    }

    private function patientDeadline(): float
    {
        return max($this->deadline, Server::now() + self::ABORT_PATIENCE_S);
    }

    private function leftMs(): int
    {
        return max((int) ceil(($this->deadline - Server::now()) * 1000), 0);
    }

    private function repeatsSentCall(NamedCall $call): bool
    {
        $earlier = collect($this->calls)->last(fn (NamedCall $each) => $each->name() === $call->name());
        return $earlier !== null && !$earlier->isFutile();
    }

    private function askForTicket(array $target, string $method, string $path, array $setbacks): NamedCall
    {
        $leftMs = max($this->leftMs(), 1);
        $request = [...$target, 'run' => $this->state, 'leftMs' => $leftMs, 'calls' => count($this->calls)];
        $request += ['method' => $method, 'path' => $path, 'setbacks' => $setbacks];
        try {
            $deadline = $this->isOwn() ? $this->deadline : $this->patientDeadline();
            return new NamedCall($target, $this->server->ask('/v1/runs/ticket', $request, $deadline));
        } catch (Failure $failure) {
            // A ticket may have been given, so only another run can commit.
            throw $failure->isRetryable ? new Failure('RESOURCE_FAILED', $failure->detail(), true) : $failure;
        }
    }
}
