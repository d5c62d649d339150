/** Settings of gRPC channels. */

import type { ChannelOptions } from "@grpc/grpc-js";

/** The largest packet on a link, and the largest gRPC message, in bytes: a full frame and one more item of the largest size. */
export const linkMessageBytes = 16 * 1024 * 1024;

/** Options for each channel to a nemcon server. */
export const channelOptions: ChannelOptions = {
  // HTTP proxies from the environment are for the web: they can't reach this machine or a private network.
  "grpc.enable_http_proxy": 0,
  // Only the caller knows which calls are safe to repeat.
  "grpc.enable_retries": 0,
  "grpc.enable_channelz": 0,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.max_receive_message_length": linkMessageBytes,
  "grpc.max_send_message_length": linkMessageBytes,
};
