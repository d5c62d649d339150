/** Serves pages: an HTML document, and the modules of its script as they are. Browsers load modules themselves. */

import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire, stripTypeScriptTypes } from "node:module";
import { Hono } from "hono";
import { liveStyle, palette } from "./page-style.ts";

export interface WebPage {
  readonly title: string;
  /** The module in `pages/` that draws it, without its extension. */
  readonly script: string;
  /** Above the page; null: none. */
  readonly link?: { readonly url: string; readonly text: string } | null;
  /** More rules. */
  readonly style?: string;
}

const folder = new URL("./pages/", import.meta.url);
const extension = import.meta.url.endsWith(".ts") ? ".ts" : ".js";
/** By the name under which a page asks for it. */
const libraries: Readonly<Record<string, string>> = { "preact.mjs": "preact", "hooks.mjs": "preact/hooks" };
const imports = Object.fromEntries(Object.entries(libraries).map(([file, name]) => [name, `/pages/${file}`]));
const importMap = JSON.stringify({ imports });
const importMapHash = createHash("sha256").update(importMap).digest("base64");
const policy = `default-src 'self'; style-src 'unsafe-inline'; img-src data:; script-src 'self' 'sha256-${importMapHash}'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'`;

/** Pages by their paths, and their modules below `/pages/`. */
export function pageEndpoints(pages: Readonly<Record<string, WebPage>>): Hono {
  const all = readdirSync(folder, { recursive: true, encoding: "utf8" }).map((file) => file.replaceAll("\\", "/"));
  const files = new Set(all.filter((file) => file.endsWith(extension)));
  const endpoints = new Hono();
  for (const [path, page] of Object.entries(pages))
    endpoints.get(path, (context) => context.html(documentOf(page), 200, { "Content-Security-Policy": policy }));
  return endpoints.on("GET", ["/pages/:file", "/pages/console/:file"], (context) => {
    const file = context.req.path.slice("/pages/".length);
    const library = Object.hasOwn(libraries, file) ? libraries[file] : undefined;
    if (library === undefined && !files.has(file)) return context.notFound();
    const source = library === undefined ? new URL(file, folder) : createRequire(import.meta.url).resolve(library);
    const text = readFileSync(source, "utf8");
    const script = file.endsWith(".ts") ? stripTypeScriptTypes(text) : text;
    return context.body(script, 200, {
      "Content-Type": "text/javascript; charset=utf-8",
      "Cache-Control": "no-cache",
    });
  });
}

function documentOf({ title, script, link = null, style = "" }: WebPage): string {
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width,initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title}</title>
<link rel="icon" href="data:,">
<style>${palette}${liveStyle}${style}</style>
<script type="importmap">${importMap}</script>
<script type="module" src="/pages/${script}${extension}"></script>
</head>
<body>${link === null ? "" : `<nav aria-label="nemcon dev"><a href="${link.url}">${link.text}</a></nav>`}<main><noscript>This page needs JavaScript. nemcon tx list shows transactions without it.</noscript></main></body>
</html>
`;
}
