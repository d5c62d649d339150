/** gRPC's statuses and metadata, by their shape, since each service has its own copy of grpc-js. */

export interface GrpcMetadata {
  get(name: string): readonly unknown[];
  getMap(): object;
  set(name: string, value: string): void;
  remove(name: string): void;
  clone(): GrpcMetadata;
}

export interface GrpcStatus {
  readonly code: number;
  readonly details: string;
  readonly metadata?: GrpcMetadata | null | undefined;
}

/** gRPC's retry policy sends the same ticket again. This trailer says that the first try has used that ticket up. */
export const REPEAT_TRAILER = "nemcon-repeat";

/** With a negative value, this trailer stops gRPC's retry policy. */
export const PUSHBACK_TRAILER = "grpc-retry-pushback-ms";

export const OK = 0;
export const CANCELLED = 1;
export const INVALID_ARGUMENT = 3;
export const PERMISSION_DENIED = 7;
export const INTERNAL = 13;
export const UNAVAILABLE = 14;

/** By code, with the HTTP status of google.rpc.Code. CANCELLED has 499 there, but such a call has no answer, and must abort. */
const STATUSES: readonly (readonly [name: string, httpStatus: number])[] = [
  ["OK", 200],
  ["CANCELLED", 500],
  ["UNKNOWN", 500],
  ["INVALID_ARGUMENT", 400],
  ["DEADLINE_EXCEEDED", 504],
  ["NOT_FOUND", 404],
  ["ALREADY_EXISTS", 409],
  ["PERMISSION_DENIED", 403],
  ["RESOURCE_EXHAUSTED", 429],
  ["FAILED_PRECONDITION", 400],
  ["ABORTED", 409],
  ["OUT_OF_RANGE", 400],
  ["UNIMPLEMENTED", 501],
  ["INTERNAL", 500],
  ["UNAVAILABLE", 503],
  ["DATA_LOSS", 500],
  ["UNAUTHENTICATED", 401],
];

export function nameOf({ code }: GrpcStatus): string {
  return STATUSES[code]?.[0] ?? `code ${code}`;
}

/** The rules for HTTP apply to a gRPC call by this status. */
export function httpStatusOf({ code }: GrpcStatus): number {
  return STATUSES[code]?.[1] ?? 500;
}

/** Makes empty metadata of the same copy of grpc-js. */
export function emptyLike(metadata: GrpcMetadata): GrpcMetadata {
  const empty = metadata.clone();
  for (const name of Object.keys(empty.getMap())) empty.remove(name);
  return empty;
}
