// Original file: proto/nemcon/v1/coordinator.proto

import type { Outcome as _nemcon_v1_Outcome, Outcome__Output as _nemcon_v1_Outcome__Output } from '../../nemcon/v1/Outcome.ts';
import type { Long } from '@grpc/proto-loader';

export interface BeginResponse {
  'transaction'?: (string);
  'protocol'?: (string);
  'idleTimeoutMs'?: (number);
  'began'?: (number | string | Long);
  'used'?: (_nemcon_v1_Outcome | null);
  'keyAt'?: (string);
}

export interface BeginResponse__Output {
  'transaction': (string);
  'protocol': (string);
  'idleTimeoutMs': (number);
  'began': (string);
  'used': (_nemcon_v1_Outcome__Output | null);
  'keyAt': (string);
}
