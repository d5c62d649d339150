/** The packages for Rails and Laravel behind their proxies: sessions, rate limits, migrations, and an orderly stop. */

import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import Database from "better-sqlite3";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { commandOf, FRAMEWORKS, isFrameworkMissing, type Framework } from "../../support/frameworks/launch.ts";
import { byTier } from "../../support/counts.ts";
import { isMissing, startServer, type DatabaseServer } from "../../support/database-servers.ts";
import { eventually } from "../../support/processes/processes.ts";
import { at, placesFor, Sidecars, type Place, type Sidecar } from "../../support/processes/sidecars.ts";

interface Setting {
  readonly name: string;
  readonly framework: Framework;
  readonly kind: "postgres" | "sqlite";
  readonly sessions: "server" | "database";
}

const SOME = [
  ["postgres", "server"],
  ["sqlite", "database"],
] as const;
const ALL = [...SOME, ["postgres", "database"], ["sqlite", "server"]] as const;
const SHOPS: readonly Setting[] = FRAMEWORKS.flatMap((framework) =>
  byTier<readonly (typeof ALL)[number][]>({ quick: SOME, ci: SOME, soak: ALL }).map(([kind, sessions]) => ({
    name: `${framework}_${kind}_${sessions}`,
    framework,
    kind,
    sessions,
  })),
);
const STOCK: Setting = { name: "stock", framework: "laravel", kind: "sqlite", sessions: "server" };
const TABLES = [
  "CREATE TABLE orders (name text)",
  "CREATE TABLE stock (id integer PRIMARY KEY, free integer)",
  "INSERT INTO stock VALUES (1, 0)",
];

/** A client that keeps its cookies, and follows no redirect. */
class Visitor {
  private readonly origin: string;
  private readonly cookies: Map<string, string>;
  private token = "";

  constructor(origin: string, cookies = new Map<string, string>()) {
    this.origin = origin;
    this.cookies = cookies;
  }

  /** Another client with the cookies that this one has now. */
  copy(): Visitor {
    return new Visitor(this.origin, new Map(this.cookies));
  }

  async fillCart(): Promise<this> {
    await this.send("/shop/add");
    await this.look();
    return this;
  }

  /** @returns the size of the cart, and the flash message */
  async look(): Promise<string> {
    const { text } = await this.send("/shop");
    this.token = /token" value="(.*?)"/.exec(text)?.[1] ?? "";
    return /"cart">(\d+).*"message">(.*?)</.exec(text)?.slice(1).join(" ").trim() ?? text;
  }

  async order(steps: readonly string[], path = "/orders/shop"): Promise<number> {
    const form = { steps: JSON.stringify(steps), _token: this.token, authenticity_token: this.token };
    return (await this.send(path, { method: "POST", body: new URLSearchParams(form) })).status;
  }

  private async send(path: string, init: RequestInit = {}): Promise<{ status: number; text: string }> {
    const headers = { Cookie: [...this.cookies.values()].join("; ") };
    const response = await fetch(this.origin + path, { ...init, headers, redirect: "manual" });
    for (const cookie of response.headers.getSetCookie())
      this.cookies.set(cookie.split("=")[0]!, cookie.split(";")[0]!);
    return { status: response.status, text: await response.text() };
  }
}

