------------------------- MODULE RecordAheadVotesYes ------------------------
(* Planted error: a restored record counts as a vote.                      *)
EXTENDS RecordAhead

AlsoFound == memory = "found" \/ (memory = "looking" /\ isSeen /\ disk = "found")
=============================================================================
