import { useState } from 'preact/hooks';
import { fromBase64, parse, show, toBase64 } from '../api/bytes';
import { settings } from '../api/client';
import type { Base64 } from '../api/types';
import { Confirm, Failure } from '../ui/Dialog';
import { duration, number } from '../ui/format';
import { PageHead } from '../ui/PageHead';
import { perform } from '../ui/perform';
import { link } from '../ui/route';
import { useSearch } from '../ui/search';
import { useStore } from '../ui/store';
import { useReport } from '../usage/api';
import { Figure, Figures } from '../usage/Figures';

// The messages of protos/granary/streams.proto.

interface Subscription {
  subscriber: Base64;
  id?: string;
  key?: Base64;
  is_prefix?: boolean;
  revision: string;
  lag_revisions?: string;
  lag_seconds?: number;
  failures?: string;
  last_error?: string;
  member?: string;
  unresponsive?: boolean;
}

interface SubscriptionList {
  subscriptions?: Subscription[];
  more?: boolean;
  missing_members?: string[];
}

/** The durable subscriptions of grains, which only the root role may list. */
export function StreamsView() {
  const { typed, wanted: prefix, onInput } = useSearch('subscribers');
  const [skipped, setSkipped] = useState<Subscription | null>(null);
  const { value, error, reload } = useReport<SubscriptionList>('subscription/list', { subscriber_prefix: toBase64(parse(prefix)) }, 0);
  const { readOnly } = useStore(settings);
  const skip = ({ subscriber, id, revision }: Subscription): Promise<void> =>
    perform('/v3/granary/subscription/skip', { subscriber, id, revision }, `Revision ${revision} skipped`, reload);
  return (
    <div class="page">
      <PageHead title="Streams" onRefresh={reload}>
        <label class="pair">
          <span>Subscriber starts with</span>
          <input value={typed} onInput={(event) => onInput(event.currentTarget.value)} />
        </label>
      </PageHead>
      <p class="quiet">
        The durable subscriptions of grains to keys, failing ones first. The lag counts the revisions of all keys. Queue streams have{' '}
        <a href={link('application')}>their backlog and dead letters</a> in the Application view.
      </p>
      <Failure error={error} />
      {value?.missing_members && (
        <p role="alert">
          These members have not reported their subscriptions: <bdi>{value.missing_members.join(', ')}</bdi>
        </p>
      )}
      {value && !value.subscriptions && (
        <p>{prefix === '' ? 'No running member reports a subscription.' : 'No subscriber starts with this.'}</p>
      )}
      {value?.subscriptions && (
        <Figures
          label="List of subscriptions"
          texts={['Subscriber', 'Stream', 'Member', 'Last error']}
          figures={['Revision', 'Lag', 'Age', 'Failures']}
          hasActions={!readOnly}
        >
          {value.subscriptions.map((one) => (
            <Row key={`${one.subscriber} ${one.id} ${one.key}`} subscription={one} onSkip={readOnly ? null : () => setSkipped(one)} />
          ))}
        </Figures>
      )}
      {value?.more && <p class="quiet">There are more subscriptions. Enter the start of a subscriber to select them.</p>}
      {skipped && (
        <Confirm title={`Skip revision ${skipped.revision}?`} action="Skip" onClose={() => setSkipped(null)} onConfirm={() => skip(skipped)}>
          <bdi>{show(fromBase64(skipped.subscriber))}</bdi> will continue without the events of this revision.
        </Confirm>
      )}
    </div>
  );
}

function Row({ subscription, onSkip }: { subscription: Subscription; onSkip: (() => void) | null }) {
  return (
    <tr>
      <th scope="row" class="wrapping">
        <bdi>{show(fromBase64(subscription.subscriber))}</bdi>
      </th>
      <td class="wrapping">
        {subscription.is_prefix ? 'prefix' : 'key'} “<bdi>{show(fromBase64(subscription.key))}</bdi>”
      </td>
      <td>
        <bdi>{subscription.member}</bdi>
      </td>
      <td class="wrapping">
        <bdi>{subscription.last_error}</bdi>
      </td>
      <Figure text={subscription.revision} />
      <Figure text={number(subscription.lag_revisions ?? 0)} />
      <Figure text={duration(Math.floor(subscription.lag_seconds ?? 0))} />
      <Figure text={number(subscription.failures ?? 0)} />
      {onSkip && (
        <td>
          {subscription.unresponsive && <span class="quiet">A skip does not help a handler that hangs.</span>}
          {subscription.failures && !subscription.unresponsive && (
            <button type="button" class="small" onClick={onSkip}>
              Skip revision
            </button>
          )}
        </td>
      )}
    </tr>
  );
}
