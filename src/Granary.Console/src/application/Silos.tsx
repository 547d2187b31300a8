import type { ComponentChildren } from 'preact';
import { show, type Bytes } from '../api/bytes';
import type { Span } from '../api/spans';
import { Failure } from '../ui/Dialog';
import { number, plural } from '../ui/format';
import { useLoad } from '../ui/load';
import { Figures } from '../usage/Figures';
import { listSilos, maxSilos } from './membership';
import { nameOf, root } from './names';
import { NoRows } from './NoRows';
import { timeOf, type Source } from './reading';
import { Time } from './Time';

// Orleans' SiloStatus, by its number.
const statuses = ['None', 'Created', 'Joining', 'Active', 'Shutting down', 'Stopping', 'Dead'];
const maxDead = 10;

interface Silo {
  key: Bytes;
  /** The address with its generation. */
  id: string;
  cluster: string;
  address: string;
  name: string;
  status: string;
  startedAt: number;
  aliveAt: number;
  isSilent: boolean;
  suspicions: Suspicion[];
}

/** A silo's vote that another one is dead. A silo that stops by itself adds its own. */
interface Suspicion {
  /** The voter's address with its generation, as in the key of its row. */
  by: string;
  at: number;
}

/** The silos of all clusters, because the keys do not say which ServiceId a cluster has. */
export function Silos({ source }: { source: Source }) {
  const { clusters } = source;
  const load = async (signal: AbortSignal) => Promise.all(clusters.map((cluster) => silosOf(cluster, source.readable, signal)));
  const { value, error } = useLoad(load, [clusters.join('\n')], { again: source.refreshes });
  const silos = value?.flat() ?? [];
  const running = silos.filter(({ status }) => status !== 'Dead').toSorted((one, other) => one.name.localeCompare(other.name));
  return (
    <section aria-labelledby="silos">
      <h3 id="silos">Silos</h3>
      <Failure error={error} />
      {value && running.length === 0 && <NoRows source={source} prefix={root} text="No running silo has its membership in this store." />}
      {running.length > 0 && (
        <Figures label="Silos" texts={['Silo', 'Address', 'Cluster', 'Status', 'Started', 'Last heartbeat']} figures={[]}>
          {running.map((silo) => (
            <Row key={silo.key} silo={silo} state={<Status silo={silo} />} lastAt={silo.aliveAt} />
          ))}
        </Figures>
      )}
      {running.some(({ isSilent }) => isSilent) && (
        <p class="notice">A silo without a heartbeat has probably crashed. It stays in this table until another silo declares it dead.</p>
      )}
      {silos.length > running.length && <DeadSilos silos={silos} />}
      {value?.some((rows) => rows.length >= maxSilos) && <p class="notice">Only {number(maxSilos)} silos of a cluster are read.</p>}
    </section>
  );
}

const Status = ({ silo: { status, isSilent } }: { silo: Silo }) =>
  isSilent ? <span class="badge bad">No heartbeat</span> : <span class={status === 'Active' ? 'badge good' : 'badge'}>{status}</span>;

const Row = ({ silo, state, lastAt }: { silo: Silo; state: ComponentChildren; lastAt: number }) => (
  <tr>
    <th scope="row">
      <bdi>{silo.name}</bdi>
    </th>
    <td>
      <bdi>{silo.address}</bdi>
    </td>
    <td>
      <bdi>{silo.cluster}</bdi>
    </td>
    <td>{state}</td>
    <td>
      <Time at={silo.startedAt} />
    </td>
    <td>
      <Time at={lastAt} />
    </td>
  </tr>
);

const diedAt = ({ suspicions, aliveAt }: Silo): number => suspicions.at(-1)?.at ?? aliveAt;

function DeadSilos({ silos }: { silos: Silo[] }) {
  const dead = silos.filter(({ status }) => status === 'Dead').toSorted((one, other) => diedAt(other) - diedAt(one));
  return (
    <>
      <Figures label="Dead silos" texts={['Dead silo', 'Address', 'Cluster', 'Cause', 'Started', 'Dead since']} figures={[]}>
        {dead.slice(0, maxDead).map((silo) => (
          <Row key={silo.key} silo={silo} state={<Cause silo={silo} silos={silos} />} lastAt={diedAt(silo)} />
        ))}
      </Figures>
      {dead.length > maxDead && <p class="quiet">Not shown: {plural(dead.length - maxDead, 'silo')} that died earlier.</p>}
    </>
  );
}

function Cause({ silo: { id, suspicions }, silos }: { silo: Silo; silos: Silo[] }) {
  const last = suspicions.at(-1);
  if (!last || last.by === id) {
    return <span class="badge">{last ? 'Shut down' : 'Not recorded'}</span>;
  }
  const voter = silos.find((one) => one.id === last.by)?.name ?? last.by;
  return (
    <>
      <span class="badge bad">Crashed or cut off</span> declared dead by <bdi>{voter}</bdi>
    </>
  );
}

const suspicionsOf = (json: unknown): Suspicion[] =>
  (Array.isArray(json) ? (json as (Record<string, unknown> | null)[]) : [])
    .map((one) => ({ by: String(one?.['By']), at: timeOf(one?.['At']) }))
    .toSorted((one, other) => one.at - other.at);

async function silosOf(cluster: Bytes, readable: Span[], signal: AbortSignal): Promise<Silo[]> {
  return (await listSilos(cluster, readable, signal)).map(({ key, id, row, aliveAt, isSilent }) => ({
    key,
    id: show(id),
    cluster: nameOf(cluster),
    address: show(id.replace(/@\d+$/, '')),
    name: typeof row['SiloName'] === 'string' ? row['SiloName'] : '–',
    status: statuses[Number(row['Status'])] ?? 'Unknown',
    startedAt: timeOf(row['StartTime']),
    aliveAt,
    isSilent,
    suspicions: suspicionsOf(row['Suspicions']),
  }));
}
