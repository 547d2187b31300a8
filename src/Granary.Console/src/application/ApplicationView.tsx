import { useState } from 'preact/hooks';
import { readableSpans } from '../access/permissions';
import { parse, show, type Bytes } from '../api/bytes';
import { session } from '../api/client';
import type { Span } from '../api/spans';
import { Failure } from '../ui/Dialog';
import { useLoad } from '../ui/load';
import { PageHead } from '../ui/PageHead';
import { go, link } from '../ui/route';
import { DeadLetters } from './DeadLetters';
import { FailingDeliveries, failuresOf } from './FailingDeliveries';
import { Grains } from './Grains';
import { GrainTypes } from './GrainTypes';
import { Indexes } from './Indexes';
import { IndexSearch } from './IndexSearch';
import { modelOf } from './model';
import { MoveProgress } from './MoveProgress';
import { nameOf, root } from './names';
import { QueueEntries, Queues } from './Queues';
import { foldersOf, maxFolders, mayReadAll, type Source } from './reading';
import { Reminders } from './Reminders';
import { Scheduled } from './Scheduled';
import { Silos } from './Silos';
import { Subscribers } from './Subscribers';

const modelInterval = 60_000;

interface Applications {
  readable: Span[];
  /** The folders of the ServiceIds and of the ClusterIds. One folder can be both. */
  services: Bytes[];
  clusters: Bytes[];
  isComplete: boolean;
}

/** An Orleans application, as the keys of its providers describe it. No silo is called, so the store can be a separate one. */
export function ApplicationView({ params }: { params: URLSearchParams }) {
  const [refreshes, setRefreshes] = useState(0);
  const { value, error } = useLoad(discover, [], { again: refreshes });
  const [states, queue, index, key, wanted] = ['states', 'queue', 'index', 'key', 'service'].map((name) => parse(params.get(name) ?? ''));
  const detail = states || queue || index;
  const named = detail || wanted || '';
  const service = value?.services.find((folder) => named.startsWith(folder)) ?? value?.services[0] ?? root;
  const loadModel = async (signal: AbortSignal) => value && modelOf(service, value.readable, signal);
  const model = useLoad(loadModel, [service, value === null], { again: refreshes, interval: modelInterval });
  const source = value && model.value && { service, clusters: value.clusters, readable: value.readable, model: model.value, refreshes };
  const refresh = (): void => setRefreshes((count) => count + 1);
  return (
    <div class="page">
      <PageHead title="Application" onRefresh={refresh}>
        {value && value.services.length > 0 && (
          <select aria-label="Service" value={show(service)} onChange={(event) => showService(event.currentTarget.value)}>
            {value.services.map((folder) => (
              <option key={folder} value={show(folder)}>
                {nameOf(folder)}
              </option>
            ))}
          </select>
        )}
        {detail && <a href={link('application', { service: show(service) })}>Overview</a>}
      </PageHead>
      <Failure error={error ?? model.error} />
      {value && !value.isComplete && <p class="notice">Only the first {maxFolders} folders below {root} are read.</p>}
      {source && service !== root && <Restrictions source={source} />}
      {source && states && <Grains key={states} source={source} folder={states} selected={key || null} />}
      {source && !states && queue && <QueueEntries key={queue} source={source} folder={queue} />}
      {source && !states && !queue && index && <IndexSearch key={index} source={source} folder={index} />}
      {source && !detail && <Overview key={service} source={source} applications={value} onChanged={refresh} />}
    </div>
  );
}

const showService = (service: string): void => go('application', { service });

function Restrictions({ source: { service, readable } }: { source: Source }) {
  const model = `${service}model/`;
  return mayReadAll(readable, service) ? null : (
    <p class="notice">
      Your roles permit reading only some of this application's keys, so parts of it are missing here.
      {!mayReadAll(readable, model) && ` Without ${show(model)}, integer keys are hexadecimal, and the members of items have no names.`}
    </p>
  );
}

function Overview({ source, applications, onChanged }: { source: Source; applications: Applications; onChanged: () => void }) {
  const providers = (signal: AbortSignal) => foldersOf(`${source.service}queues/`, source.readable, signal);
  const { value, error } = useLoad(providers, [], { again: source.refreshes });
  const failures = useLoad((signal) => failuresOf(source, signal), [], { again: source.refreshes });
  const { services, clusters } = applications;
  if (services.length + clusters.length === 0) {
    return <p class="empty">No Orleans application has keys that you may read. Its providers store them below {root}.</p>;
  }
  return (
    <>
      <Failure error={failures.error} />
      {failures.value && <FailingDeliveries failures={failures.value} model={source.model} />}
      <Silos source={source} />
      <MoveProgress source={source} />
      <div class="halves">
        <GrainTypes source={source} />
        <Reminders source={source} />
      </div>
      <Indexes source={source} />
      <Subscribers source={source} failing={failures.value?.oldest ?? []} />
      <Failure error={error} />
      {value && <Queues source={source} providers={value} />}
      <Scheduled source={source} />
      {value?.map((provider) => (
        <DeadLetters key={provider} source={source} provider={provider} onChanged={onChanged} />
      ))}
    </>
  );
}

async function discover(signal: AbortSignal): Promise<Applications> {
  const readable = await readableSpans(session.value.user);
  const folders = await foldersOf(root, readable, signal);
  const parts = (await Promise.all(folders.map((folder) => foldersOf(folder, readable, signal)))).flat();
  const having = (...names: string[]): Bytes[] => folders.filter((folder) => names.some((name) => parts.includes(`${folder}${name}/`)));
  return {
    readable,
    services: having('storage', 'reminders', 'queues', 'indexes', 'move', 'failures'),
    clusters: having('membership'),
    isComplete: folders.length < maxFolders,
  };
}
