import { killAtWrites } from "./points.ts";

killAtWrites("paxos-commit");
