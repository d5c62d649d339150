------------------------- MODULE SessionWithoutCheck -------------------------
\* A replica that was paused connects to its database again.
EXTENDS SharedLog

Unchecked(r) == TRUE
=============================================================================
