/** Programs that load the installed package as services are built and tested: package.test.ts runs them. */

/** Loads the library in both ways, and passes values and errors between them. It prints `BOTH_WAYS_PRINTS`. */
export const bothWays = {
  "required.cjs": 'module.exports = { ...require("nemcon"), orm: require("nemcon/orm") };',
  "both.mjs": `import { connect, NemconError, TransactionAborted } from "nemcon";
    import required from "./required.cjs";
    const client = connect(process.argv[2]);
    const work = async (tx) => {
      const result = await tx.on("bank-a").sql("SELECT typeof(?), ?", [required.real(1), required.decimal("1.5")]);
      const refused = await Promise.resolve().then(() => required.orm.enlist({})).catch((error) => error);
      console.log(...result.rows[0], result instanceof required.Result, refused instanceof NemconError);
      console.log(refused instanceof TransactionAborted, refused instanceof class extends NemconError {});
      throw new required.TransactionAborted(await tx.abort());
    };
    client.transact(work).then(({ reason }) => console.log(reason)).finally(() => client.close());`,
};
export const BOTH_WAYS_PRINTS = "real 1.5 true true\nfalse false\nCANCELLED\n";

/** From a worker's second file on, better-sqlite3 throws errors of the first file's realm. */
export const JEST_FILE = `
  const { connect, NemconError } = require("nemcon");
  const { embed } = require("nemcon/embedded");
  const { enlist } = require("nemcon/orm");
  const { simulatedCluster } = require("nemcon/testing");
  const Database = require("better-sqlite3");

  const schema = "CREATE TABLE t (n CHECK (n > 0))";
  const insert = (...parameters) => ({
    branches: [{ participant: "shop", operations: [{ sql: "INSERT INTO t VALUES (?)", parameters }] }],
  });

  test("the entries load", () => {
    expect(() => enlist({})).toThrow(NemconError);
    expect(require("nemcon/participant").serveParticipant).toBeDefined();
  });

  test("a simulated cluster knows SQLite's errors", async () => {
    const cluster = await simulatedCluster({ participants: { shop: schema } });
    expect((await cluster.until(cluster.client.submit(insert(0)))).reason).toBe("CONSTRAINT");
    expect((await cluster.until(cluster.client.submit(insert(1, 2)))).reason).toBe("STATEMENT_FAILED");
    cluster.close();
  }, 300000);

  test("an embedded cluster serves a client and its page", async () => {
    new Database(__filename + ".db").exec(schema).close();
    const embedded = await embed({
      directory: __filename + ".data",
      participants: { shop: __filename + ".db" },
      coordinator: { listen: "127.0.0.1:0" },
    });
    const client = connect(embedded.address);
    try {
      expect((await client.submit(insert(Buffer.from("a")))).kind).toBe("committed");
      await expect(client.query("nobody", "SELECT 1")).rejects.toBeInstanceOf(NemconError);
      await expect(client.query("shop", "SELECT ?", [structuredClone(new Date(0))])).rejects.toThrow("for dates");
      for (const name of ["preact", "hooks"])
        expect(await (await fetch("http://" + embedded.address + "/pages/" + name + ".mjs")).text()).toMatch(/export ?\\{/);
    } finally {
      client.close();
      await embedded.close();
    }
  }, 300000);
`;

/** The expected errors show that the types have not become `any`. */
export const TYPED_FILE = `
  import { connect } from "nemcon";
  import { embed } from "nemcon/embedded";
  import { enlist } from "nemcon/orm";
  import { serveParticipant } from "nemcon/participant";
  import { simulatedCluster } from "nemcon/testing";

  export const client = connect();
  // @ts-expect-error
  enlist({}, { client }).transact((tx) => tx.on(1));
  // @ts-expect-error
  export const others: number[] = [embed, serveParticipant, simulatedCluster].slice();
`;

/** Jest's file for the fixture of enlisted services. The same key runs in both tests, since the cluster is reset. */
export const JEST_FIXTURE_FILE = `
  const { enlist } = require("nemcon/orm");
  const { testCluster } = require("nemcon/testing");
  const { Pool } = require("pg");

  const database = process.env.TEST_DATABASE_URL;
  const pool = new Pool({ connectionString: database });
  const stock = require("node:http").createServer(({ url }, response) => response.writeHead(Number(url.slice(1))).end());
  let cluster, service, origin;
  jest.setTimeout(300000);

  beforeAll(async () => {
    await new Promise((resolve) => stock.listen(0, "127.0.0.1", resolve));
    origin = "http://127.0.0.1:" + stock.address().port;
    cluster = await testCluster({ participants: { orders: database }, stubs: ["stock"] });
    service = enlist(pool, { client: cluster.client, participant: "orders", services: { [origin]: "stock" } });
  });
  beforeEach(() => cluster.reset().then(() => pool.query("TRUNCATE orders")));
  afterAll(() => Promise.all([cluster.close(), pool.end(), stock.close()]));

  test.each([[200, "committed", 1], [500, "aborted", 0]])("a stub answers %s", async (status, kind, rows) => {
    const order = () => pool.query("INSERT INTO orders VALUES (1)").then(() => fetch(origin + "/" + status)).then(() => null);
    expect((await service.transact(order, { key: "order-1" })).kind).toBe(kind);
    expect((await pool.query("TABLE orders")).rowCount).toBe(rows);
  });
`;
