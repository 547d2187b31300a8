import { useState } from 'preact/hooks';
import { call, settings } from '../api/client';
import { openDashboard } from '../api/dashboard';
import type { Alarm, Member, Status } from '../api/types';
import { Confirm, Failure } from '../ui/Dialog';
import { bytes, memberName, number } from '../ui/format';
import { useLoad } from '../ui/load';
import { PageHead } from '../ui/PageHead';
import { perform } from '../ui/perform';
import { link } from '../ui/route';
import { useStore } from '../ui/store';
import { alarmsOf } from './alarms';
import { Backup } from './Backup';
import { FactList } from './FactList';
import { HealthLine } from './HealthLine';
import { isWitness, responds, type Lags } from './members';
import { Upkeep } from './Upkeep';

interface Cluster {
  members: Member[];
  status: Status;
}

/** The members of the cluster, and how the one is that the page came from: the gateway answers for that one alone. */
export function ClusterView() {
  const { value, error, isStale, reload } = useLoad(async (signal): Promise<Cluster> => {
    const [{ members }, status] = await Promise.all([
      call<{ members?: Member[] }>('/v3/cluster/member/list', {}, signal),
      call<Status>('/v3/maintenance/status', {}, signal),
    ]);
    return { members: members ?? [], status };
  }, []);
  // Only root may ask for it.
  const loadedLags = useLoad((signal) => call<Lags>('lag?witnesses', null, signal), [value?.members.map(({ ID }) => ID).join()]);
  const lags = loadedLags.isStale ? { ...loadedLags, value: null } : loadedLags;
  const refresh = (): void => {
    reload();
    lags.reload();
  };
  return (
    <div class="page">
      <PageHead title="Cluster" onRefresh={refresh}>
        <a href={link('charts')}>Charts of this server</a>
        <GrainDashboard />
      </PageHead>
      <Failure error={error} />
      {value && (
        <>
          <HealthLine status={value.status} isStale={isStale} members={value.members} lags={lags} />
          <Alarms alarms={alarmsOf(value.status)} onDisarmed={reload} />
          <Members members={value.members} status={value.status} lags={lags.value} onMoved={reload} />
          <ThisServer status={value.status} />
          <Backup />
          <Upkeep revision={value.status.header.revision} onDone={reload} />
        </>
      )}
    </div>
  );
}

/** Leads to Orleans' dashboard, where the server has it and who is there may see it. */
function GrainDashboard() {
  const { grainDashboard } = useStore(settings);
  const { value: isOpen } = useLoad(async () => grainDashboard && (await openDashboard()), [grainDashboard], { interval: null });
  return isOpen ? (
    <a href="grains/" target="_blank" rel="noopener">
      Orleans dashboard (new tab)
    </a>
  ) : null;
}

function Alarms({ alarms, onDisarmed }: { alarms: Alarm[]; onDisarmed: () => void }) {
  const [disarmed, setDisarmed] = useState<Alarm | null>(null);
  const { readOnly } = useStore(settings);
  return (
    <>
      {alarms.map((alarm) => (
        <p key={`${alarm.memberID} ${alarm.alarm}`} class="failure" role="alert">
          Alarm {alarm.alarm} on member {memberName(alarm.memberID)}:{' '}
          {alarm.alarm === 'NOSPACE' ? 'writes that need more space are rejected.' : 'its data differs from that of the other members.'}{' '}
          {!readOnly && (
            <button type="button" class="small" onClick={() => setDisarmed(alarm)}>
              Disarm
            </button>
          )}
        </p>
      ))}
      {disarmed && (
        <Confirm
          title={`Disarm ${disarmed.alarm}?`}
          action="Disarm"
          onClose={() => setDisarmed(null)}
          onConfirm={() =>
            perform('/v3/maintenance/alarm', { action: 'DEACTIVATE', memberID: disarmed.memberID, alarm: disarmed.alarm }, 'Alarm disarmed', onDisarmed)
          }
        >
          Writes will be accepted again. The alarm is raised again if its cause persists.
        </Confirm>
      )}
    </>
  );
}

function roleOf(member: Member, status: Status): string {
  return isWitness(member) ? 'witness' : member.isLearner ? 'learner' : member.ID === status.leader ? 'leader' : 'follower';
}

