<?php

namespace Nemcon\Laravel;

use RuntimeException;

/**
 * Thrown where a request with a ticket can't go on. Its transaction aborts even if the application catches this.
 * The message is the value of the header Nemcon-Failure: a reason such as CONFLICT, and a detail without row data.
 */
final class Failure extends RuntimeException
{
}
