/** The colours and common rules of all pages, in light and dark mode. */

export const palette = `
:root{--paper:#fff;--card:#f6f8fb;--ink:#1c2333;--soft:#5b6578;--faint:#d5dbe5;--outage:#f1b8b04d;--bad:#b42318;--good:#0b7a4b;--unsure:#7a4d00;--focus:#1d5fd1;
--protocol-1:#1d5fd1;--protocol-2:#b54708;--protocol-3:#0b7a4b;--protocol-4:#7a3fd0;--protocol-5:#b5157a;--protocol-6:#0e7490;--protocol-7:#5b6578}
@media (prefers-color-scheme:dark){:root{--paper:#12161f;--card:#1a202c;--ink:#e4e8f0;--soft:#a3adbf;--faint:#343d4d;--outage:#ff7a6b2e;--bad:#ff8a7c;--good:#4cc07a;--unsure:#f0c674;--focus:#78a9ff;
--protocol-1:#78a9ff;--protocol-2:#ffa45c;--protocol-3:#4cc07a;--protocol-4:#b794f6;--protocol-5:#ff8ac7;--protocol-6:#4fc3dc;--protocol-7:#a3adbf}}
*{box-sizing:border-box}
body{margin:0;background:var(--paper);color:var(--ink);font:16px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,"Helvetica Neue",Arial,sans-serif}
main{max-width:1080px;margin:0 auto;padding:24px 16px 64px}
h1{font-size:clamp(1.5rem,5vw,2.1rem);line-height:1.2;margin:0 0 8px}
h2{font-size:1.3rem;margin:48px 0 4px}
p{margin:8px 0}.lead{max-width:46rem}.soft,dt,figcaption{color:var(--soft);font-size:.875rem}
.scroll{overflow-x:auto}
table{border-collapse:collapse;font-variant-numeric:tabular-nums}
`;

/** Of the live pages alone. */
export const liveStyle = `
h2{margin-top:32px}
a{color:var(--focus)}
nav{max-width:1080px;margin:0 auto;padding:16px 16px 0}
:focus-visible{outline:3px solid var(--focus);outline-offset:2px;border-radius:4px}
.warning{color:var(--bad)}
/* What goes on at the right fades out, where a browser can tell that it does. */
@property --fade{syntax:"<length>";inherits:false;initial-value:0px}
@keyframes fade{from{--fade:48px}to{--fade:0px}}
@supports (animation-timeline:scroll()){.scroll{mask-image:linear-gradient(to right,#000 calc(100% - var(--fade)),transparent);animation:fade linear;animation-timeline:scroll(self inline)}}
.tiles{display:grid;grid-template-columns:repeat(auto-fit,minmax(150px,1fr));gap:10px;margin:20px 0}
.tiles>div{background:var(--card);border-radius:12px;padding:10px 14px}
.tiles dd{margin:0;font-size:1.5rem;font-weight:650;font-variant-numeric:tabular-nums}
.chart{width:100%;height:auto;font-size:12px;fill:var(--soft)}.chart path{fill:var(--protocol-1);fill-opacity:.25;stroke:var(--protocol-1)}
.rows{width:100%}.rows th{text-align:left;color:var(--soft);font-weight:500;font-size:.875rem}
.rows th,.rows td{padding:6px 14px 6px 0;border-bottom:1px solid var(--faint);vertical-align:top}
.chips{list-style:none;display:flex;flex-wrap:wrap;gap:8px;padding:0}
.chips li{background:var(--card);border-radius:999px;padding:4px 14px}
`;
