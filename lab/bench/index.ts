/** Public API of the benchmarks. `sqlite/`, `postgres/`, `replicas/`, `shop/`, `production/`, `tpcc/` and `events/` each define one, and share the other folders. */

export { eventsBenchmark } from "./events/benchmark.ts";
export { runBenchmark, type Benchmark } from "./harness/run.ts";
export { postgresBenchmark } from "./postgres/benchmark.ts";
export { productionBenchmark } from "./production/benchmark.ts";
export { replicasBenchmark } from "./replicas/benchmark.ts";
export { pageOf } from "./report/page.ts";
export { contentsOf, type BenchReport, type ReportContents } from "./report/report.ts";
export { roughTime } from "../index.ts";
export { shopBenchmark } from "./shop/benchmark.ts";
export { hasOrmPackages } from "./sqlite/application/packages.ts";
export { sqliteBenchmark } from "./sqlite/benchmark.ts";
export { tpccBenchmark } from "./tpcc/benchmark.ts";
