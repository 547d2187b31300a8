import type { Member, Status } from '../api/types';
import { memberName } from '../ui/format';
import type { Polled } from '../ui/load';
import { responds, type Lags } from './members';

/** The banner of the Cluster view. It is green only if every member is known to respond. */
export function HealthLine({ status, members, lags }: { status: Status; members: Member[]; lags: Polled<Lags> }) {
  if (status.errors?.length) {
    return <p class="failure">This server is unhealthy: {status.errors.map((text) => text.trim()).join('; ')}.</p>;
  }
  const missing = members.filter((member) => member.ID !== status.header.member_id && !responds(member, lags.value));
  if (missing.length > 0 && lags.value) {
    return (
      <p class="failure" role="alert">
        The cluster is degraded: {missing.length} of {members.length} members {missing.length === 1 ? 'does' : 'do'} not respond (
        <bdi>{missing.map((member) => member.name || memberName(member.ID)).join(', ')}</bdi>). Start or remove{' '}
        {missing.length === 1 ? 'it' : 'them'}.
      </p>
    );
  }
  const leader = members.find((member) => member.ID === status.leader);
  return (
    <p class={missing.length > 0 ? 'notice' : 'good'}>
      This server is healthy. The leader is <bdi>{leader?.name ?? memberName(status.leader)}</bdi>, and there are no alarms.
      {missing.length > 0 && (lags.error ? ` The other members were not checked: ${lags.error.message}` : ' Checking the other members…')}
    </p>
  );
}
