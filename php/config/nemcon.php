<?php

return [
    // The names of connections in config/database.php whose writes may commit alone.
    'independent_connections' => ['cache'],

    // Whether a request above read committed may read its one snapshot after an INSERT.
    'one_snapshot' => false,
];
