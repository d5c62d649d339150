---------------------- MODULE AppendWithoutPredecessor -----------------------
\* A row is inserted wherever its number is free, also after that part of the log was deleted.
EXTENDS SharedLog

Always(request) == TRUE
=============================================================================
