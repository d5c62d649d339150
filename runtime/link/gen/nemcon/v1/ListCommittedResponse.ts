// Original file: proto/nemcon/v1/operator.proto

import type { Committed as _nemcon_v1_Committed, Committed__Output as _nemcon_v1_Committed__Output } from '../../nemcon/v1/Committed.ts';
import type { KnownParticipant as _nemcon_v1_KnownParticipant, KnownParticipant__Output as _nemcon_v1_KnownParticipant__Output } from '../../nemcon/v1/KnownParticipant.ts';
import type { Long } from '@grpc/proto-loader';

export interface ListCommittedResponse {
  'node'?: (string);
  'transactions'?: (_nemcon_v1_Committed)[];
  'forgotten'?: (string);
  'serving'?: (string);
  'served'?: (string)[];
  'servedSinceMs'?: (number | string | Long);
  'undecided'?: (boolean);
  'participants'?: (_nemcon_v1_KnownParticipant)[];
  'journals'?: (string)[];
}

export interface ListCommittedResponse__Output {
  'node': (string);
  'transactions': (_nemcon_v1_Committed__Output)[];
  'forgotten': (string);
  'serving': (string);
  'served': (string)[];
  'servedSinceMs': (string);
  'undecided': (boolean);
  'participants': (_nemcon_v1_KnownParticipant__Output)[];
  'journals': (string)[];
}
