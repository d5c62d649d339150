// Original file: proto/nemcon/v1/operator.proto


export interface ListInDoubtRequest {
  'pageSize'?: (number);
  'afterTransaction'?: (string);
}

export interface ListInDoubtRequest__Output {
  'pageSize': (number);
  'afterTransaction': (string);
}
