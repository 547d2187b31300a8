import { show, type Bytes } from '../api/bytes';
import { childrenOf } from '../keys/children';
import { Failure } from '../ui/Dialog';
import { bytes, number } from '../ui/format';
import { useLoad } from '../ui/load';
import { link } from '../ui/route';
import { Figure, Figures } from '../usage/Figures';
import { entriesOf, publishedAt } from './entries';
import { EntryCells } from './EntryCells';
import { nameOf } from './names';
import { NoRows } from './NoRows';
import { Pages } from './Pages';
import type { Source } from './reading';
import { sizesOf, type FolderSize } from './sizes';
import { Time } from './Time';

const maxQueues = 32;
const pageSize = 15;

interface Backlog extends FolderSize {
  provider: Bytes;
  oldestAt: number;
}

/** The queues that have undelivered entries. */
export function Queues({ source, providers }: { source: Source; providers: Bytes[] }) {
  const load = async (signal: AbortSignal) => Promise.all(providers.map((provider) => backlogsOf(provider, source, signal)));
  const { value, error } = useLoad(load, [providers.join('\n')], { again: source.refreshes });
  const backlogs = value?.flat() ?? [];
  return (
    <section aria-labelledby="queues">
      <h3 id="queues">Queues</h3>
      <Failure error={error} />
      {value && backlogs.length === 0 && <NoRows source={source} prefix={`${source.service}queues/`} text="No queue has a backlog." />}
      {backlogs.length > 0 && (
        <Figures label="Queues" texts={['Queue', 'Provider']} figures={['Entries', 'Backlog', 'Oldest entry']}>
          {backlogs.map((backlog) => (
            <tr key={backlog.folder}>
              <th scope="row">
                <a href={link('application', { queue: show(backlog.folder) })}>queue {nameOf(backlog.folder)}</a>
              </th>
              <td>
                <bdi>{nameOf(backlog.provider)}</bdi>
              </td>
              <Figure text={number(backlog.keys)} isEstimate={backlog.isEstimate} />
              <Figure text={bytes(backlog.bytes)} isEstimate={backlog.isEstimate} />
              <td class="figure">
                <Time at={backlog.oldestAt} />
              </td>
            </tr>
          ))}
        </Figures>
      )}
      {value?.some((queues) => queues.length === maxQueues) && <p class="quiet">Showing the {maxQueues} largest queues of a provider.</p>}
    </section>
  );
}

/** The entries of one queue, oldest first. */
export function QueueEntries({ source, folder }: { source: Source; folder: Bytes }) {
  const load = (keys: Bytes[], signal: AbortSignal) => entriesOf(keys, source.model, signal);
  return (
    <section aria-labelledby="entries">
      <h3 id="entries">
        Entries of queue <bdi>{nameOf(folder)}</bdi>
      </h3>
      <Pages source={source} prefix={folder} size={pageSize} load={load} empty="The queue has no entries.">
        {(entries) => (
          <Figures label="Entries" texts={['Stream', 'Items']} figures={['Size', 'Published']}>
            {entries.map((entry) => (
              <tr key={entry.stored.key}>
                <EntryCells entry={entry} />
                <Figure text={bytes(entry.stored.value.length)} />
                <td class="figure">
                  <Time at={publishedAt(entry.stored.key)} />
                </td>
              </tr>
            ))}
          </Figures>
        )}
      </Pages>
    </section>
  );
}

// The folders of checkpoints and of dead letters have no plain number.
async function backlogsOf(provider: Bytes, { readable }: Source, signal: AbortSignal): Promise<Backlog[]> {
  const queues = (await sizesOf(provider, signal)).filter(({ folder }) => /^\d+$/.test(nameOf(folder))).slice(0, maxQueues);
  return Promise.all(
    queues.map(async (queue) => {
      const { entries } = await childrenOf(queue.folder, '', readable, null, 1, null, signal);
      return { ...queue, provider, oldestAt: publishedAt(entries[0]?.key ?? '') };
    }),
  );
}
