------------------------- MODULE EarlierSessionsStay -------------------------
\* A successor leaves the sessions of the earlier holder.
EXTENDS SharedLog

Kept(other) == session[other]
=============================================================================
