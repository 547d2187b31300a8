import { call } from '../api/client';
import { duration, number } from '../ui/format';
import { useLoad } from '../ui/load';
import { FactList } from './FactList';

// BackupStatusResponse of protos/granary/backup.proto. The gateway omits default values.
interface BackupStatus {
  enabled?: boolean;
  lag_seconds?: number;
  interval_seconds?: number;
  revision?: string;
  url?: string;
  errors?: string[];
}

/** The state of the continuous backup, as this server knows it. */
export function Backup() {
  const { value: status } = useLoad((signal) => call<BackupStatus>('/v3/granary/backup/status', {}, signal), []);
  return (
    status && (
      <section aria-labelledby="backup">
        <h3 id="backup">Backup</h3>
        {status.enabled ? (
          <Facts status={status} />
        ) : (
          <p class="quiet">
            This server has no continuous backup. Start it with <code>--backup-url</code> to be able to restore any revision.
          </p>
        )}
      </section>
    )
  );
}

function Facts({ status }: { status: BackupStatus }) {
  const lag = status.lag_seconds ?? 0;
  const facts: [string, string][] = [
    ['Lag', lag === 0 ? 'none' : duration(lag)],
    ['Restorable up to', status.revision ? `revision ${number(status.revision)}` : 'not known yet'],
    ['Location', status.url ?? 'visible to the root role'],
  ];
  return (
    <>
      {lag > (status.interval_seconds ?? 0) && <p class="failure">The backup is lagging: it cannot restore the writes of the last {duration(lag)}.</p>}
      {status.errors?.map((text) => (
        <p key={text} class="failure">
          The backup {text}
        </p>
      ))}
      <FactList facts={facts} />
    </>
  );
}
