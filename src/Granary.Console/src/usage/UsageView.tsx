import { useState } from 'preact/hooks';
import { fromBase64, parse, show, toBase64 } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { bytes, number, plural, rate } from '../ui/format';
import { PageHead } from '../ui/PageHead';
import { go, link } from '../ui/route';
import { useReport, type ClientLoad, type Coverage, type PrefixUsage, type Usage } from './api';
import { Figure, Figures, RateCells, SizeCells } from './Figures';
import { Limits } from './Limits';
import { Ranges } from './Ranges';

const orders = { BYTES: 'Total bytes', KEYS: 'Keys', LIVE_BYTES: 'Live bytes', HISTORY_BYTES: 'History bytes', READS: 'Reads', WRITES: 'Writes', WATCHERS: 'Watchers' };
const maxHottest = 10;

/** What fills and what loads the cluster, its limits, and its key ranges. */
export function UsageView({ params }: { params: URLSearchParams }) {
  const prefix = params.get('prefix') ?? '';
  const order = Object.keys(orders).find((one) => one === params.get('order')) ?? 'BYTES';
  const [refreshes, setRefreshes] = useState(0);
  const { value, error } = useReport<Usage>('usage', { prefix: toBase64(parse(prefix)), order, limit: 50 }, refreshes);
  return (
    <div class="page">
      <PageHead title="Usage" onRefresh={() => setRefreshes(refreshes + 1)}>
        <label class="pair">
          <span>Prefix</span>
          <input key={prefix} type="text" dir="auto" spellcheck={false} defaultValue={prefix} onChange={(event) => go('usage', { prefix: event.currentTarget.value, order })} />
        </label>
        <label class="pair">
          <span>Sort by</span>
          <select value={order} onChange={(event) => go('usage', { prefix, order: event.currentTarget.value }, true)}>
            {Object.entries(orders).map(([name, label]) => (
              <option key={name} value={name}>
                {label}
              </option>
            ))}
          </select>
        </label>
        {prefix !== '' && <a href={link('usage', { prefix: prefix.replace(/[^/]*\/?$/, ''), order })}>Up one level</a>}
      </PageHead>
      <Failure error={error} />
      {value && (
        <>
          <Prefixes usage={value} order={order} />
          <Hottest usage={value} />
        </>
      )}
      <Limits refreshes={refreshes} />
      <Ranges refreshes={refreshes} />
    </div>
  );
}

function Prefixes({ usage, order }: { usage: Usage; order: string }) {
  const { coverage, omitted_prefixes: omitted } = usage;
  return (
    <section aria-labelledby="prefixes">
      <h3 id="prefixes">Prefixes</h3>
      <p class="quiet">
        ~ marks an estimate. Rates cover the last {coverage.rate_window_seconds} seconds on all members. History is what a compaction would remove.
      </p>
      {coverage.scanning && <p class="notice">The server is still reading its store after a start, so estimated sizes are too low.</p>}
      {coverage.missing_members && <p class="notice">The requests and watchers of these members are missing: {coverage.missing_members.join(', ')}.</p>}
      <Figures label="Usage by prefix" texts={['Prefix']} figures={['Keys', 'Live', 'History', 'Reads/s', 'Writes/s', 'Watchers']}>
        {usage.prefixes?.map((row) => {
          const prefix = show(fromBase64(row.prefix));
          return (
            <tr key={`${prefix} ${row.direct}`}>
              <th scope="row">
                {row.direct ? (
                  <span class="quiet">Keys with no further /</span>
                ) : (
                  <a href={link('usage', { prefix, order })}>
                    <bdi>{prefix}</bdi>
                  </a>
                )}
              </th>
              <PrefixCells row={row} coverage={coverage} />
            </tr>
          );
        })}
        <tr>
          <th scope="row">{omitted ? `Total, with ${plural(omitted, 'more prefix', 'more prefixes')}` : 'Total'}</th>
          <PrefixCells row={usage.total} coverage={coverage} />
        </tr>
      </Figures>
    </section>
  );
}

const PrefixCells = ({ row, coverage }: { row: PrefixUsage; coverage: Coverage }) => (
  <>
    <SizeCells size={row} />
    <Figure text={bytes(row.history_bytes ?? 0)} isEstimate={row.history_estimated} />
    <RateCells rates={row} coverage={coverage} />
    <Figure text={number(row.watchers ?? 0)} isEstimate={row.watchers_estimated} />
  </>
);

function Hottest({ usage: { hot_keys: keys, users, addresses, coverage } }: { usage: Usage }) {
  return (
    <section aria-labelledby="load">
      <h3 id="load">Hottest keys and busiest clients</h3>
      {!keys && !addresses && <p class="quiet">There were no recent requests.</p>}
      <div class="hottest">
        {keys && (
          <Figures label="Hottest keys" texts={['Key']} figures={['Reads/s', 'Writes/s']}>
            {keys.slice(0, maxHottest).map((load) => (
              <tr key={load.key}>
                <th scope="row">
                  <bdi>{show(fromBase64(load.key))}</bdi>
                </th>
                <RateCells rates={load} coverage={coverage} />
              </tr>
            ))}
          </Figures>
        )}
        {users && <Clients head="User" clients={users} coverage={coverage} />}
        {addresses && <Clients head="Address" clients={addresses} coverage={coverage} />}
      </div>
    </section>
  );
}

const Clients = ({ head, clients, coverage }: { head: string; clients: ClientLoad[]; coverage: Coverage }) => (
  <Figures label={`Requests by ${head.toLowerCase()}`} texts={[head]} figures={['Requests/s']}>
    {clients.slice(0, maxHottest).map((client) => (
      <tr key={client.name}>
        <th scope="row">
          <bdi>{client.name}</bdi>
        </th>
        <Figure text={rate(client.requests_per_second ?? 0)} isEstimate={coverage.rates_estimated} />
      </tr>
    ))}
  </Figures>
);
