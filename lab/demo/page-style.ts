/** The rules of the page of `nemcon dev`, beside those of all live pages. */

export const clusterStyle = `
main{max-width:1320px}
button{font:inherit;color:inherit;background:var(--paper);border:1px solid var(--faint);border-radius:8px;padding:7px 14px;cursor:pointer}
button:hover:enabled{border-color:var(--focus)}button:disabled,button[aria-disabled=true]{color:var(--soft);cursor:default;opacity:.6}
button.main{background:var(--focus);border-color:var(--focus);color:var(--paper);font-weight:600}
.controls,.actions{display:flex;flex-wrap:wrap;gap:10px;align-items:center;margin:16px 0 0}
.actions{margin:12px 0 0}
.cluster{position:relative;overflow:clip;background:var(--card);border-radius:16px;padding:6px 16px 16px;margin-top:8px}
.row>p{margin:10px 0 6px}
.servers{display:grid;grid-template-columns:repeat(auto-fit,minmax(96px,1fr));gap:10px 40px}
.server{display:flex;flex-direction:column;align-items:flex-start;padding:8px 12px;min-height:76px;text-align:left;line-height:1.35}
.server[aria-pressed=true]{border-color:var(--focus);box-shadow:inset 0 0 0 1px var(--focus)}
.server.stopped,.server.paused,.server.starting{border-style:dashed;background:transparent}
.server.stopped .soft,.server.paused .soft,.server.cut .soft{color:var(--bad);font-weight:600}
[data-protocol="2pc"]{--own:var(--protocol-1)}[data-protocol="3pc"]{--own:var(--protocol-2)}[data-protocol="paxos-commit"]{--own:var(--protocol-3)}
.marks{display:flex;flex-wrap:wrap;gap:4px;margin-top:4px}
.mark{border-radius:5px;border:1.5px solid var(--own);color:var(--own);font-style:normal;font-size:.75rem;padding:0 6px}
.mark.prepared{border-style:dashed}.mark.committed{background:var(--own);color:var(--paper)}.mark.aborted,.mark.lost{text-decoration:line-through}
.message{position:absolute;left:-6px;top:-6px;width:12px;height:12px;border-radius:50%;background:var(--own);box-shadow:0 0 0 2px var(--card);pointer-events:none}
.protocols{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,300px),1fr));gap:16px;margin-top:24px}
.protocol{min-width:0;border-top:4px solid var(--own);padding-top:10px}
.protocol h2{margin:0;font-size:1.15rem}
.protocol p{margin:2px 0}.protocol ul{list-style:none;padding:0;margin:8px 0}.protocol li{padding:2px 0}
.protocol .what{min-height:3em}
.outcome{font-size:1.3rem;font-weight:650;font-variant-numeric:tabular-nums}
.committed .outcome{color:var(--good)}.aborted .outcome,.split .outcome,.refused .outcome{color:var(--bad)}.open .outcome{color:var(--unsure)}
.lock{color:var(--unsure);font-size:.875rem}
.messages{border-top:1px solid var(--faint);padding:8px 0}.messages summary{cursor:pointer;font-weight:600}.messages summary::marker{color:var(--own)}
.scroll svg{max-width:none}
@media (max-width:640px){.roomy{display:none}.servers{gap:8px}.server{padding:6px 8px;font-size:.875rem}.cluster{padding:4px 10px 10px}}
`;
