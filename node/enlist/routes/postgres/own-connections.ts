/** The route `own`: each part takes a connection of the service's pool, joins on it, and prepares it. */

import type { NemconError } from "../../../../runtime/base/errors/index.ts";
import { propertyOf } from "../../properties.ts";
import { OtherParts, type TextQuery } from "../../other-parts.ts";
import type { Gate } from "../../gate/gate.ts";
import { GatedPool } from "../gated-pool.ts";
import { invalid, type EnlistOptions, type IsolationName } from "../../options.ts";
import { markOutage } from "../../core/outage.ts";
import type { Lender, PartRoute } from "../../core/ports.ts";
import type { RouteScope } from "../../core/scope-ports.ts";
import { EndOfTransactionCache } from "./catalog.ts";
import { PgDecisions, type AskedPart } from "./decisions.ts";
import { textRows, type PgConnection } from "./driver.ts";
import { join } from "./join.ts";
import { OverlappedPrepares } from "./overlapped-prepares.ts";
import { OwnRoute } from "./own-route.ts";
import type { SecondCall } from "./second-call.ts";

/** The end of a part's last statement, for the COMMIT of an ORM. No service has the connection after that statement here. */
const FOR_COMMIT = "; BEGIN READ ONLY";

export class OwnConnections {
  readonly gate: Gate;
  private readonly options: EnlistOptions;
  private readonly lender: Lender;
  private readonly catalog = new EndOfTransactionCache();
  private readonly decisions: PgDecisions;
  private readonly overlapped = new OverlappedPrepares();
  private readonly pool: GatedPool;

  constructor(lender: Lender, options: EnlistOptions) {
    this.pool = new GatedPool(lender, options);
    this.gate = this.pool.gate;
    this.lender = lender;
    this.options = options;
    this.decisions = new PgDecisions(lender);
  }

  /** A pool that can't get a ticket has a read-only part. */
  async open(scope: RouteScope, ticket: string | null, secondCall: SecondCall): Promise<PartRoute> {
    const connection = (await this.pool.take(scope)) as PgConnection;
    let onError = (error: unknown): void => void scope.fail(markOutage(error));
    const give = this.listening(connection, (error) => onError(error));
    let mustDiscard = false;
    const rollBack = (): Promise<void> =>
      connection.query("ROLLBACK").then(
        () => give(mustDiscard),
        () => give(true),
      );
    try {
      const { isolation, independentCalls = false, guard: hasGuard = true } = this.options;
      const schema = await this.catalog.get(connection);
      const joinedMs = performance.now();
      const [level, number = "", last = ""] = await join(connection, ticket, isolation);
      const asked: AskedPart = { number, joinedMs, isDurable: true };
      const query: TextQuery = async (sql, value) => String(await textRows(connection, sql, [value]));
      const others = ticket === null || independentCalls ? null : new OtherParts(query, last);
      await others?.noteEarlier(secondCall.canShare);
      const endFailed = async (): Promise<void> => {
        const unseen = others && (await secondCall.unseenInFailure(others));
        await rollBack();
        if (unseen !== null) await secondCall.refuse(unseen);
        else if (others !== null) await secondCall.reportCancelledWait();
      };
      const end = async (owed: readonly string[], isDiscarded: boolean, mayFail: boolean): Promise<void> => {
        mustDiscard = isDiscarded;
        if (scope.failure !== null) return endFailed();
        const ending = last.includes(FOR_COMMIT) ? [last.replace(FOR_COMMIT, "")] : [last, "COMMIT"];
        const fail = async (thrown: unknown): Promise<never> => {
          await rollBack();
          throw propertyOf(thrown, "code") === "0A000" ? cannotPrepare(thrown as Error) : thrown;
        };
        const part = { scope, ticket, others, secondCall, level, schema };
        const unseenBefore = await unseenInEarlier(others, secondCall).catch(fail);
        const checks = unseenBefore === null && !isDiscarded && !mayFail ? this.overlapped.checksBefore(part) : null;
        if (checks !== null) {
          // The part may be prepared all the same, and only the coordinator knows.
          onError = () => undefined;
          const prepared = connection.query([...owed, ...checks, ...ending].join("; ")).then(() => give(false), fail);
          asked.isDurable = prepared.then(
            () => true,
            () => false,
          );
          return this.overlapped.follow(scope, prepared);
        }
        const unseen =
          unseenBefore ??
          (await prepare(connection, [...owed, ...ending], others, scope.mayHaveInvited, secondCall).catch(fail));
        if (unseen === null) return give(isDiscarded);
        await rollBack();
        await secondCall.refuse(unseen);
      };
      const hasCommitted =
        ticket === null ? null : (): Promise<boolean> => this.decisions.hasCommitted(asked, scope.transactionId);
      return new OwnRoute({
        scope,
        connection,
        schema,
        isolation: level as IsolationName,
        hasGuard,
        end,
        hasCommitted,
      });
    } catch (thrown) {
      await rollBack();
      throw thrown;
    }
  }

  /** A pool does not listen to a lent client, whose error would end the process. @returns what gives it back */
  private listening(connection: PgConnection, onError: (error: unknown) => void): (isBroken: boolean) => void {
    connection.on("error", onError);
    return (isBroken) => {
      if (!isBroken) connection.off("error", onError);
      this.lender.give(connection, isBroken);
    };
  }
}

/** @returns a table in which the part has missed the changes or locks of an earlier part; null: none */
async function unseenInEarlier(others: OtherParts | null, { skippedLock }: SecondCall): Promise<string | null> {
  return (await others?.sharedWithEarlier()) ?? skippedLock(others);
}

/**
 * A scope that may have invited others, or can share, reports to the coordinator, so its failure still aborts after the PREPARE.
 *
 * @returns a table in which it has missed another part's changes, or the reverse; null: it is prepared
 */
async function prepare(
  connection: PgConnection,
  statements: readonly string[],
  others: OtherParts | null,
  mayHaveInvited: boolean,
  { canShare, hasRead }: SecondCall,
): Promise<string | null> {
  if (others === null || !(mayHaveInvited || canShare)) return connection.query(statements.join("; ")).then(() => null);
  const results = [await connection.query([...statements, others.listing].join("; "))].flat();
  return others.sharedWithLater(results.at(-1)?.rows.length, mayHaveInvited, hasRead);
}

function cannotPrepare({ message }: Error): NemconError {
  const remedy = message.includes("NOTIFY") ? " See docs/use/brokers.md#what-cant-be-recorded." : "";
  return invalid(
    `PostgreSQL can't prepare the work of this request for its caller's transaction: ${message}.${remedy}`,
  );
}
