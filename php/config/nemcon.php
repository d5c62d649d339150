<?php

return [
    // The names of connections in config/database.php whose writes may commit alone.
    'independent_connections' => ['cache'],

    // Whether a request above read committed may read its one snapshot after an INSERT.
    'one_snapshot' => false,

    // Where nemcon serve is, with the address of its standby after a comma.
    'url' => env('NEMCON_URL'),

    // The participant of the default connection.
    'participant' => env('NEMCON_PARTICIPANT'),

    // The participant of each service that is called, such as ['stock:8001' => 'stock'].
    'services' => env('NEMCON_SERVICES'),

    // The prefixes of the routes that take a write with neither a ticket nor Nemcon-Context: none, such as ['/admin'].
    // By default all do if the participant is set, and none does otherwise.
    'plain' => env('NEMCON_PLAIN'),

    // The participants whose services get no probe.
    'no_probe' => env('NEMCON_NO_PROBE'),

    // The files of the caller's certificate, or its token, for an https address.
    'tls_authority' => env('NEMCON_TLS_AUTHORITY'),
    'tls_certificate' => env('NEMCON_TLS_CERTIFICATE'),
    'tls_key' => env('NEMCON_TLS_KEY'),
    'caller_token' => env('NEMCON_CALLER_TOKEN'),
];
