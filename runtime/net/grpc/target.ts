/** Lets gRPC channels share their lookups (runtime/base/dns). grpc-js has no option for that, so they get a URI scheme. */

import { experimental, type ChannelOptions } from "@grpc/grpc-js";
import { lookUpHost } from "../../base/dns/index.ts";
import { isAddress, portOf } from "../index.ts";

const SCHEME = "nemcon-dns";

/** The DNS resolver of grpc-js, with its back-off and rate limit. Only its private method `lookup` is replaced. */
class SharingResolver implements experimental.Resolver {
  private readonly resolver: experimental.Resolver;

  constructor({ path }: experimental.GrpcUri, listener: experimental.ResolverListener, options: ChannelOptions) {
    const lookup = async (host: string): Promise<experimental.SubchannelAddress[]> =>
      (await lookUpHost(host)).map(({ address }) => ({ host: address, port: portOf(path) }));
    this.resolver = Object.assign(experimental.createResolver({ scheme: "dns", path }, listener, options), { lookup });
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path;
  }

  updateResolution(): void {
    this.resolver.updateResolution();
  }

  destroy(): void {
    this.resolver.destroy();
  }
}

/** The target of a channel to `host:port`. @param otherwise the target if grpc-js has to resolve the address itself */
export function targetOf(address: string, otherwise = address): string {
  // With this variable, grpc-js asks the DNS servers directly, and uses no thread.
  if (!isAddress(address) || process.env["GRPC_NODE_USE_ALTERNATIVE_RESOLVER"] === "true") return otherwise;
  experimental.registerResolver(SCHEME, SharingResolver);
  return `${SCHEME}:${address}`;
}
