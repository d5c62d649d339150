<?php

namespace Nemcon\Laravel\Tests;

use LogicException;
use Nemcon\Laravel\Failure;
use Nemcon\Laravel\Internal\Errors;
use PDOException;

/** Failures, and the reasons that other errors get. */
final class FailureTest extends TestCase
{
    public function testHasAReasonAndADetail(): void
    {
        $failure = new Failure('CONFLICT', 'A row is held.');
        $this->assertSame('CONFLICT A row is held.', $failure->getMessage());
        $this->assertSame(['CONFLICT', 'A row is held.'], [$failure->reason(), $failure->detail()]);
        $this->assertFalse($failure->isRetryable);
        $this->assertSame(['TIMEOUT', ''], [(new Failure('TIMEOUT'))->reason(), (new Failure('TIMEOUT'))->detail()]);
        $this->assertSame($failure, Errors::toFailure($failure));
    }

    public function testPassesAHeaderOnAsItHasCome(): void
    {
        $headers = ['CONFLICT A row is held.' => ['CONFLICT', 'A row is held.'], 'TIMEOUT' => ['TIMEOUT', '']];
        foreach ($headers as $header => $fields) {
            $failure = Failure::fromHeader($header);
            $this->assertSame([$header, ...$fields], [$failure->getMessage(), $failure->reason(), $failure->detail()]);
        }
    }

    public function testTakesTheReasonFromTheStateOfAnError(): void
    {
        $states = [
            'CONFLICT' => ['40001', '40P01', 'XA102'],
            'RESOURCE_FAILED' => ['08006', '57P01'],
            'TICKET_REFUSED' => ['NC001'],
            'INVALID_REQUEST' => ['NC004'],
            'OPERATION_FAILED' => ['23505', '57014'],
        ];
        foreach ($states as $reason => $all) {
            foreach ($all as $state) {
                $this->assertSame($reason, Errors::toFailure(self::error($state, 'failed'))->reason(), $state);
            }
        }
    }

    public function testKnowsALockedFileAndALostConnectionByTheirTexts(): void
    {
        $this->assertSame('CONFLICT', Errors::toFailure(self::error('HY000', 'database is locked'))->reason());
        $lost = self::error('HY000', 'MySQL server has gone away');
        $this->assertSame('RESOURCE_FAILED', Errors::toFailure($lost)->reason());
    }

    public function testQuotesOnlyNemconsOwnTextsSinceOthersMayHaveRowData(): void
    {
        $detailOf = fn ($error) => Errors::toFailure($error)->detail();
        $this->assertSame('It is used.', $detailOf(self::error('NC001', "ERROR: nemcon: It is used.\nCONTEXT: anna")));
        $this->assertSame('The request failed with 23505.', $detailOf(self::error('23505', 'Key (anna) exists')));
        $this->assertSame('The request failed with LogicException.', $detailOf(new LogicException('anna')));
    }

    private static function error(string $state, string $text): PDOException
    {
        return new class ($state, $text) extends PDOException {
            public function __construct(string $state, string $text)
            {
                [$this->code, $this->message, $this->errorInfo] = [$state, $text, [$state, 0, $text]];
            }
        };
    }
}
