import { fromText, type Bytes } from '../api/bytes';
import { number, plural } from '../ui/format';
import { Figure, Figures } from '../usage/Figures';
import { grainNameOf, type Model } from './model';
import { membersIn, membersOf, pairsOf, timeOf, type Source } from './reading';
import { Time } from './Time';

const maxQueues = 1000;
const maxRows = 20;

/** A delivery that is being retried: the StoredFailure of Granary.Orleans. */
export interface FailingDelivery {
  stream: string;
  subscriber: Bytes;
  error: string;
  attempts: number;
  since: number;
}

interface Failures {
  count: number;
  /** Each queue lists those that have failed longest. */
  oldest: FailingDelivery[];
}

export async function failuresOf({ service, readable }: Source, signal: AbortSignal): Promise<Failures> {
  const queues = (await pairsOf(`${service}failures/`, readable, maxQueues, signal)).map(({ value }) => membersOf(value));
  const oldest = queues.flatMap((queue) => (Array.isArray(queue['Oldest']) ? queue['Oldest'].map(membersIn) : [])).map(deliveryOf);
  const count = queues.reduce((sum, queue) => sum + (Number(queue['Count']) || 0), 0);
  return { count, oldest: oldest.toSorted((one, other) => one.since - other.since) };
}

const textIn = (json: unknown): string => (typeof json === 'string' ? json : '');

const deliveryOf = (row: Record<string, unknown>): FailingDelivery => ({
  stream: `${textIn(row['Namespace'])}/${textIn(row['Key'])}`,
  subscriber: fromText(textIn(row['Subscriber'])),
  error: textIn(row['Error']),
  attempts: Number(row['Attempts']),
  since: timeOf(row['Since']),
});

/** The deliveries that fail now, before they become dead letters. */
export function FailingDeliveries({ failures: { count, oldest }, model }: { failures: Failures; model: Model }) {
  if (oldest.length === 0) {
    return null;
  }
  return (
    <section aria-labelledby="failing">
      <div class="bar">
        <h3 id="failing">Failing deliveries</h3>
        <span class="badge bad">{plural(count, 'item')} in retries</span>
        {count > maxRows && <span class="quiet">Showing the {maxRows} that have failed longest.</span>}
      </div>
      <Figures label="Failing deliveries" texts={['Stream', 'Subscriber', 'Error']} figures={['Attempts', 'First failure']}>
        {oldest.slice(0, maxRows).map(({ stream, subscriber, error, attempts, since }, index) => (
          <tr key={index}>
            <th scope="row">
              <bdi>{stream}</bdi>
            </th>
            <td>
              <bdi>{grainNameOf(model, subscriber)}</bdi>
            </td>
            <td class="wrapping">
              <bdi>{error}</bdi>
            </td>
            <Figure text={number(attempts)} />
            <td class="figure">
              <Time at={since} />
            </td>
          </tr>
        ))}
      </Figures>
    </section>
  );
}
