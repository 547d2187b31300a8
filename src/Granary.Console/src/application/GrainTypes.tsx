import { useState } from 'preact/hooks';
import { show } from '../api/bytes';
import { Failure } from '../ui/Dialog';
import { bytes, number } from '../ui/format';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { Figure, Figures } from '../usage/Figures';
import { unescaped } from './names';
import { NoRows } from './NoRows';
import type { Source } from './reading';
import type { FolderSize } from './sizes';
import { grainTypesOf } from './states';

/** The grain types that have stored state, largest first. Rows appear while the others are being counted. */
export function GrainTypes({ source }: { source: Source }) {
  const [counted, setCounted] = useState<FolderSize[]>([]);
  const { value, error, isLoading } = useLoad((signal) => grainTypesOf(source, setCounted, signal), [], { again: source.refreshes });
  const rows = (value ?? counted).toSorted((one, other) => other.bytes - one.bytes);
  return (
    <section aria-labelledby="grain-types">
      <h3 id="grain-types">Grain types</h3>
      <Failure error={error} />
      {rows.length > 0 && (
        <Figures label="Grain types" texts={['Type', 'State', 'Storage']} figures={['Grains', 'Size']}>
          {rows.map((row) => (
            <Row key={row.folder} row={row} />
          ))}
        </Figures>
      )}
      {isLoading && !value && <output class="quiet">Counting…</output>}
      {value?.length === 0 && <NoRows source={source} prefix={`${source.service}storage/`} text="No grain has stored a state." />}
      {rows.some(({ isEstimate }) => isEstimate) && <p class="quiet">~ marks an estimate, which leaves out the chunks of large states.</p>}
    </section>
  );
}

function Row({ row }: { row: FolderSize }) {
  const [provider = '', name = '', type = ''] = row.folder.split('/').slice(3);
  return (
    <tr>
      <th scope="row">
        <a href={link('application', { states: show(row.folder) })} dir="auto">
          {show(type)}
        </a>
      </th>
      <td>
        <bdi>{show(unescaped(name))}</bdi>
      </td>
      <td>
        <bdi>{show(unescaped(provider))}</bdi>
      </td>
      <Figure text={number(row.keys)} isEstimate={row.isEstimate} />
      <Figure text={bytes(row.bytes)} isEstimate={row.isEstimate} />
    </tr>
  );
}
