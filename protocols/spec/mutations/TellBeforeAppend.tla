-------------------------- MODULE TellBeforeAppend ---------------------------
\* A holder goes on without the answer to its append.
EXTENDS SharedLog

AtOnce(row) == TRUE
=============================================================================
