import { call } from '../api/client';
import type { Base64 } from '../api/types';
import { useLoad, type Loaded } from '../ui/load';

// The messages of protos/granary/admin.proto. The gateway writes 64-bit numbers as strings, and omits default values.

export interface Coverage {
  scanning?: boolean;
  rates_estimated?: boolean;
  rate_window_seconds: number;
  missing_members?: string[];
}

export interface Rates {
  reads_per_second?: number;
  writes_per_second?: number;
}

export interface Size {
  keys?: string;
  live_bytes?: string;
  live_estimated?: boolean;
}

export interface PrefixUsage extends Size, Rates {
  prefix?: Base64;
  direct?: boolean;
  history_bytes?: string;
  history_estimated?: boolean;
  watchers?: string;
  watchers_estimated?: boolean;
}

export interface ClientLoad {
  name: string;
  requests_per_second?: number;
}

export interface Usage {
  total: PrefixUsage;
  prefixes?: PrefixUsage[];
  omitted_prefixes?: number;
  hot_keys?: (Rates & { key?: Base64 })[];
  users?: ClientLoad[];
  addresses?: ClientLoad[];
  coverage: Coverage;
}

export interface RangeStatus extends Size, Rates {
  id: string;
  start?: Base64;
  end?: Base64;
  pinned?: boolean;
  grain: string;
}

export interface Limit {
  prefix?: Base64;
  user?: string;
  max_bytes?: string;
  max_keys?: string;
  max_requests_per_second?: string;
}

export interface LimitStatus {
  limit: Limit;
  used_bytes?: string;
  used_keys?: string;
  counting?: boolean;
}

/** Loads a report, and keeps it current. */
export const useReport = <T>(path: string, request: object, refreshes: number): Loaded<T> =>
  useLoad((signal) => call<T>(`/v3/granary/${path}`, request, signal), [JSON.stringify(request)], { again: refreshes });
