import type { FunctionComponent } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { AccessView } from './access/AccessView';
import { SignInDialog } from './access/SignInDialog';
import { audience, session, settings, signOut } from './api/client';
import { ApplicationView } from './application/ApplicationView';
import { ChartsView } from './charts/ChartsView';
import { ClusterView } from './cluster/ClusterView';
import { ServerHealth } from './cluster/Health';
import { KeysView } from './keys/KeysView';
import { LeasesView } from './leases/LeasesView';
import { LocksView } from './leases/LocksView';
import { LiveView } from './live/LiveView';
import { StoresView } from './stores/StoresView';
import { StreamsView } from './streams/StreamsView';
import { Announcer } from './ui/Announcer';
import { Banner } from './ui/Banner';
import { HelpDialog } from './ui/HelpDialog';
import { go, link, route, views, type View } from './ui/route';
import { useStore } from './ui/store';
import { UsageView } from './usage/UsageView';

interface Shown {
  title: string;
  component: FunctionComponent<{ params: URLSearchParams }>;
}

const shown: Record<View, Shown> = {
  keys: { title: 'Keys', component: KeysView },
  live: { title: 'Live', component: LiveView },
  leases: { title: 'Leases', component: LeasesView },
  locks: { title: 'Locks', component: LocksView },
  cluster: { title: 'Cluster', component: ClusterView },
  charts: { title: 'Charts', component: ChartsView },
  access: { title: 'Access', component: AccessView },
  usage: { title: 'Usage', component: UsageView },
  streams: { title: 'Streams', component: StreamsView },
  stores: { title: 'Stores', component: StoresView },
  application: { title: 'Application', component: ApplicationView },
};

// A named store has no grains of applications, and manages no stores.
const viewsOf = (store: string | undefined): View[] => views.filter((view) => !store || (view !== 'streams' && view !== 'stores'));

export function App() {
  const { view: wanted, params } = useStore(route);
  const { user, isAsked, isAnswering } = useStore(session);
  const { readOnly, version, store } = useStore(settings);
  const view = viewsOf(store).includes(wanted) ? wanted : 'keys';
  const seenBy = useStore(audience);
  const [isHelping, setHelping] = useState(false);
  const { title, component: Component } = shown[view];

  useEffect(() => {
    document.title = [title, store, 'Granary'].filter(Boolean).join(' · ');
  }, [title, store]);

  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      const isWriting = event.target instanceof HTMLInputElement || event.target instanceof HTMLTextAreaElement || event.target instanceof HTMLSelectElement;
      if (isWriting || event.ctrlKey || event.altKey || event.metaKey || document.querySelector('dialog[open]')) {
        return;
      }
      const numbered = viewsOf(settings.value.store).find((_, index) => event.key === String((index + 1) % 10));
      if (event.key === '?') {
        setHelping(true);
      } else if (event.key === '/') {
        search();
      } else if (event.key === 'a') {
        go('application');
      } else if (numbered) {
        go(numbered);
      } else {
        return;
      }
      event.preventDefault();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);

  return (
    <>
      <a class="skip" href="#main" onClick={(event) => (event.preventDefault(), document.getElementById('main')!.focus())}>
        Skip to content
      </a>
      <header class="top">
        <span class="brand">Granary</span>
        {store && <span class="badge">store {store}</span>}
        <nav aria-label="Views">
          {viewsOf(store).map((one) => (
            <a key={one} href={link(one)} aria-current={one === view ? 'page' : undefined}>
              {shown[one].title}
            </a>
          ))}
        </nav>
        <span class="spread" />
        <ServerHealth />
        {readOnly && <span class="badge">read-only</span>}
        {isAsked && (
          <button type="button" class="small" onClick={() => session.set({ ...session.value, isAnswering: true })}>
            Sign in
          </button>
        )}
        {user !== null && (
          <>
            <span class="quiet">
              Signed in as <bdi>{user}</bdi>
            </span>
            <button type="button" class="small" onClick={signOut}>
              Sign out
            </button>
          </>
        )}
        <button type="button" class="small" title={`Granary ${version}`} onClick={() => setHelping(true)}>
          Help <kbd>?</kbd>
        </button>
      </header>
      <Banner />
      <main id="main" tabIndex={-1}>
        <h1 class="unseen">{title}</h1>
        <Component key={`${view} ${seenBy}`} params={params} />
      </main>
      {isAnswering && <SignInDialog />}
      {isHelping && <HelpDialog onClose={() => setHelping(false)} />}
      <Announcer />
    </>
  );
}

function search(): void {
  const field = document.getElementById('search');
  if (field instanceof HTMLInputElement) {
    field.focus();
    field.select();
  } else {
    go('keys');
    requestAnimationFrame(() => requestAnimationFrame(() => document.getElementById('search')?.focus()));
  }
}
