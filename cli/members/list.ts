/** Asks a coordinator for the members, and shows them. */

import type * as proto from "../../proto/gen/index.ts";
import { exit } from "../../runtime/base/errors/index.ts";
import { call, OperatorStub } from "../../runtime/net/grpc/index.ts";
import { table } from "../output.ts";
import type { Shell } from "../shell.ts";

export interface MembersOptions {
  readonly coordinator: string;
  readonly after?: string;
  readonly waitMs: number;
}

const ANSWER_MS = 10_000;

export async function listMembers(
  shell: Shell,
  { coordinator: address, after = "", waitMs }: MembersOptions,
): Promise<void> {
  const { output, signal } = shell;
  const stub = new OperatorStub(address);
  const asked = call<proto.ListMembersResponse__Output>(
    { address, signal, option: "--coordinator" },
    ANSWER_MS + (after === "" ? 0 : waitMs),
    (options, done) => stub.ListMembers({ after, waitMs }, options, done),
  );
  const { version, members, peers, coordinators } = await output
    .progress(`waiting for ${address}`, asked)
    .finally(() => stub.close());
  if (output.json)
    output.document({
      version,
      members: members.map((member) => ({ ...member })),
      peers: peers.map(({ name, role, address: at, holder, zone, up }) => ({
        name,
        role,
        address: at,
        holder,
        zone,
        up,
      })),
      coordinators: coordinators.map(({ name, role, address: at, up }) => ({ name, role, address: at, up })),
    });
  else {
    const rows = [...coordinators, ...members, ...peers].map((each) =>
      [each.name, each.role, each.up ? "up" : "down", each.address, each.zone, each.state, each.holder].map(
        (text) => text || "-",
      ),
    );
    output.answer(table(["NAME", "ROLE", "HEALTH", "ADDRESS", "ZONE", "STATE", "HOLDER"], rows));
  }
  shell.exitCode = exit.done;
}
