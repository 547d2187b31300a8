import type { Member, Status } from '../api/types';
import { explain } from '../ui/explain';
import { memberName } from '../ui/format';
import type { Loaded } from '../ui/load';
import { troublesOf } from './alarms';
import { responds, type Lags } from './members';

interface HealthLineProps {
  status: Status;
  isStale: boolean;
  members: Member[];
  lags: Loaded<Lags>;
}

/** The banner of the Cluster view. It is green only if every member is known to respond. */
export function HealthLine({ status, isStale, members, lags }: HealthLineProps) {
  if (isStale) {
    return <p class="failure">The health of this server is unknown, because it does not report its status. Check that it runs.</p>;
  }
  const troubles = troublesOf(status);
  const missing = members.filter((member) => member.ID !== status.header.member_id && !responds(member, lags.value));
  const isDegraded = missing.length > 0 && lags.value !== null;
  const leader = members.find((member) => member.ID === status.leader);
  const remedy = leader ? 'Start or remove' : 'Start';
  const unchecked =
    missing.length > 0 &&
    !isDegraded &&
    (lags.error ? ` The other members were not checked. ${explain(lags.error)}` : ' Checking the other members…');
  return (
    <>
      {troubles.length > 0 && (
        <p class="failure">
          This server is unhealthy: {troubles.join('; ')}.{unchecked}
        </p>
      )}
      {isDegraded && (
        <p class="failure" role="alert">
          The cluster is degraded: {missing.length} of {members.length} members {missing.length === 1 ? 'does' : 'do'} not respond (
          <bdi>{missing.map((member) => member.name || memberName(member.ID)).join(', ')}</bdi>). {remedy}{' '}
          {missing.length === 1 ? 'it' : 'them'}.
        </p>
      )}
      {troubles.length === 0 && !isDegraded && (
        <p class={unchecked ? 'notice' : 'good'}>
          This server is healthy. The leader is <bdi>{leader?.name ?? memberName(status.leader)}</bdi>, and there are no alarms.{unchecked}
        </p>
      )}
    </>
  );
}
