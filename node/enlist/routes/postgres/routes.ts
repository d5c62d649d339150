/** A PostgreSQL pool whose route is chosen for each transaction, by the kind of its ticket (docs/use/calls.md). */

import type { JoinedTransaction } from "../../../client/index.ts";
import { NemconError } from "../../../../runtime/base/errors/index.ts";
import { isSharedTicket } from "../../../../runtime/base/values/index.ts";
import { ComparedPool } from "../branch/comparison.ts";
import { branchOptions } from "../branch/session.ts";
import type { Gate } from "../../gate/gate.ts";
import type { EnlistOptions } from "../../options.ts";
import type { Lender, PartRoute } from "../../core/ports.ts";
import type { EnlistedPool, RouteScope } from "../../core/scope-ports.ts";
import { markUnverified } from "../../core/unverified.ts";
import { OwnConnections } from "./own-connections.ts";
import { samplePg } from "./sample.ts";
import { remedyOf, SecondCall } from "./second-call.ts";

export class PgRoutes implements EnlistedPool {
  readonly options: EnlistOptions;
  readonly gate: Gate;
  private readonly own: OwnConnections;
  /** null: the options allow no shared session. */
  private readonly shared: ComparedPool | null;

  constructor(lender: Lender, options: EnlistOptions) {
    this.options = options;
    this.own = new OwnConnections(lender, options);
    this.gate = this.own.gate;
    this.shared = remedyOf(options) === null ? new ComparedPool(lender, branchOptions(options), samplePg) : null;
  }

  async openRoute(scope: RouteScope): Promise<PartRoute> {
    const ticket = await scope.ticketFor(this);
    if (ticket === null || !isSharedTicket(ticket)) return this.own.open(scope, ticket, new SecondCall(scope, this));
    if (this.shared === null)
      throw new NemconError(
        "TICKET_REFUSED",
        `The calls of this transaction share a database session, which this service can't join. ${remedyOf(this.options)}`,
      );
    if (ticket === scope.ticket) await this.checkParticipant(scope);
    return this.shared.open(scope, ticket);
  }

  /** At any other participant, further calls would join on connections of their own, and miss this one's writes. */
  private async checkParticipant(scope: RouteScope): Promise<void> {
    const joined = await scope.transaction().catch((thrown: unknown) => Promise.reject(markUnverified(thrown)));
    const { participant } = joined as JoinedTransaction;
    if (participant !== this.options.participant)
      throw new NemconError(
        "TICKET_REFUSED",
        `This ticket is for ${participant}, but the service's option participant says ${this.options.participant}. The caller and the service must name the same participant.`,
      );
  }
}
