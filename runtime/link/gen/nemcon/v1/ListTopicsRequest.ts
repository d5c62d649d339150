// Original file: proto/nemcon/v1/messages.proto


export interface ListTopicsRequest {
  'participant'?: (string);
  'topic'?: (string);
  'pageSize'?: (number);
  'afterTopic'?: (string);
}

export interface ListTopicsRequest__Output {
  'participant': (string);
  'topic': (string);
  'pageSize': (number);
  'afterTopic': (string);
}
