/** The rules of the console's pages, beside those of page-style.ts. */

export const consoleStyle = `
main{overflow-wrap:anywhere;padding-top:12px}
h1{font-size:clamp(1.3rem,4.5vw,1.9rem)}h1:focus-visible,[role=status]:focus-visible{outline:none}
h1.good{color:var(--good)}h1.bad{color:var(--bad)}
code,.id{font-family:ui-monospace,SFMono-Regular,Menlo,Consolas,monospace}code,a.id{font-size:.85rem}
.bar{display:flex;flex-wrap:wrap;gap:8px 24px;align-items:center;justify-content:space-between;padding-bottom:10px;margin-bottom:20px;border-bottom:1px solid var(--faint)}
.bar nav{display:flex;flex-wrap:wrap;gap:4px 18px;align-items:center;margin:0;padding:0}
.bar nav a{padding:4px 0;text-decoration:none}.bar [aria-current]{color:var(--ink);font-weight:650}
.bar form{display:flex;gap:6px;flex:0 1 22rem}
input,select,button{font:inherit;color:inherit;background:var(--paper);border:1px solid var(--soft);border-radius:8px;padding:5px 10px;min-height:36px}
input,select{width:100%;min-width:0}::placeholder{color:var(--soft)}
button{cursor:pointer;font-weight:550;flex:none;max-width:100%}button:hover{border-color:var(--focus)}
button.danger{background:var(--bad);border-color:var(--bad);color:var(--paper)}
button.quiet{border-color:var(--faint);font-size:.8rem;font-weight:400;min-height:26px;padding:1px 8px}
label{display:block;font-size:.875rem;color:var(--soft)}label>*{color:var(--ink);font-size:1rem}
.buttons{display:flex;flex-wrap:wrap;gap:8px 16px;align-items:center}.card .buttons,dialog .buttons{margin:12px 0 8px}.buttons a{font-weight:600}
.filters{display:grid;grid-template-columns:repeat(auto-fit,minmax(110px,1fr));gap:8px 10px;align-items:end;margin:12px 0 20px}
.card{background:var(--card);border-left:4px solid var(--focus);border-radius:8px;padding:8px 16px;margin:12px 0}
.card.bad{border-color:var(--bad)}.card.good{border-color:var(--good)}.card.unsure{border-color:var(--unsure)}
.card h2,dialog h2{font-size:1.1rem;margin:4px 0}.card p{margin:4px 0}.card ol{margin:0;padding-left:1.3em}
.sign-in{max-width:32rem}.sign-in button{margin:10px 0}
.command{display:flex;gap:10px;align-items:center;justify-content:space-between;background:var(--paper);border:1px solid var(--faint);border-radius:8px;padding:4px 6px 4px 10px;margin:6px 0 10px}
.command span{display:inline-block}dialog label{margin-top:12px}
.badge{border:1px solid;border-radius:999px;padding:0 9px;font-size:.85rem;white-space:nowrap;display:inline-block}
.badge.good{color:var(--good)}.badge.bad{color:var(--bad)}.badge.unsure{color:var(--unsure)}.badge.quiet{color:var(--soft)}
.facts{display:flex;flex-wrap:wrap;gap:10px 32px;margin:12px 0 20px}.facts dd{margin:0}.facts .wide{flex-basis:100%}
.plain{list-style:none;margin:0;padding:0}time{white-space:nowrap}.verbatim,td,dd,h1,h2,p.id{white-space:pre-wrap}
dialog{background:var(--paper);color:var(--ink);border:1px solid var(--faint);border-radius:12px;width:40rem;max-width:calc(100vw - 24px)}
dialog::backdrop{background:#000a}
@media (min-width:761px){.stacked th{overflow-wrap:normal}.stacked a.id,.stacked code{white-space:nowrap}.stacked td{min-width:7em}}
@media (min-width:761px) and (max-width:1099px){.broad thead,.broad td:empty{display:none}.broad,.broad tbody{display:block}
.broad tr{display:flex;flex-wrap:wrap;gap:4px 24px;border-bottom:1px solid var(--faint);padding:8px 0}.rows.broad td{min-width:0;border:0;padding:0}
.broad td::before{content:attr(data-name);color:var(--soft);font-size:.875rem}}
@media (max-width:760px){.bar form{flex-basis:100%}
.stacked thead,.stacked td:empty{display:none}.stacked,.stacked tbody,.stacked tr{display:block}.stacked tr{border-bottom:1px solid var(--faint);padding:8px 0}
.rows.stacked td:not(:empty){display:grid;grid-template-columns:6.5em minmax(0,1fr);gap:8px;border:0;padding:1px 0}
.stacked td::before{content:attr(data-name);color:var(--soft);font-size:.875rem}}
`;
