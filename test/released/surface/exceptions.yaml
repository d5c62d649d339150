# What a release had and today's sources lack, because a later release differs and programs of both can't be served.
# Nothing that the newest release has belongs here.

- release: 55c67ae
  part: library
  why: Programs of c4ef35d rely on `transact` running until its timeout. `attempts` sets the limit of five.
  findings:
    - TransactOptions > attempts has changed from 5 to no default.

- release: 55c67ae
  part: library
  why: The default is the client's `defaultTimeoutMs`, which is 10000 in a simulated cluster, too.
  findings:
    - SimulatedSubmit > timeoutMs has changed from 10000 to no default.
    - SimulatedClient > transact > parameter 2 > timeoutMs has changed from 10000 to no default.

- release: 55c67ae
  part: commands
  why: Since c4ef35d older outcomes move into an archive, so the smaller journal forgets none of them.
  findings:
    - nemcon coordinator > --outcomes-max-bytes has changed from 25165824 to 4194304.

- release: 55c67ae
  part: configuration
  why: Since c4ef35d older outcomes move into an archive, so the smaller journal forgets none of them.
  findings:
    - coordinator > outcomes > maxBytes has changed from 25165824 to 4194304.

- release: 55c67ae
  part: proto
  why: >-
    c4ef35d calls field 2 `outcome`, and sets it after a commit, too. Field 3 has its meaning under another name. A client
    of 55c67ae that sends `last` has to look at field 3 first, or at the `kind` of field 2.
  findings:
    - Field "2" with name "outcome" on message "ExecuteResponse" changed option "json_name" from "aborted" to "outcome".
    - Field "2" on message "ExecuteResponse" changed name from "aborted" to "outcome".
    - Field "3" with name "last_outcome" on message "ExecuteResponse" changed option "json_name" from "outcome" to "lastOutcome".
    - Field "3" on message "ExecuteResponse" changed name from "outcome" to "last_outcome".

- release: 55c67ae
  part: proto
  why: Only nodes called this service. Their links are connections of their own.
  findings:
    - Previously present message "Frame" was deleted from file.
    - Previously present message "LinkRequest" was deleted from file.
    - Previously present message "LinkResponse" was deleted from file.
    - Previously present service "Peer" was deleted from file.
