/** Reads the values of `sidecar --subscribe`. */

import { usage } from "../../runtime/base/errors/index.ts";
import { limits } from "../../runtime/base/values/index.ts";

export interface Subscription {
  readonly participant: string;
  readonly topic: string;
  readonly url: string;
}

/** No message repeats a URL, since it may contain a password. @throws NemconError USAGE */
export function readSubscriptions(written: readonly string[]): Subscription[] {
  const sources = new Set<string>();
  return written.map((text) => {
    const [, participant = "", topic = "", url = ""] = /^([\w-]+)\/(.+?)=(https?:\/\/.+)$/i.exec(text) ?? [];
    if (!URL.canParse(url) || topic.length > limits.nameLength)
      throw usage("--subscribe takes PARTICIPANT/TOPIC=URL, such as orders/placed=http://127.0.0.1:8080/events.");
    const source = `${participant}/${topic}`;
    if (sources.has(source))
      throw usage(`--subscribe has ${source} twice. A sidecar is one consumer, so each message would reach one URL.`);
    sources.add(source);
    return { participant, topic, url };
  });
}