function lagOf(member: Member, lags: Lags): string {
  const lag = lags[member.ID];
  if (lag === undefined) {
    return member.name ? 'does not respond' : '';
  }
  if (lag === null) {
    return '';
  }
  return lag === 0 ? 'none' : `${number(lag)} ${lag === 1 ? 'record' : 'records'}`;
}

interface MembersProps {
  members: Member[];
  status: Status;
  lags: Lags | null;
  onMoved: () => void;
}

function Members({ members, status, lags, onMoved }: MembersProps) {
  const [next, setNext] = useState<Member | null>(null);
  const { readOnly } = useStore(settings);
  const here = status.header.member_id;
  const canMove = !readOnly && status.leader === here && members.length > 1;
  return (
    <section aria-labelledby="members">
      <h3 id="members">Members</h3>
      <div class="scrolled">
        <table>
          <thead>
            <tr>
              <th scope="col">Member</th>
              <th scope="col">ID</th>
              <th scope="col">Role</th>
              {lags && <th scope="col">Lag</th>}
              <th scope="col">Client URLs</th>
              <th scope="col">Peer URLs</th>
              {canMove && (
                <th scope="col">
                  <span class="unseen">Move leadership</span>
                </th>
              )}
            </tr>
          </thead>
          <tbody>
            {members.map((member) => (
              <tr key={member.ID}>
                <th scope="row">
                  {member.name || <span class="quiet">not started</span>} {member.ID === here && <span class="badge">this server</span>}
                </th>
                <td>
                  <code>{memberName(member.ID)}</code>
                </td>
                <td>{roleOf(member, status)}</td>
                {lags && <td>{lagOf(member, lags)}</td>}
                <td>{member.clientURLs?.join(', ')}</td>
                <td>{member.peerURLs?.join(', ')}</td>
                {canMove && (
                  <td>
                    {member.ID !== here && !member.isLearner && !isWitness(member) && responds(member, lags) && (
                      <button type="button" class="small" onClick={() => setNext(member)}>
                        Make leader
                      </button>
                    )}
                  </td>
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {!readOnly && members.length > 1 && status.leader !== here && <p class="quiet">To move leadership, open the leader's console.</p>}
      {next && (
        <Confirm
          title={`Move leadership to ${next.name}?`}
          action="Move leadership"
          onClose={() => setNext(null)}
          onConfirm={() => perform('/v3/maintenance/transfer-leadership', { targetID: next.ID }, 'Leadership moved', onMoved)}
        >
          Writes pause briefly until the new leader takes over.
        </Confirm>
      )}
    </section>
  );
}

function ThisServer({ status }: { status: Status }) {
  const size = Number(status.dbSize ?? 0);
  const inUse = Number(status.dbSizeInUse ?? 0);
  const quota = Number(status.dbSizeQuota ?? 0);
  const index = BigInt(status.raftIndex ?? '0');
  const applied = BigInt(status.raftAppliedIndex ?? '0');
  const { version } = useStore(settings);
  const facts: [string, string][] = [
    ['Version', `Granary ${version}, compatible with etcd ${status.version}`],
    ['Revision', number(status.header.revision)],
    ['Term', status.raftTerm ?? '0'],
    ['Index', number(String(index))],
    ['Applied index', number(String(applied))],
    ['Apply lag', number(String(index - applied))],
    ['Database', `${bytes(size)}, ${bytes(inUse)} in use`],
  ];
  return (
    <section aria-labelledby="here">
      <h3 id="here">This server</h3>
      <p class="quiet">These statistics describe the server that serves this page. Each member has its own console.</p>
      <FactList facts={facts} />
      {quota > 0 ? (
        <label class="field">
          <span>
            Quota: {bytes(inUse)} of {bytes(quota)} used ({((inUse / quota) * 100).toFixed(1)} %). At the limit, writes that need space are rejected.
          </span>
          <meter class="quota" min={0} max={quota} low={quota * 0.8} high={quota * 0.95} optimum={0} value={inUse} />
        </label>
      ) : (
        <p class="quiet">There is no quota.</p>
      )}
    </section>
  );
}