describe.skipIf(isMissing("postgres") || FRAMEWORKS.some(isFrameworkMissing))("a shop", () => {
  const group = new Sidecars();
  const sidecars = new Map<string, Sidecar>();
  let places: Record<string, Place>;
  let postgres: DatabaseServer;

  const folderOf = ({ name }: Setting): string => join(group.directory, `${name}-application`);
  const fileOf = (setting: Setting): string => join(folderOf(setting), "shop.db");
  const logOf = (setting: Setting): string =>
    readFileSync(join(folderOf(setting), "service.log"), { encoding: "utf8", flag: "a+" });

  /** @returns the first value of the statement's result */
  async function run(setting: Setting, sql: string): Promise<string> {
    if (setting.kind === "postgres") return String((await postgres.sql(setting.name, sql))[0]?.[0]);
    const database = new Database(fileOf(setting));
    try {
      const statement = database.prepare(sql);
      return String(statement.reader ? statement.pluck().get() : statement.run().changes);
    } finally {
      database.close();
    }
  }

  async function start(setting: Setting): Promise<void> {
    const { name, framework, kind, sessions } = setting;
    const place = places[name]!;
    mkdirSync(folderOf(setting));
    if (kind === "postgres") await postgres.create(name, ...TABLES);
    else new Database(fileOf(setting)).exec(TABLES.join(";")).close();
    const database = kind === "postgres" ? postgres.urlOf(name) : fileOf(setting);
    const application = ["env", "-C", folderOf(setting), ...commandOf(framework, database, place.application)];
    const sidecar = group.add(place, {
      database,
      callees: setting === STOCK ? {} : { stock: places["stock"]!.front },
      args: [
        "--atomic",
        "/orders",
        "--atomic-attempts=1000",
        "--atomic-timeout-ms",
        "60s",
        "--times-stop-ms",
        "60s",
        "--",
        ...application,
      ],
      env: {
        SESSIONS: sessions,
        LIMITER: "database",
        CACHE_DATABASE: "1",
        ...(kind === "postgres" && { PERSISTENT: "1" }),
      },
    });
    sidecars.set(name, sidecar);
    await sidecar.start();
    await eventually(
      () => `${name} answers\n${sidecar.said}`,
      () => answers(place.front),
    );
  }

  const answers = (port: number): Promise<boolean> =>
    fetch(`${at(port)}/health`).then(
      async (response) => (await response.text(), response.ok),
      () => false,
    );

  beforeAll(async () => {
    const settings = [...SHOPS, STOCK];
    [places, postgres] = await Promise.all([
      placesFor(settings.map(({ name }) => name)),
      startServer("postgres"),
      group.start(),
    ]);
    await Promise.all(settings.map(start));
  });

  afterAll(async () => {
    await Promise.all(group.all.map((sidecar) => sidecar.kill("SIGTERM")));
    await Promise.all([group.close(), postgres.close()]);
  });

  describe.for(SHOPS)("of $framework on $kind, with sessions in the $sessions", (shop) => {
    const place = (): Place => places[shop.name]!;
    const visitor = (): Promise<Visitor> => new Visitor(at(place().front)).fillCart();
    const logs = (text: string) =>
      eventually(
        () => `${text} is in the log\n${logOf(shop)}`,
        async () => logOf(shop).includes(text),
      );
    const timesLogged = (text: string): number => logOf(shop).split(text).length - 1;

    async function post(steps: readonly string[], path = "/orders"): Promise<number> {
      const init = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ steps }) };
      const response = await fetch(at(place().front) + path, init);
      await response.arrayBuffer();
      return response.status;
    }

    /** An order with a row in the shop and one in the stock, and a step that waits until the test lets it go on. */
    function newOrder() {
      const name = randomUUID();
      const insert = `INSERT INTO orders VALUES ('${name}')`;
      const reserve = JSON.stringify({ steps: [insert, "UPDATE stock SET free = free - 1 WHERE id = 1"] });
      const file = join(folderOf(shop), name);
      const count = `SELECT count(*) FROM orders WHERE name = '${name}'`;
      return {
        name,
        steps: [insert, `CALL ${at(place().calls["stock"])}/reserve ${reserve}`],
        wait: `WAIT ${file}`,
        goOn: () => writeFileSync(file, ""),
        rows: async () => `${await run(shop, count)} ${await run(STOCK, count)}`,
      };
    }

    /** The first run succeeds, and then loses at the stock's vote. @returns the status that the client gets */
    async function sendWithRerun(order: ReturnType<typeof newOrder>, send: (steps: string[]) => Promise<number>) {
      const status = send([...order.steps, `LOG run of ${order.name}`, order.wait]);
      await logs(`run of ${order.name}`);
      await run(STOCK, "UPDATE stock SET free = free + 100 WHERE id = 1");
      order.goOn();
      await status;
      expect(timesLogged(`run of ${order.name}`)).toBe(2);
      return status;
    }

    test.for([[["EMPTY CART"]], [["EMPTY CART", "RENEW"]]])(
      "a rerun finds the session as it was before %j",
      async ([changes]) => {
        const [anna, order] = [await visitor(), newOrder()];
        const status = await sendWithRerun(order, (steps) => anna.order([...changes!, ...steps]));
        expect([status, await anna.look(), await order.rows()]).toEqual([302, "0 Placed.", "1 1"]);
      },
    );

    test.for(["REFUSE", "REJECT"])(
      "%s after a call shows its message, keeps the cart, and leaves no row",
      async (step) => {
        const [anna, order] = [await visitor(), newOrder()];
        expect(await anna.order([...order.steps, `${step} Sold out.`])).toBe(302);
        expect([await anna.look(), await anna.look(), await order.rows()]).toEqual(["1 Sold out.", "1", "0 0"]);
      },
    );

    test.for([
      ["commit", [], "1 Placed."],
      ["abort", ["REFUSE Sold out."], "1 Sold out."],
    ] as const)("a renewed session replaces the old one, after each decision: %s", async ([, ending, page]) => {
      const anna = await visitor();
      const before = anna.copy();
      expect(await anna.order(["RENEW", ...ending])).toBe(302);
      expect([await anna.look(), await before.look()]).toEqual([page, "0"]);
    });

    test.for(["RAISE", "STATUS 500", "TRY END"])("the 5xx after %s leaves the session as it was", async (step) => {
      const anna = await visitor();
      const before = anna.copy();
      expect(await anna.order(["EMPTY CART", "RENEW", step])).toBeGreaterThanOrEqual(500);
      expect([await before.look(), await anna.look()]).toEqual(["1", "1"]);
    });

    test.runIf(shop.kind === "sqlite" && shop.sessions === "database")(
      "a session is written after an abort although another transaction holds its table",
      async () => {
        const [anna, bob, refused, order] = [await visitor(), await visitor(), newOrder(), newOrder()];
        const late = [`HANDLED LOG end of ${refused.name}`, `HANDLED ${refused.wait}`];
        const annas = anna.order(["RENEW", ...late, "REFUSE Sold out."]);
        await logs(`end of ${refused.name}`);
        const bobs = bob.order([...order.steps, `LOG run of ${order.name}`, order.wait]);
        await logs(`run of ${order.name}`);
        // Without the stock's vote, the shop's participant stays prepared. It gives up SQLite's lock after a second.
        const stock = sidecars.get("stock")!.running!.child;
        stock.kill("SIGSTOP");
        try {
          order.goOn();
          await expect.poll(() => run(shop, "SELECT count(*) FROM nemcon_held")).not.toBe("0");
          await sleep(1_200);
          refused.goOn();
          await sleep(300);
        } finally {
          stock.kill("SIGCONT");
        }
        expect([await annas, await bobs, await anna.look()]).toEqual([302, 302, "1 Sold out."]);
      },
    );

    test("an exception that a redirect outside the controller renders undoes the call", async () => {
      const [anna, order] = [await visitor(), newOrder()];
      expect([await anna.order([...order.steps, "ESCAPE"]), await order.rows()]).toEqual([302, "0 0"]);
      expect(await anna.order(["ESCAPE"])).toBe(302);
    });

    test("the session is saved, and the client answered, before other work that follows the response", async () => {
      const [anna, order] = [await visitor(), newOrder()];
      const terminable = shop.framework === "laravel" ? [`TERMINABLE ${order.wait}`] : [];
      const status = await anna.order(["EMPTY CART", `AFTER COMMIT ${order.wait}`, ...terminable]);
      const page = await anna.look();
      order.goOn();
      expect([status, page]).toEqual([302, "0 Placed."]);
    });

    test.runIf(shop.framework === "laravel" && shop.kind === "postgres")(
      "a route that blocks keeps the session's lock until the session is saved",
      async () => {
        const [anna, order] = [await visitor(), newOrder()];
        const click = (...steps: string[]) =>
          anna.order([order.steps[0]!, "EMPTY CART", ...steps], "/orders/shop/blocking");
        // The first click's response is late, so the second one has time for a free lock.
        const first = click(`LOG run of ${order.name}`, "HANDLED SLEEP 500");
        await logs(`run of ${order.name}`);
        expect([await click(), await first, await order.rows()]).toEqual([302, 302, "1 0"]);
      },
    );

    test.runIf(shop.framework === "laravel")(
      "a rate limit counts a request once, whether it aborts or runs again",
      async () => {
        const guess = (steps: readonly string[]) => post(steps, "/orders/limited");
        const statuses = [
          await sendWithRerun(newOrder(), guess),
          await guess([...newOrder().steps, "STATUS 422"]),
          await guess(["RAISE"]),
          await guess([]),
        ];
        expect(statuses).toEqual([200, 422, 500, 429]);
      },
    );

    test.runIf(shop.framework === "laravel")("a rate limit also counts the aborted requests of a callee", async () => {
      await run(STOCK, "DELETE FROM cache");
      const counted = () => run(STOCK, "SELECT value FROM cache WHERE key NOT LIKE '%:timer'");
      expect(await post([`CALL ${at(place().calls["stock"])}/orders/limited {"steps":[]}`, "STATUS 422"])).toBe(422);
      await expect.poll(counted).toBe("i:1;");
    });

    test("a connection named cache commits alone on the same database of a server, and is refused on a file", async () => {
      const order = newOrder();
      const status = await post([`CACHE ${order.steps[0]}`, "STATUS 503"]);
      expect([status, await order.rows()]).toEqual(shop.kind === "postgres" ? [503, "1 0"] : [500, "0 0"]);
    });

    test.runIf(shop.kind === "postgres")("a new column fails no request, and runs none again", async () => {
      const mark = `LOG ${randomUUID()}`;
      const saveAtOnce = (ids: readonly number[]) =>
        Promise.all(ids.map((id) => post([mark, "BEGIN", `SAVE ${id} 1`, "COMMIT", "SLEEP 100"])));
      await saveAtOnce([11, 12, 13]);
      await run(shop, "ALTER TABLE stock ADD colour text");
      expect(await saveAtOnce([11, 12, 13])).toEqual([200, 200, 200]);
      expect(timesLogged(mark.slice(4))).toBe(6);
    });

    test.runIf(shop.kind === "postgres" && shop.framework === "rails")(
      "a statement that is prepared all the same is prepared again after a new column",
      async () => {
        expect(await post(["FIBER SAVE 14 1"])).toBe(200);
        await run(shop, "ALTER TABLE stock ADD weight integer");
        expect(await post(["FIBER SAVE 14 1"])).toBe(200);
      },
    );

    // It ends the application, as the next test does, so each of Rails' shops has one of them.
    const restarts = shop.framework === "rails" && shop.kind === "sqlite";
    test.runIf(restarts)("a restart of Puma waits for the work after a decision", async () => {
      const order = newOrder();
      expect(await post([`AFTER COMMIT ${order.wait}`, `MAIL mail of ${order.name}`])).toBe(200);
      const restarted = post([`LOG restart of ${order.name}`, "EXEC"], "/plain").catch(() => null);
      await logs(`restart of ${order.name}`);
      await answers(place().application);
      order.goOn();
      await restarted;
      expect(timesLogged(`mail of ${order.name}`)).toBe(1);
    });

    test.skipIf(restarts)("a stop of the sidecar waits for the work after a decision", async () => {
      const order = newOrder();
      expect(await post([`AFTER COMMIT ${order.wait}`, `MAIL mail of ${order.name}`])).toBe(200);
      const stopped = sidecars.get(shop.name)!.kill("SIGTERM");
      await eventually("the proxy has closed", async () => !(await answers(place().front)));
      await sleep(300);
      const isRunning = (await answers(place().application)) && timesLogged("The application ends.") === 0;
      order.goOn();
      await stopped;
      expect([isRunning, timesLogged(`mail of ${order.name}`)]).toEqual([true, 1]);
    });
  });
});
