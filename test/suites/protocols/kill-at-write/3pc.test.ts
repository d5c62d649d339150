import { killAtWrites } from "./points.ts";

killAtWrites("3pc");
