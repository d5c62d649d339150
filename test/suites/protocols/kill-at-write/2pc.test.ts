import { killAtWrites } from "./points.ts";

killAtWrites("2pc");
