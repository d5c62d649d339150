/**
 * Tells whether Express, Koa or Fastify has rendered an exception as a request's response. None of them shows that to a
 * middleware, so this file uses their private members.
 */

import { createRequire } from "node:module";
import { propertyOf } from "../properties.ts";
import { memberAt } from "./members.ts";

type Next = (error?: unknown) => unknown;
type HandleError = (this: object, error: unknown, request: object, response: object, next: Next) => unknown;
type Layers = Record<string, HandleError | undefined>;
type KoaMiddleware = (context: { readonly req: object }, next: unknown) => unknown;

/** The requests of `node:http` whose exceptions have reached an error handler. */
const failed = new WeakSet<object>();
const watched = new WeakSet<object>();
const LAYER_FILE = /[\\/](?:router[\\/]lib|express[\\/]lib[\\/]router)[\\/]layer\.js$/;

let hasSearched = false;

/**
 * To be called before the handler runs.
 *
 * @param subject the middleware's first argument @param reply its second
 * @returns what tells whether the response is that of an exception
 */
export function watchExceptions(request: object, subject: object, reply: object): () => boolean {
  const app = propertyOf(subject, "app");
  if (typeof app === "function") watchExpress(app);
  else if (Array.isArray(propertyOf(app, "middleware"))) watchKoa(propertyOf(app, "middleware") as KoaMiddleware[]);
  else if (!hasSearched) watchLoadedExpress();
  return () => failed.has(request) || hasFastifyFailed(reply);
}

/** Express 4 throws at the member `router`. */
function watchExpress(app: object): void {
  const [layer] = (memberAt(app, "_router.stack") ?? memberAt(app, "router.stack") ?? []) as object[];
  if (layer !== undefined) watchLayers(Object.getPrototypeOf(layer) as Layers);
}

/** For an application that `node:http` calls after the middleware, when its request does not name it yet. */
function watchLoadedExpress(): void {
  hasSearched = true;
  for (const [file, loaded] of Object.entries(createRequire(process.execPath).cache))
    if (LAYER_FILE.test(file)) watchLayers(memberAt(loaded?.exports, "prototype") as Layers | undefined);
}

/** An error handler that calls `next` without an error has recovered. */
function watchLayers(layers: Layers | undefined): void {
  if (layers === undefined || watched.has(layers)) return;
  watched.add(layers);
  const name = "handleError" in layers ? "handleError" : "handle_error";
  const handle = layers[name];
  layers[name] = function (error, request, response, next) {
    failed.add(request);
    return handle?.call(this, error, request, response, (passed) => {
      if (!passed) failed.delete(request);
      return next(passed);
    });
  };
}

/** The error handler may come before or after nemcon's middleware. Koa looks each one up in this list when its turn comes. */
function watchKoa(all: KoaMiddleware[]): void {
  for (const [at, middleware] of all.entries()) {
    if (watched.has(middleware)) continue;
    const watching: KoaMiddleware = async (context, next) => {
      try {
        return await middleware(context, next);
      } catch (thrown) {
        failed.add(context.req);
        throw thrown;
      }
    };
    watched.add((all[at] = watching));
  }
}

/** Fastify sets this member before it calls the first error handler. */
function hasFastifyFailed(reply: object): boolean {
  return (
    "raw" in reply &&
    Object.getOwnPropertySymbols(reply).some(
      (key) => key.description === "fastify.reply.nextErrorHandler" && Reflect.get(reply, key) !== undefined,
    )
  );
}
