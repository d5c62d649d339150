// Original file: proto/nemcon/v1/values.proto

import type { Row as _nemcon_v1_Row, Row__Output as _nemcon_v1_Row__Output } from '../../nemcon/v1/Row.ts';
import type { Long } from '@grpc/proto-loader';

export interface Value {
  'null'?: (boolean);
  'integer'?: (number | string | Long);
  'real'?: (number | string);
  'text'?: (string);
  'blob'?: (Buffer | Uint8Array | string);
  'boolean'?: (boolean);
  'decimal'?: (string);
  'timestamp'?: (string);
  'json'?: (string);
  'array'?: (_nemcon_v1_Row | null);
  'kind'?: "null"|"integer"|"real"|"text"|"blob"|"decimal"|"timestamp"|"json"|"array";
  '_boolean'?: "boolean";
}

export interface Value__Output {
  'null'?: (boolean);
  'integer'?: (string);
  'real'?: (number);
  'text'?: (string);
  'blob'?: (Buffer);
  'boolean'?: (boolean);
  'decimal'?: (string);
  'timestamp'?: (string);
  'json'?: (string);
  'array'?: (_nemcon_v1_Row__Output | null);
  'kind'?: "null"|"integer"|"real"|"text"|"blob"|"decimal"|"timestamp"|"json"|"array";
  '_boolean'?: "boolean";
}
