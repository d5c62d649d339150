/**
 * Finds the copies of grpc-js, and intercepts the calls of their channels. A client's interceptor would not do: it is not
 * told the address, a call's own interceptors replace it, and a client that lacks it can't be noticed reliably.
 */

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { createRequire } from "node:module";

import { propertyOf } from "../../properties.ts";
import { memberAt } from "../../packages/members.ts";
import { isCallToNemcon, type CurrentCallees, type MarkOf } from "../ports.ts";
import { currentContext, withoutContext } from "../../core/context.ts";
import { OutgoingCall, type ChannelCall } from "./client.ts";

interface Channel {
  getTarget(): string;
  createCall: (this: Channel, path: string, ...rest: unknown[]) => ChannelCall;
  getConnectivityState: (this: Channel, connects: boolean) => unknown;
}

const INTERCEPTED = Symbol.for("nemcon.intercepted");
const ENTRY_FILE = /[\\/]grpc-js[\\/]build[\\/]src[\\/]index\.js$/;
const REQUIRED = "tracing:module.require:end";

let onRequired: ((message: unknown) => void) | null = null;

/** Covers the copies that Node has loaded or will load. A bundled copy has to come by the option `grpc`. */
export function interceptGrpc(currentCallees: CurrentCallees, markOf: MarkOf): void {
  for (const [file, loaded] of Object.entries(createRequire(process.execPath).cache))
    if (ENTRY_FILE.test(file)) interceptChannels(propertyOf(loaded?.exports, "Channel"), currentCallees, markOf);
  if (onRequired !== null) unsubscribe(REQUIRED, onRequired);
  onRequired = (message) => {
    if (propertyOf(message, "id") === "./channel" && ENTRY_FILE.test(String(propertyOf(message, "parentFilename"))))
      interceptChannels(memberAt(message, "result.ChannelImplementation"), currentCallees, markOf);
  };
  subscribe(REQUIRED, onRequired);
}

export function interceptChannels(channelClass: unknown, currentCallees: CurrentCallees, markOf: MarkOf): void {
  if (typeof channelClass !== "function") return;
  const channels = channelClass.prototype as Channel;
  if (INTERCEPTED in channels) return;
  Object.defineProperty(channels, INTERCEPTED, { value: true });
  const { createCall, getConnectivityState } = channels;
  channels.createCall = function (path, ...rest) {
    const create = (): ChannelCall => createCall.call(this, path, ...rest);
    if (currentContext() === undefined || isCallToNemcon(path)) return create();
    const callees = currentCallees();
    const urls = urlsOf(this, path);
    for (const url of urls) {
      const callee = callees?.(url, "POST");
      if (callee) return new OutgoingCall(create, { callee, name: url.href });
    }
    const mark = urls.map((url) => markOf("POST", () => url)).find((each) => each !== null);
    return new OutgoingCall(create, { callee: null, mark, name: `grpc://${urls[0]?.host ?? ""}${path}` });
  };
  // Calls that wait for a connection continue in the context that has opened it, which must not be a scope.
  channels.getConnectivityState = function (connects) {
    return withoutContext(() => getConnectivityState.call(this, connects));
  };
}

/** A target is `dns:host:port`, `dns://server/host:port`, or `ipv4:` with a list of addresses. */
function urlsOf(channel: Channel, path: string): URL[] {
  // With a forward proxy, the channel's public target is that of the proxy.
  const behindProxy = propertyOf(memberAt(channel, "internalChannel.options"), "grpc.http_connect_target");
  const target = typeof behindProxy === "string" ? behindProxy : channel.getTarget();
  const addresses = target.replace(/^[^:]+:(\/\/[^/]*\/)?/, "").split(",");
  return addresses.flatMap((address) => URL.parse(`grpc://${address}${path}`) ?? []);
}
