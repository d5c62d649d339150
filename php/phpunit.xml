<?xml version="1.0" encoding="UTF-8"?>
<phpunit bootstrap="tests/bootstrap.php" cacheResult="false" failOnRisky="true" failOnWarning="true">
  <testsuite name="unit">
    <directory>tests</directory>
  </testsuite>
</phpunit>
