-------------------------- MODULE RepeatOverAnyRow ---------------------------
\* A repeated append takes any row of its number for its own.
EXTENDS SharedLog

Anybodys(row, request) == TRUE
=============================================================================
