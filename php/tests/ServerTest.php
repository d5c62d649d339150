<?php

namespace Nemcon\Laravel\Tests;

use Nemcon\Laravel\Internal\Server;
use ReflectionProperty;

/** The settings for nemcon's addresses, and the failover between those. */
final class ServerTest extends TestCase
{
    private const NEVER_S = 600;

    /** @var resource */
    private static $process;
    private static array $pipes = [];
    private static string $origin;

    public static function setUpBeforeClass(): void
    {
        $command = [PHP_BINARY, '-q', '-S', '127.0.0.1:0', __DIR__ . '/balancer.php'];
        self::$process = proc_open($command, [2 => ['pipe', 'w']], self::$pipes);
        preg_match('~http://[\d.:]+~', fgets(self::$pipes[2]), $found);
        self::$origin = $found[0];
    }

    public static function tearDownAfterClass(): void
    {
        proc_terminate(self::$process);
        proc_close(self::$process);
    }

    public function testRefusesAWrongSettingWithItsRemedy(): void
    {
        $mistakes = [
            'Set NEMCON_URL' => [],
            'has 127.0.0.1:7410.' => ['url' => 'http://127.0.0.1:7411,127.0.0.1:7410'],
            'lost.pem' => ['url' => 'https://127.0.0.1', 'tls_key' => 'lost.pem'],
            'NEMCON_CALLER_TOKEN' => ['url' => 'https://127.0.0.1', 'caller_token' => "a\r\nb"],
            'NEMCON_PLAINTEXT=allowed' => ['url' => 'http://nemcon.invalid', 'caller_token' => 'secret'],
        ];
        foreach ($mistakes as $words => $settings) {
            config(['nemcon' => $settings]);
            $this->assertFails('CONFIG_INVALID', $words, fn () => new Server());
        }
    }

    public function testSendsItsTokenAndNoEmptyField(): void
    {
        config(['nemcon.caller_token' => 'secret']);
        $answer = self::serverAt('echo')->ask('/v1/runs', ['key' => null, 'leftMs' => 0], self::farDeadline());
        $this->assertSame(['body' => '{"leftMs":0}', 'token' => 'Bearer secret'], $answer);
    }

    public function testRepeatsARequestAtTheNextAddressAndStaysWithTheOneThatAnswers(): void
    {
        $answer = self::serverAt('closed', 'empty', 'busy', 'echo')->ask('/', ['run' => 'a'], self::farDeadline());
        $this->assertSame('{"run":"a"}', $answer['body']);
        $this->assertSame('{"run":"b"}', (new Server())->ask('/', ['run' => 'b'], self::farDeadline())['body']);
    }

    public function testDoesNotRepeatARequestThatIsRefused(): void
    {
        foreach (['refusing' => 'UNKNOWN_PARTICIPANT', 'foreign' => 'COORDINATOR_UNREACHABLE'] as $kind => $reason) {
            $ask = fn () => self::serverAt($kind, 'echo')->ask('/', [], self::farDeadline());
            $this->assertFalse($this->assertFails($reason, '', $ask)->isRetryable);
        }
    }

    public function testCountsTheEarlierCopiesThatNemconHasNotAnswered(): void
    {
        $answer = self::serverAt('closed', 'busy', 'empty', 'repeat')->ask('/', [], self::farDeadline());
        $this->assertMatchesRegularExpression('/^[\w-]{1,64} 2 \d+$/', $answer['header']);
    }

    public function testGivesUpAtItsDeadlineWithTheRemedy(): void
    {
        $ask = fn () => self::serverAt('closed', 'closed')->ask('/', [], Server::now() + 0.15);
        $this->assertTrue($this->assertFails('COORDINATOR_UNREACHABLE', 'nemcon serve runs', $ask)->isRetryable);
    }

    /** @param string ...$kinds the answers of balancer.php, or `closed` */
    private static function serverAt(string ...$kinds): Server
    {
        $listener = stream_socket_server('tcp://127.0.0.1:0');
        $closed = 'http://' . stream_socket_get_name($listener, false);
        fclose($listener);
        config(['nemcon.url' => array_map(fn ($it) => $it === 'closed' ? $closed : self::$origin . "/$it", $kinds)]);
        (new ReflectionProperty(Server::class, 'turn'))->setValue(null, 0);
        return new Server();
    }

    private static function farDeadline(): float
    {
        return Server::now() + self::NEVER_S;
    }
}
