// Original file: proto/nemcon/v1/participant.proto

import type { BranchStatus as _nemcon_v1_BranchStatus, BranchStatus__Output as _nemcon_v1_BranchStatus__Output } from '../../nemcon/v1/BranchStatus.ts';
import type { Lease as _nemcon_v1_Lease, Lease__Output as _nemcon_v1_Lease__Output } from '../../nemcon/v1/Lease.ts';

export interface ListBranchesResponse {
  'branches'?: (_nemcon_v1_BranchStatus)[];
  'leases'?: (_nemcon_v1_Lease)[];
  'hasMore'?: (boolean);
}

export interface ListBranchesResponse__Output {
  'branches': (_nemcon_v1_BranchStatus__Output)[];
  'leases': (_nemcon_v1_Lease__Output)[];
  'hasMore': (boolean);
}
