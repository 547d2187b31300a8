import { useState } from 'preact/hooks';
import { show } from '../api/bytes';
import { number } from '../ui/format';
import { link } from '../ui/route';
import { summaryOf, textOf } from './content';
import type { Entry } from './entries';

const maxSummaries = 5;

/** The stream and the items of an entry or a dead letter. */
export const EntryCells = ({ entry }: { entry: Entry }) => (
  <>
    <th scope="row">
      <a href={link('keys', { key: show(entry.stored.key) })} dir="auto">
        {entry.stream?.name ?? 'Not an entry'}
      </a>
    </th>
    <td class="wrapping">{entry.items.length > 0 && <Items entry={entry} />}</td>
  </>
);

function Items({ entry: { items } }: { entry: Entry }) {
  const [isOpen, setOpen] = useState(false);
  const summaries = items.slice(0, maxSummaries).map(summaryOf);
  return (
    <details class="items" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <bdi>{summaries.join(', ')}</bdi>
        {items.length > summaries.length && <span class="quiet"> and {number(items.length - summaries.length)} more</span>}
      </summary>
      {isOpen && (
        <pre class="value" dir="ltr">
          {items.map((item) => textOf(item)).join('\n')}
        </pre>
      )}
    </details>
  );
}
