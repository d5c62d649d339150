/** Public API of this folder. */

export * from "./counts.ts";
export * from "./diagram/diagram.ts";
export type * from "./diagram/row.ts";
export * from "./diagram/svg.ts";
export * from "./diagram/text.ts";
export { escaped } from "./diagram/svg-shapes.ts";
export { diagramStyle } from "./diagram/svg-style.ts";
export * from "./event.ts";
export * from "./merge.ts";
