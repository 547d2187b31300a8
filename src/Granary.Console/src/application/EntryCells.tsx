import { show } from '../api/bytes';
import { number } from '../ui/format';
import { link } from '../ui/route';
import type { Entry } from './entries';

/** The stream and the items of an entry or a dead letter. */
export const EntryCells = ({ entry }: { entry: Entry }) => (
  <>
    <th scope="row">
      <a href={link('keys', { key: show(entry.stored.key) })} dir="auto">
        {entry.stream?.name ?? 'Not an entry'}
      </a>
    </th>
    <td class="wrapping">
      <bdi>{entry.items.join(', ')}</bdi>
      {entry.itemCount > entry.items.length && <span class="quiet"> and {number(entry.itemCount - entry.items.length)} more</span>}
    </td>
  </>
);
