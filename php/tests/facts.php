<?php

// Reads a JSON list of statements, each with `sql` and perhaps `dialect`, and prints what the package finds in them.

use Nemcon\Laravel\Internal\Sql;
use Nemcon\Laravel\Internal\Sql\Dialect;

require __DIR__ . '/autoload.php';

$factsOf = function (array $entry): array {
    $sql = new Sql($entry['sql'], constant(Dialect::class . '::' . ucfirst($entry['dialect'] ?? 'postgres')));
    $lists = collect(['reads', 'locks', 'writes', 'overwrites']);
    return [
        ...$lists->mapWithKeys(fn ($list) => [$list => collect($sql->tables()->$list())->sort()->values()]),
        'unsupported' => $sql->unsupported(),
        'savepoint' => $sql->savepoint(),
        'begins' => $sql->begins(),
        'armsGuard' => $sql->reads(),
        'mayWrite' => $sql->mayWrite(),
    ];
};
echo json_encode(array_map($factsOf, json_decode(stream_get_contents(STDIN), true)));
