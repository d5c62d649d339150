<?php

// Loads what the unit tests need, from Debian's packages.

require __DIR__ . '/autoload.php';
require 'Symfony/Component/Yaml/autoload.php';
class_exists(GuzzleHttp\Client::class) || require 'GuzzleHttp/autoload.php';
require __DIR__ . '/TestCase.php';
