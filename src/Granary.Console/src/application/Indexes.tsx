import { show } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { plural } from '../ui/format';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { Figures } from '../usage/Figures';
import { definitionsOf, type Definition } from './definitions';
import { GrainLink } from './GrainLink';
import type { Model } from './model';
import { nameOf } from './names';
import type { Source } from './reading';
import { Time } from './Time';

/** The definitions of the service's indexes, if it has any. */
export function Indexes({ source }: { source: Source }) {
  const { value, error } = useLoad((signal) => definitionsOf(source, signal), [], { again: source.refreshes });
  if (!value?.length) {
    return <Failure error={error} />;
  }
  return (
    <section aria-labelledby="indexes">
      <h3 id="indexes">Indexes</h3>
      <Failure error={error} />
      <Figures label="Indexes" texts={['Index', 'State type', 'Status']} figures={['Saved by a silo']}>
        {value.map((definition) => (
          <tr key={definition.folder}>
            <th scope="row">
              <a href={link('application', { index: show(definition.folder) })} dir="auto">
                {nameOf(definition.index)}
              </a>
            </th>
            <td class="wrapping">
              <bdi>{nameOf(definition.type)}</bdi>
            </td>
            <td class="wrapping">
              <IndexStatus definition={definition} model={source.model} />
            </td>
            <td class="figure">
              <Time at={definition.usedAt} />
            </td>
          </tr>
        ))}
      </Figures>
    </section>
  );
}

interface IndexStatusProps {
  definition: Definition;
  model: Model;
}

export const IndexStatus = ({ definition: { isComplete, status, blockingState, duplicates }, model }: IndexStatusProps) => (
  <>
    <bdi class={isComplete ? 'badge good' : undefined}>{status}</bdi>
    {blockingState !== null && <> Correct <GrainLink state={blockingState} model={model} />.</>}
    {duplicates > 0 && ` Several states share ${plural(duplicates, 'unique value')}.`}
  </>
);
