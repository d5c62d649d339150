// Original file: proto/nemcon/v1/coordinator.proto

import type { Long } from '@grpc/proto-loader';

export interface BeginRequest {
  'protocol'?: (string);
  'timeoutMs'?: (number);
  'initiator'?: (string);
  'since'?: (number | string | Long);
  'openTimeoutMs'?: (number);
  'key'?: (string);
  'client'?: (string);
  'keyAt'?: (string);
}

export interface BeginRequest__Output {
  'protocol': (string);
  'timeoutMs': (number);
  'initiator': (string);
  'since': (string);
  'openTimeoutMs': (number);
  'key': (string);
  'client': (string);
  'keyAt': (string);
}
