import { show, type Bytes } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { useLoad } from '../ui/load';
import { Figures } from '../usage/Figures';
import { runningSubscribers } from './deployment';
import type { FailingDelivery } from './FailingDeliveries';
import { unescaped } from './names';
import { maxFolders, membersOf, pairsOf, type Source } from './reading';

interface Subscriber {
  type: Bytes;
  name: string;
  namespaces: string;
  status: 'Absent' | 'Running' | 'Unknown';
}

/** The grain classes with implicit subscriptions, those that no silo has first. */
export function Subscribers({ source, failing }: { source: Source; failing: FailingDelivery[] }) {
  const load = (signal: AbortSignal) => subscribersOf(source, signal);
  const { value, error } = useLoad(load, [source.clusters.join('\n')], { again: source.refreshes });
  if (!value?.length) {
    return <Failure error={error} />;
  }
  const has = (wanted: Subscriber['status']): boolean => value.some(({ status }) => status === wanted);
  return (
    <section aria-labelledby="subscribers">
      <h3 id="subscribers">Subscriber classes</h3>
      <Failure error={error} />
      {has('Absent') && (
        <p class="notice">The items of an absent class wait in their queues. Deploy the class, or call QueueSubscribers.RetireAsync.</p>
      )}
      <Figures label="Subscriber classes" texts={['Class', 'Namespaces', 'Status']} figures={[]}>
        {value.map(({ type, name, namespaces, status }) => (
          <tr key={type}>
            <th scope="row">
              <bdi>{name}</bdi>
            </th>
            <td class="wrapping">
              <bdi>{namespaces}</bdi>
            </td>
            <td>
              {failing.some(({ subscriber }) => subscriber.startsWith(`${type}/`)) ? (
                <span class="badge bad">Failing</span>
              ) : (
                <span class={status === 'Running' ? 'badge good' : 'badge'}>{status}</span>
              )}
            </td>
          </tr>
        ))}
      </Figures>
      {has('Unknown') && <p class="quiet">The keys that you may read do not say which classes the silos have.</p>}
    </section>
  );
}

async function subscribersOf(source: Source, signal: AbortSignal): Promise<Subscriber[]> {
  const prefix = `${source.service}subscribers/`;
  const records = await pairsOf(prefix, source.readable, 10 * maxFolders, signal);
  const running = records.length === 0 ? null : await runningSubscribers(source, signal);
  const subscribers = records.map(({ key, value }): Subscriber => {
    const type = unescaped(key.slice(prefix.length));
    const { Class: name, Patterns: patterns } = membersOf(value);
    return {
      type,
      name: typeof name === 'string' ? name : show(type),
      namespaces: Array.isArray(patterns) ? patterns.map((pattern) => String(pattern).replace(/^namespace:/, '')).join(', ') : '*',
      status: running === null ? 'Unknown' : running.has(type) ? 'Running' : 'Absent',
    };
  });
  return subscribers.toSorted((one, other) => one.status.localeCompare(other.status));
}
