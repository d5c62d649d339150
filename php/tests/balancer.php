<?php

// What an address of nemcon may answer, for `php -S`. The first segment of the path chooses the answer.

$problem = fn (string $reason, bool $mayPass) => ['reason' => $reason, 'detail' => 'Why.', 'retryable' => $mayPass];
[$status, $body] = match (explode('/', $_SERVER['REQUEST_URI'])[1]) {
    'echo' => [200, ['body' => file_get_contents('php://input'), 'token' => $_SERVER['HTTP_AUTHORIZATION'] ?? null]],
    'repeat' => [200, ['header' => $_SERVER['HTTP_NEMCON_REPEAT']]],
    'busy' => [503, $problem('OVERLOADED', true)],
    'refusing' => [400, $problem('UNKNOWN_PARTICIPANT', false)],
    'empty' => [502, 'No server is up.'],
    'foreign' => [404, 'No such page.'],
};
http_response_code($status);
echo is_array($body) ? json_encode($body) : $body;
