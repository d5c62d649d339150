<?php

return [
    // The names of connections in config/database.php whose writes may commit alone.
    'independent_connections' => ['cache'],
];
