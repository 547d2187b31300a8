import { useState } from 'preact/hooks';
import { call } from '../api/client';
import type { Status } from '../api/types';
import { bytes, duration } from '../ui/format';
import { useLoad, useSeconds } from '../ui/load';

/** How long something is at work on the store, and what the store takes up meanwhile. How much is left nobody knows. */
export function StoreProgress() {
  const [begun] = useState(() => performance.now());
  const { value } = useLoad<{ first: Status; now: Status }>(async (signal, before) => {
    const now = await call<Status>('/v3/maintenance/status', {}, signal);
    return { first: before?.first ?? now, now };
  }, [], { interval: 1000 });
  useSeconds();
  return (
    <div class="bar" data-testid="progress">
      <progress aria-label="Maintenance in progress" />
      <span>{duration((performance.now() - begun) / 1000)}</span>
      {value && (
        <span>
          {bytes(value.now.dbSize ?? 0)} on disk, {bytes(value.now.dbSizeInUse ?? 0)} in use
          {value.now.dbSize !== value.first.dbSize && `; ${bytes(value.first.dbSize ?? 0)} on disk at the start`}
        </span>
      )}
    </div>
  );
}
