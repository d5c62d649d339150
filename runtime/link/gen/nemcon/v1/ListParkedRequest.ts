// Original file: proto/nemcon/v1/messages.proto

import type { Long } from '@grpc/proto-loader';

export interface ListParkedRequest {
  'participant'?: (string);
  'topic'?: (string);
  'consumer'?: (string);
  'afterConsumer'?: (string);
  'afterPosition'?: (number | string | Long);
}

export interface ListParkedRequest__Output {
  'participant': (string);
  'topic': (string);
  'consumer': (string);
  'afterConsumer': (string);
  'afterPosition': (string);
}
