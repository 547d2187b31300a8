import type { FormField } from '../ui/FormDialog';
import { exactSize, parseSize } from '../usage/amounts';
import type { StoreSettings } from './api';

// A store's settings as the fields of a form.

const units: Record<string, bigint> = { d: 86_400_000n, h: 3_600_000n, m: 60_000n, s: 1000n, ms: 1n };

const field = (name: string, label: string, initial = ''): FormField => ({ name, label, initial, isOptional: true });

export function fieldsOf(settings: StoreSettings): FormField[] {
  const { port, replicas, quota_bytes: quota, retention, clients, advertise } = settings;
  const { max_requests_per_second: rate, max_bytes_per_second: byteRate } = settings;
  return [
    field('port', 'Port', port?.toString()),
    field('replicas', 'Replicas: 1, 3 or 5', replicas?.toString()),
    field('quota', 'Quota, such as 2GiB or none', quota && (quota.startsWith('-') ? 'none' : exactSize(quota))),
    field('rate', 'Requests per second at each replica, or none', rate === '0' ? 'none' : rate),
    field('byteRate', 'Bytes per second at each replica, such as 5MB or none', byteRate === '0' ? 'none' : byteRate && exactSize(byteRate)),
    field('retention', 'History to keep, such as 1h, 1000 revisions or all', retention && retentionText(retention)),
    field('clients', 'Allowed client certificates: comma-separated CNs, or * for all', clients && (clients.common_names?.join(', ') ?? '*')),
    field('urls', 'Advertised URLs, comma-separated, or none', advertise && (advertise.client_urls?.join(', ') ?? 'none')),
  ];
}

/** Returns only the settings that were edited, so that a concurrent change of another one stays. */
export function changesOf(fields: readonly FormField[], values: Record<string, string>): StoreSettings {
  const edited = fields.filter(({ name, initial }) => values[name] !== initial);
  const texts = Object.fromEntries(edited.map(({ name }) => [name, values[name]!.trim()]));
  const { port, replicas, quota, rate, byteRate, retention, clients, urls } = texts;
  return {
    ...(port ? { port: parseNumber(port, 'a port') } : {}),
    ...(replicas ? { replicas: parseNumber(replicas, 'a number of replicas') } : {}),
    ...(quota ? { quota_bytes: isNone(quota) ? '-1' : parseSize(quota) } : {}),
    ...(rate ? { max_requests_per_second: isNone(rate) ? '0' : parseNumber(rate, 'a number of requests').toString() } : {}),
    ...(byteRate ? { max_bytes_per_second: isNone(byteRate) ? '0' : parseSize(byteRate) } : {}),
    ...(urls ? { advertise: { client_urls: isNone(urls) ? [] : urls.split(',') } } : {}),
    ...(retention ? { retention: parseRetention(retention) } : {}),
    ...(clients ? { clients: { common_names: clients.split(',').map((name) => name.trim()) } } : {}),
  };
}

const isNone = (text: string): boolean => text.toLowerCase() === 'none';

function parseNumber(text: string, meaning: string): number {
  if (!/^\d{1,9}$/.test(text)) {
    throw new Error(`"${text}" is not ${meaning}. Write only digits.`);
  }
  return Number(text);
}

type Retention = NonNullable<StoreSettings['retention']>;

function retentionText({ milliseconds, revisions }: Retention): string {
  if (!milliseconds) {
    return revisions ? `${revisions} revisions` : 'all';
  }
  const [unit, size] = Object.entries(units).find(([, one]) => BigInt(milliseconds) % one === 0n)!;
  return `${BigInt(milliseconds) / size}${unit}`;
}

function parseRetention(text: string): Retention {
  if (text.toLowerCase() === 'all') {
    return {};
  }
  const [, count, unit = ''] = /^(\d{1,11})\s*(d|h|m|s|ms|revisions?)$/.exec(text.toLowerCase()) ?? [];
  if (count === undefined) {
    throw new Error(`"${text}" is not an amount of history. Write it like 30m, 1h, 7d, 1000 revisions or all.`);
  }
  const size = units[unit];
  return size ? { milliseconds: (BigInt(count) * size).toString() } : { revisions: BigInt(count).toString() };
}
