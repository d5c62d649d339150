/** The contract in Node's parts on MySQL, which Prisma uses. */

import { mariadbPuppet } from "../../../contract/puppets/node.ts";
import { describeXa } from "../../../contract/xa.ts";

describeXa("node", "xa", "repeatable read", mariadbPuppet);
