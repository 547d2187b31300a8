import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Bytes } from '../api/bytes';
import { announce } from '../ui/Announcer';
import { Confirm } from '../ui/Dialog';
import { explain } from '../ui/explain';
import { plural } from '../ui/format';
import { useLoad } from '../ui/load';
import { entriesOf, entryFilter } from './entries';
import { listKeys, type KeyPage, type Source } from './reading';
import { Redelivery, type Redelivered } from './redelivery';

const pageSize = 1000;

interface RedeliverDialogProps {
  source: Source;
  provider: Bytes;
  search: string;
  onChanged: () => void;
  onClose: () => void;
}

/** Counts the letters that match a search, and then redelivers exactly those, in their order. Closing the dialog stops it. */
export function RedeliverDialog({ source, provider, search, onChanged, onClose }: RedeliverDialogProps) {
  const [progress, setProgress] = useState('');
  const closing = useMemo(() => new AbortController(), []);
  useEffect(() => () => closing.abort(), []);

  // They are listed once, so that a letter that fails again is not redelivered twice.
  const { value: keys, error } = useLoad((signal) => matchingLetters(source, provider, search, signal), [], { interval: null });
  const run = async (): Promise<void> => {
    const { signal } = closing;
    const tally: Record<Redelivered, number> = { moved: 0, full: 0, changed: 0, invalid: 0 };
    const redelivery = await Redelivery.start(source, provider, signal);
    try {
      for (const key of keys ?? []) {
        const [letter] = await entriesOf([key], source.model, signal);
        tally[letter ? await redelivery.move(letter) : 'changed']++;
        setProgress(`Returned ${tally.moved} of ${plural(keys?.length ?? 0, 'letter')}…`);
      }
    } finally {
      onChanged();
    }
    const done = `Returned ${plural(tally.moved, 'letter')} to the queues.`;
    const obstacles = [
      tally.full > 0 && `A full queue has refused ${plural(tally.full, 'letter')}. ${redelivery.remedy}`,
      tally.invalid > 0 && `Skipped ${plural(tally.invalid, 'value')} in another format, which can only be deleted.`,
    ].filter(Boolean);
    if (obstacles.length > 0) {
      throw new Error([done, ...obstacles].join(' '));
    }
    announce(done);
  };
  return (
    <Confirm
      title="Deliver these letters again?"
      action="Deliver again"
      progress={<output>{progress}</output>}
      isDisabled={!keys?.length}
      onConfirm={run}
      onClose={onClose}
    >
      {keys ? `Found ${plural(keys.length, 'letter')}` : error ? explain(error) : 'Counting the letters…'}
      {keys && (search === '' ? '.' : <> with “<bdi>{search}</bdi>”.</>)}
      {Boolean(keys?.length) && ' Each returns to its queue, unless that is full. Closing this dialog stops the redelivery.'}
    </Confirm>
  );
}

async function matchingLetters({ readable, model }: Source, provider: Bytes, search: string, signal: AbortSignal): Promise<Bytes[]> {
  const listing = { prefix: `${provider}dead/`, size: pageSize, matches: () => true, matchesValue: entryFilter(search, model) };
  const keys: Bytes[] = [];
  let from: Bytes | null = null;
  do {
    const page: KeyPage = await listKeys({ ...listing, from }, readable, signal);
    keys.push(...page.keys);
    from = page.next;
  } while (from !== null);
  return keys;
}
