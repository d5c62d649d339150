// Original file: proto/nemcon/v1/operator.proto

import type { InDoubt as _nemcon_v1_InDoubt, InDoubt__Output as _nemcon_v1_InDoubt__Output } from '../../nemcon/v1/InDoubt.ts';
import type { KnownServer as _nemcon_v1_KnownServer, KnownServer__Output as _nemcon_v1_KnownServer__Output } from '../../nemcon/v1/KnownServer.ts';

export interface ListInDoubtResponse {
  'node'?: (string);
  'role'?: (string);
  'transactions'?: (_nemcon_v1_InDoubt)[];
  'servers'?: (_nemcon_v1_KnownServer)[];
  'hasMore'?: (boolean);
}

export interface ListInDoubtResponse__Output {
  'node': (string);
  'role': (string);
  'transactions': (_nemcon_v1_InDoubt__Output)[];
  'servers': (_nemcon_v1_KnownServer__Output)[];
  'hasMore': (boolean);
}
