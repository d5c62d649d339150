/** Requests to the application over gRPC. */

import { isIP } from "node:net";
import { checkServerIdentity, createSecureContext } from "node:tls";
import {
  ChannelCredentials,
  Client,
  connectivityState,
  Metadata,
  status,
  type ChannelOptions,
  type ServiceError,
} from "@grpc/grpc-js";
import type { z } from "zod";
import { channelOptions, RenewedStub, targetOf } from "../../../runtime/net/grpc/index.ts";
import {
  headersFor,
  mostAnswerBytes,
  parseAddress,
  TooLarge,
  validAnswer,
  WrongAnswer,
  type ApplicationConnection,
  type ApplicationRequest,
  type RequestName,
} from "./connection.ts";
import { decodeAnswer, encodeRequest, methods } from "./grpc-messages.ts";

const OPTIONS: ChannelOptions = {
  ...channelOptions,
  // Every request may be repeated. Without transparent retries, a server that renews its connections would look down.
  "grpc.enable_retries": 1,
  "grpc.service_config_disable_resolution": 1,
  "grpc.max_receive_message_length": mostAnswerBytes("branches"),
  "grpc.max_send_message_length": -1,
};

/** Node does not take an IP address as the server name that a TLS client asks for. */
const WITHOUT_SERVER_NAME: ChannelOptions = { "grpc.ssl_target_name_override": "nemcon.invalid" };

/** The statuses of a failure that may pass. */
const TRANSIENT: ReadonlySet<status> = new Set([
  status.UNAVAILABLE,
  status.UNKNOWN,
  status.INTERNAL,
  status.ABORTED,
  status.CANCELLED,
  status.DEADLINE_EXCEEDED,
]);

const unchanged = (bytes: Buffer): Buffer => bytes;

export class GrpcConnection implements ApplicationConnection {
  /** The address without its user and password. */
  private readonly origin: string;
  private readonly metadata = new Metadata();
  private readonly connect: () => Client;
  private client: RenewedStub<Client> | null = null;

  /** @param url `grpc://host:port`, or `grpcs://host:port` for TLS */
  constructor(url: string) {
    const address = parseAddress(url);
    this.origin = `${address.protocol}//${address.host}`;
    for (const [name, value] of Object.entries(headersFor(address))) this.metadata.set(name, value);
    const host = address.hostname.replaceAll(/[[\]]/g, "");
    const isSecure = address.protocol === "grpcs:";
    const credentials = isSecure ? credentialsFor(host) : ChannelCredentials.createInsecure();
    const options = { ...OPTIONS, ...(isSecure && isIP(host) !== 0 && WITHOUT_SERVER_NAME) };
    this.connect = () => new Client(targetOf(address.host, `dns:${address.host}`), credentials, options);
  }

  async request<Answer>(
    name: RequestName,
    body: ApplicationRequest | null,
    answer: z.ZodType<Answer>,
    signal: AbortSignal,
  ): Promise<Answer> {
    const { path } = methods[name];
    const url = this.origin + path;
    const bytes = await this.call(path, encodeRequest(name, body), signal);
    if (bytes.length > mostAnswerBytes(name))
      throw new WrongAnswer(`the answer of ${url} is larger than ${mostAnswerBytes(name)} bytes`);
    let decoded: unknown;
    try {
      decoded = decodeAnswer(name, bytes);
    } catch (error) {
      throw new WrongAnswer(`the answer to ${url} is not as application.proto says: ${(error as Error).message}`);
    }
    return validAnswer(answer.safeParse(decoded), url);
  }

  /** Calls that have been sent still get their answers. */
  close(): void {
    this.client?.close();
    this.client = null;
  }

  private call(path: string, request: Buffer, signal: AbortSignal): Promise<Buffer> {
    // A channel that has failed to connect refuses calls for up to two minutes, and keeps stale addresses from DNS.
    if (this.client?.current.getChannel().getConnectivityState(false) === connectivityState.TRANSIENT_FAILURE)
      this.close();
    this.client ??= new RenewedStub(this.connect);
    const { client } = this;
    const url = this.origin + path;
    return new Promise((resolve, reject) => {
      const call = client
        .forCall()
        .makeUnaryRequest(path, unchanged, unchanged, request, this.metadata.clone(), (error, bytes) => {
          signal.removeEventListener("abort", cancel);
          if (error === null) resolve(bytes ?? Buffer.alloc(0));
          else reject(failureOf(error, url));
        });
      const cancel = (): void => {
        reject(new Error(`${url}: ${(signal.reason as Error).message}`));
        call.cancel();
        // The connection may lead to a machine that is gone, which TCP notices only after minutes.
        if (this.client === client) this.close();
      };
      signal.addEventListener("abort", cancel);
    });
  }
}

/** Trusts the same authorities as an `https://` address: Node's, and those of NODE_EXTRA_CA_CERTS. */
function credentialsFor(host: string): ChannelCredentials {
  return ChannelCredentials.createFromSecureContext(createSecureContext(), {
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
  });
}

function failureOf({ code, details }: ServiceError, url: string): Error {
  const message = `${url} failed with ${status[code]}: ${details}`;
  if (TRANSIENT.has(code)) return new Error(message);
  return code === status.RESOURCE_EXHAUSTED ? new TooLarge(message) : new WrongAnswer(message);
}
