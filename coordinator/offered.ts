/** What a process that embeds a coordinator gets of its core. A member that is not named here is no API. */

import type { EmbeddedCoordinator } from "./embedded.ts";

type Transactions = "submit" | "begin" | "execute" | "commit" | "abort";
type Queries = "status" | "list" | "missing" | "openNow" | "watch" | "metrics" | "refusals";
type Cluster =
  | "reconfigure"
  | "keptGroups"
  | "checkReconfigurable"
  | "linkedParticipants"
  | "isDown"
  | "retireParticipant";

/** The parts of a server, and the calls between them, are named too, since released types have them. */
type Wiring =
  | (
      | "engine"
      | "sessions"
      | "groups"
      | "protocolSelector"
      | "queries"
      | "recent"
      | "checks"
      | "downNodes"
      | "resources"
    )
  | ("applied" | "notices" | "promises" | "runner" | "submits" | "interactive" | "keyed" | "clients" | "earlier")
  | ("open" | "openBlock" | "unusedIn" | "retire" | "admit")
  | ("onUp" | "onDown" | "onEnvelopes" | "onDiskSpace" | "onBranchesReport");

export type OfferedCoordinator = Pick<
  EmbeddedCoordinator,
  Transactions | Queries | Cluster | "drain" | "close" | Wiring
>;
