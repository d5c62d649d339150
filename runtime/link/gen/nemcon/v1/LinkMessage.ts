// Original file: proto/nemcon/v1/peer.proto

import type { Hello as _nemcon_v1_Hello, Hello__Output as _nemcon_v1_Hello__Output } from '../../nemcon/v1/Hello.ts';
import type { Goodbye as _nemcon_v1_Goodbye, Goodbye__Output as _nemcon_v1_Goodbye__Output } from '../../nemcon/v1/Goodbye.ts';

export interface LinkMessage {
  'hello'?: (_nemcon_v1_Hello | null);
  'goodbye'?: (_nemcon_v1_Goodbye | null);
  'to'?: (string);
  'ping'?: (boolean);
  'pong'?: (boolean);
  'kind'?: "hello"|"goodbye"|"to"|"ping"|"pong";
}

export interface LinkMessage__Output {
  'hello'?: (_nemcon_v1_Hello__Output | null);
  'goodbye'?: (_nemcon_v1_Goodbye__Output | null);
  'to'?: (string);
  'ping'?: (boolean);
  'pong'?: (boolean);
  'kind'?: "hello"|"goodbye"|"to"|"ping"|"pong";
}
