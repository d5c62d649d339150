// Original file: proto/nemcon/v1/participant.proto


export interface ListBranchesRequest {
  'participant'?: (string);
  'pageSize'?: (number);
  'afterTransaction'?: (string);
  'afterLock'?: (string);
}

export interface ListBranchesRequest__Output {
  'participant': (string);
  'pageSize': (number);
  'afterTransaction': (string);
  'afterLock': (string);
}
