import { useEffect, useMemo, useState } from 'preact/hooks';
import type { Bytes } from '../api/bytes';
import { announce } from '../ui/Announcer';
import { Confirm } from '../ui/Dialog';
import { plural } from '../ui/format';
import { entriesOf, letterFilter } from './entries';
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

/** Redelivers all letters that match a search, in their order. Closing the dialog stops it. */
export function RedeliverDialog({ source, provider, search, onChanged, onClose }: RedeliverDialogProps) {
  const [progress, setProgress] = useState('');
  const closing = useMemo(() => new AbortController(), []);
  useEffect(() => () => closing.abort(), []);
  const run = async (): Promise<void> => {
    const { signal } = closing;
    const tally: Record<Redelivered, number> = { moved: 0, full: 0, changed: 0, invalid: 0 };
    setProgress('Listing the letters…');
    const redelivery = await Redelivery.start(source, provider, signal);

    // They are listed first, so that a letter that fails again is not redelivered twice.
    const keys = await matchingLetters(source, provider, search, signal);
    try {
      for (const key of keys) {
        const [letter] = await entriesOf([key], signal);
        tally[letter ? await redelivery.move(letter) : 'changed']++;
        setProgress(`Returned ${tally.moved} of ${plural(keys.length, 'letter')}…`);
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
      onConfirm={run}
      onClose={onClose}
    >
      {search === '' ? 'All letters' : <>All letters that contain “<bdi>{search}</bdi>”</>} return to their queues, on later pages too.
      Those that do not fit stay here. Closing this dialog stops the redelivery.
    </Confirm>
  );
}

async function matchingLetters({ readable }: Source, provider: Bytes, search: string, signal: AbortSignal): Promise<Bytes[]> {
  const listing = { prefix: `${provider}dead/`, size: pageSize, matches: () => true, matchesValue: letterFilter(search) };
  const keys: Bytes[] = [];
  let from: Bytes | null = null;
  do {
    const page: KeyPage = await listKeys({ ...listing, from }, readable, signal);
    keys.push(...page.keys);
    from = page.next;
  } while (from !== null);
  return keys;
}
