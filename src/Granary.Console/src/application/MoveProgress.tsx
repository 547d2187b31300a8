import { show } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { number } from '../ui/format';
import { useLoad } from '../ui/load';
import { Figure, Figures } from '../usage/Figures';
import { movesOf } from './moves';
import { unescaped } from './names';
import type { Source } from './reading';

/** The providers that take part in a move from another store, if there are any. */
export function MoveProgress({ source }: { source: Source }) {
  const { value, error } = useLoad((signal) => movesOf(source, signal), [], { again: source.refreshes });
  if (!value?.length) {
    return <Failure error={error} />;
  }
  return (
    <section aria-labelledby="move">
      <h3 id="move">Move</h3>
      <Failure error={error} />
      <Figures label="Move" texts={['Provider', 'Phase']} figures={['Keys in Granary', 'Rows in the old store']}>
        {value.map(({ folder, phase, size, oldCount }) => (
          <tr key={folder}>
            <th scope="row">
              <bdi>{show(unescaped(folder))}</bdi>
            </th>
            <td>
              <span class={phase === 'Finished' ? 'badge good' : 'badge'}>{phase}</span>
            </td>
            <Figure text={number(size?.keys ?? 0)} isEstimate={size?.isEstimate} />
            <Figure text={Number.isNaN(oldCount) ? 'unknown' : number(oldCount)} />
          </tr>
        ))}
      </Figures>
    </section>
  );
}
