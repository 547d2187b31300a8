import { useState } from 'preact/hooks';
import { fromBase64, parse, show, toBase64 } from '../api/bytes';
import { ApiError, settings } from '../api/client';
import { Confirm, Failure } from '../ui/Dialog';
import { FormDialog } from '../ui/FormDialog';
import { perform } from '../ui/perform';
import { useStore } from '../ui/store';
import { useReport, type Coverage, type RangeStatus } from './api';
import { Figures, RateCells, SizeCells } from './Figures';

/** The key ranges, which only the root role may list. */
export function Ranges({ refreshes }: { refreshes: number }) {
  const { value, error, reload } = useReport<{ ranges: RangeStatus[]; coverage: Coverage }>('range/list', {}, refreshes);
  const { readOnly } = useStore(settings);
  const [isSplitting, setSplitting] = useState(false);
  const [merged, setMerged] = useState<string | null>(null);
  if (error instanceof ApiError && error.isDenied) {
    return null;
  }
  return (
    <section aria-labelledby="ranges">
      <div class="bar">
        <h3 id="ranges">Ranges</h3>
        {!readOnly && (
          <button type="button" class="small" onClick={() => setSplitting(true)}>
            Split at a key
          </button>
        )}
      </div>
      <p class="quiet">Each range has its own grain and write queue. The server never merges at a pinned boundary.</p>
      <Failure error={error} />
      {value && (
        <Figures label="List of ranges" texts={['Bounds', 'Start', 'Grain']} figures={['Keys', 'Live', 'Reads/s', 'Writes/s']} hasActions={!readOnly}>
          {value.ranges.map((range) => (
            <tr key={range.id}>
              <th scope="row">
                <Bounds range={range} />
              </th>
              <td>{range.start && (range.pinned ? 'pinned' : 'automatic')}</td>
              <td>
                <bdi>{range.grain}</bdi>
              </td>
              <SizeCells size={range} />
              <RateCells rates={range} coverage={value.coverage} />
              {!readOnly && (
                <td>
                  {range.start && (
                    <button type="button" class="small" onClick={() => setMerged(range.start ?? null)}>
                      Merge with previous
                    </button>
                  )}
                </td>
              )}
            </tr>
          ))}
        </Figures>
      )}
      {isSplitting && (
        <FormDialog
          title="Split a range"
          action="Split"
          fields={[{ name: 'key', label: 'First key of the new range' }]}
          onClose={() => setSplitting(false)}
          onSubmit={({ key = '' }) => perform('/v3/granary/range/split', { key: toBase64(parse(key)) }, 'Range split', reload)}
        />
      )}
      {merged !== null && (
        <Confirm title="Merge two ranges?" action="Merge" onClose={() => setMerged(null)} onConfirm={() => perform('/v3/granary/range/merge', { key: merged }, 'Ranges merged', reload)}>
          The writes before and after <bdi>{show(fromBase64(merged))}</bdi> will share one queue. No data changes.
        </Confirm>
      )}
    </section>
  );
}

function Bounds({ range }: { range: RangeStatus }) {
  const [first, end] = [range.start, range.end].map((key) => key && <bdi key={key}>{show(fromBase64(key))}</bdi>);
  return first && end ? <>{first} up to {end}</> : first ? <>from {first} onward</> : end ? <>before {end}</> : <>all keys</>;
}
