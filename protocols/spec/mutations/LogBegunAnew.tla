---------------------------- MODULE LogBegunAnew -----------------------------
\* A first row may be inserted after the first rows were deleted.
EXTENDS SharedLog

Anytime == TRUE
=============================================================================
