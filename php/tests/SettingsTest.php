<?php

namespace Nemcon\Laravel\Tests;

use GuzzleHttp\Psr7\Uri;
use Nemcon\Laravel\Internal\Calls;
use Nemcon\Laravel\Internal\NamedCall;
use Nemcon\Laravel\Internal\Settings;

/** The settings, and the map of services. */
final class SettingsTest extends TestCase
{
    public function testReadsAVariableAtItsUseUnlessTheConfigurationHasTheSetting(): void
    {
        $this->assertSame('', Settings::text('participant'));
        try {
            $_SERVER['NEMCON_PARTICIPANT'] = 'late';
            $this->assertSame('late', Settings::text('participant'));
            config(['nemcon.participant' => 'orders']);
            $this->assertSame('orders', Settings::text('participant'));
        } finally {
            unset($_SERVER['NEMCON_PARTICIPANT']);
        }
    }

    public function testTakesServicesAsATextAListOrAMap(): void
    {
        foreach ([' a:1=x, b=y,', ['a:1=x', 'b=y'], ['a:1' => 'x', 'b' => 'y']] as $services) {
            config(['nemcon.services' => $services]);
            $this->assertSame(['a:1' => 'x', 'b:' => 'y'], Settings::services());
        }
    }

    public function testTakesItemsThatAreNoTexts(): void
    {
        foreach ([[false, []], [7, ['7']], [[null, 7, new Uri('http://a')], ['7', 'http://a']]] as [$value, $items]) {
            config(['nemcon.no_probe' => $value]);
            $this->assertSame($items, Settings::items('no_probe'));
        }
    }

    public function testFindsTheParticipantOfAnAddress(): void
    {
        config(['nemcon.services' => 'Stock=any,stock:8001=exact,https://pay/=tls,http://pay=plain,[::1]:9=six']);
        $participants = [
            'http://stock:8001/reserve' => 'exact',
            'http://STOCK:8002' => 'any',
            'https://pay' => 'tls',
            'http://pay' => 'plain',
            'http://[::1]:9' => 'six',
            'http://pay:8001' => null,
            'http://stock.example' => null,
        ];
        foreach ($participants as $url => $participant) {
            $this->assertSame($participant, Calls::participantAt(new Uri($url)), $url);
        }
    }

    public function testRefusesAWrongServiceByName(): void
    {
        foreach (['stock', 'stock=', '=stock', 'stock/v1=stock', 'stock:http=stock', 'ftp://stock=stock'] as $entry) {
            config(['nemcon.services' => "billing=billing,$entry"]);
            $this->assertFails('CONFIG_INVALID', "has $entry.", Settings::services(...));
        }
    }

    public function testProbesOnlyIfNemconAsksForItAndTheParticipantIsNotExempt(): void
    {
        config(['nemcon.no_probe' => 'billing, mail']);
        $needsProbe = fn ($participant, $isAsked) => (new NamedCall(
            ['participant' => $participant, 'address' => 'http://a:80'],
            ['ticket' => 't', 'call' => 'c', 'probe' => $isAsked],
        ))->needsProbe();
        $this->assertTrue($needsProbe('stock', true));
        $this->assertFalse($needsProbe('stock', false));
        $this->assertFalse($needsProbe('mail', true));
    }
}
