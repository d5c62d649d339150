/** The style sheet of the report. */

import { palette } from "../../runtime/api/http/index.ts";

export const styles = `${palette}
a{color:var(--focus)}
nav ol{columns:13rem;margin:16px 0 0;padding:10px 16px;list-style:none;background:var(--card);border-radius:12px;font-size:.875rem}
nav a{display:block;padding:3px 0;break-inside:avoid}
.heading{display:flex;justify-content:space-between;align-items:baseline;gap:16px}.heading a{font-size:.875rem}
#summary h2{margin-top:24px}
.conclusions{padding-left:1.2em;max-width:50rem}.conclusions li{margin:6px 0}
.matrix{width:100%;margin:16px 0 4px}
.matrix th{text-align:left;font-weight:600;padding:10px 10px 10px 0;vertical-align:top}
.matrix thead th{color:var(--soft);font-size:.875rem;padding:0 8px 8px 11px;vertical-align:bottom}
.matrix td{padding:8px;border:3px solid var(--paper);background:var(--card);border-radius:12px;vertical-align:top}
.matrix strong{display:block;font-size:1.3rem;line-height:1.2}
.matrix span{display:block;color:var(--soft);font-size:.75rem}
.matrix td:has(p){width:29%}.matrix p{margin:6px 0 0;font-size:.875rem;line-height:1.4;grid-column:1/-1}.primer{max-width:50rem}
em{display:block;font-style:normal;font-size:.8125rem;font-weight:600}.invalid{color:var(--bad)}.unknown{color:var(--unsure)}
.dot{display:inline-block;width:.7em;height:.7em;border-radius:50%;margin-right:.45em}
.charts{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,420px),1fr));gap:16px}
figure{margin:0}.chart{width:100%;height:auto;font-size:12px;fill:var(--soft)}
.chart path{fill:var(--curve);fill-opacity:.3;stroke:var(--curve)}.outage{fill:var(--outage)}
.figures{margin:12px 0;font-size:.875rem}
.figures th,.figures td{text-align:right;padding:5px 0 5px 14px;border-bottom:1px solid var(--faint)}
.figures th:first-child{text-align:left;padding-left:0}.figures td{white-space:nowrap}
details{margin:8px 0}summary{cursor:pointer;padding:4px 0}
.warning{border-left:4px solid var(--bad);background:var(--card);padding:8px 16px;margin:12px 0;border-radius:4px}
dl{display:grid;gap:8px 24px;grid-template-columns:repeat(auto-fit,minmax(min(100%,260px),1fr))}
.situation{grid-template-columns:repeat(auto-fit,minmax(min(100%,290px),1fr));font-size:.875rem;margin:16px 0 0}
.matrix small{font-size:.75rem;font-weight:400;color:var(--soft);white-space:nowrap}.matrix .side{color:inherit;font-size:.8125rem;white-space:normal}
.costs{width:100%}.costs td:last-child,.costs th:last-child{text-align:left;white-space:normal;min-width:16rem}
.totals th,.totals td{text-align:left}.totals td:first-child{padding-left:0}
dt{margin:0}dd{margin:0;overflow-wrap:anywhere}
@media (max-width:760px){main{padding:16px 12px 48px}nav ol{columns:2}
.matrix,.matrix tbody,.matrix tr,.matrix th{display:block}.matrix thead{display:none}.matrix th{padding:16px 0 4px}
.matrix td{display:grid;grid-template-columns:1fr auto;align-items:baseline;gap:0 8px;border-width:0 0 2px;border-radius:0;padding:5px 8px}
.matrix td::before{content:var(--name);font-size:.875rem}.matrix td:has(p){width:auto}.matrix td:empty{display:none}
.matrix strong{font-size:1rem;text-align:right}.matrix span,.matrix em{grid-column:1/-1;text-align:right}
.figures{font-size:.75rem}.figures th,.figures td{padding-left:9px}.figures thead th{font-weight:400}}
`;
