import { discardDrafts } from '../ui/drafts';
import { Store } from '../ui/store';

/** What the server has refused, in its own words. */
export class ApiError extends Error {
  constructor(
    message: string,
    readonly code: number,
  ) {
    super(message.replace(/^(rpc error: code = \w+ desc = )?etcdserver: /, ''));
  }

  get isCompacted(): boolean {
    return this.message.includes('has been compacted');
  }

  get isDenied(): boolean {
    return this.code === 7;
  }

  /** Whether the same request would fail again: it is invalid, denied, impossible, out of range, unimplemented or unauthenticated. */
  get isRefusal(): boolean {
    return [3, 7, 9, 11, 12, 16].includes(this.code);
  }
}

/** The server did not answer. It is asked until it does; then whoever follows the connection tries again. */
export class ConnectionError extends Error {
  constructor() {
    super('The server is not responding.');
  }
}

export interface Session {
  /** Who has signed in; null for nobody, which is all that there is without authentication. */
  user: string | null;
  /** Whether the server has asked who is there, and nobody has said so yet. */
  isAsked: boolean;
  /** Whether the dialog for it is to be seen. */
  isAnswering: boolean;
}

/** An identity provider. Its endpoints are null until the server has reached it. */
export interface Provider {
  name: string;
  issuer: string;
  clientId: string;
  scopes: string;
  authorizationEndpoint: string | null;
  tokenEndpoint: string | null;
}

export interface Settings {
  readOnly: boolean;
  version: string;
  /** The member's name. */
  name: string;
  /** The name of the store; absent for the default store. */
  store?: string;
  /** Whether the server has Orleans' dashboard beside the console. */
  grainDashboard: boolean;
  /** The providers that offer a sign-in. Absent if the server trusts no issuer. */
  providers?: Provider[];
}

export const isLost = new Store(false);
export const session = new Store<Session>({ user: null, isAsked: false, isAnswering: false });
export const settings = new Store<Settings>({ readOnly: false, version: '', name: '', grainDashboard: false });

/** Grows when everything that is shown should be asked for again: the server is back, or who was there has signed in again. */
export const epoch = new Store(0);

/** Grows when somebody leaves, or somebody else comes: nothing of what the one has seen is for the other, and every view begins anew. */
export const audience = new Store(0);

// In memory only: it is gone with the page.
let token: string | null = null;

// Whose token it is, or was until it ended.
let lastUser: string | null = null;

export const currentToken = (): string | null => token;

const refresh = (): void => epoch.set(epoch.value + 1);

const pause = (milliseconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds));

/** Says that the server is away, and asks for it until it is back. */
export async function lose(): Promise<void> {
  if (isLost.value) {
    return;
  }
  isLost.set(true);
  for (let wait = 200; ; wait = Math.min(wait * 1.5, 5000)) {
    await pause(wait);
    try {
      const answer = await fetch('/version', { cache: 'no-store', signal: AbortSignal.timeout(5000) });
      if (answer.ok) {
        break;
      }
    } catch {
      // Not yet.
    }
  }
  isLost.set(false);
  refresh();
}

const asksWhoIsThere = (error: ApiError): boolean => /user name is empty|invalid auth token|revision of auth store is old|auth revision.* is old/.test(error.message);

/** Sends a request, or asks for a resource if there is none; returns the answer once its first line is there. */
export async function send(path: string, request: object | null, signal?: AbortSignal, credentials: RequestCredentials = 'omit'): Promise<Response> {
  const shown = token;
  let answer: Response;
  try {
    answer = await fetch(path, {
      method: request ? 'POST' : 'GET',
      headers: { ...(request ? { 'Content-Type': 'application/json' } : {}), ...(shown === null ? {} : { Authorization: shown }) },
      body: request && JSON.stringify(request),
      cache: 'no-store',
      credentials,
      signal: signal ?? null,
    });
  } catch (error) {
    if (signal?.aborted) {
      throw error;
    }
    void lose();
    throw new ConnectionError();
  }
  if (!answer.ok) {
    if (isOfProxy(answer)) {
      void lose();
      throw new ConnectionError();
    }
    throw noted(await refusalOf(answer), shown);
  }
  return answer;
}

// A proxy in front of the server says that it does not answer; the server itself would say so in JSON.
const isOfProxy = (answer: Response): boolean =>
  answer.status >= 502 && answer.status <= 504 && !(answer.headers.get('Content-Type') ?? '').startsWith('application/json');

// What the gateway says to a certificate that names a user.
const certificateRefusal = /^CommonName of client sending a request against gateway/;

interface Refusal {
  message?: unknown;
  code?: number;
}

async function refusalOf(answer: Response): Promise<ApiError> {
  const body = await answer.text();
  if (certificateRefusal.test(body)) {
    return new ApiError(
      'The client certificate of this browser has a common name (CN). As in etcd, the JSON gateway rejects such certificates. ' +
        'Open the console without a certificate, or with one that has no common name, and sign in with a user name and password.',
      3,
    );
  }
  const unexpected = `The server or a proxy in front of it responded with HTTP status ${answer.status}. Its log has the reason.`;
  try {
    // A streaming method has its refusal inside an object.
    const parsed = JSON.parse(body) as Refusal & { error?: Refusal | string };
    const { message, code = 2 } = typeof parsed.error === 'object' ? parsed.error : parsed;
    return new ApiError(typeof message === 'string' ? message : unexpected, code);
  } catch {
    const isSentence = answer.headers.get('Content-Type')?.startsWith('text/plain') && body.trim() !== '';
    return new ApiError(isSentence ? body.trim() : unexpected, 2);
  }
}

/**
 * Asks who is there if that is what the server wants to know, from whom the token was shown. An answer may come late, when somebody has signed in since:
 * it says nothing of their token.
 */
export function noted(error: ApiError, shown: string | null): ApiError {
  if (asksWhoIsThere(error) && shown === token) {
    token = null;
    session.set({ user: null, isAsked: true, isAnswering: true });
  }
  return error;
}

export async function call<T>(path: string, request: object | null = {}, signal?: AbortSignal): Promise<T> {
  const answer = await send(path, request, signal);
  try {
    return (await answer.json()) as T;
  } catch (error) {
    if (signal?.aborted) {
      throw error;
    }
    void lose();
    throw new ConnectionError();
  }
}

// The reserved user whose password is an identity provider's token.
const tokenUser = 'oidc-token';

export async function signIn(name: string, password: string): Promise<void> {
  const { token: given } = await call<{ token: string }>('/v3/auth/authenticate', { name, password });
  if (name === tokenUser && settings.value.providers) {
    await signInWithToken(given);
  } else {
    startSession(name, given);
  }
}

/** Signs in with an identity provider's token, under the name that the server gives it. */
export async function signInWithToken(given: string): Promise<void> {
  const response = await fetch('/v3/granary/whoami', { method: 'POST', headers: { Authorization: given }, body: '{}', credentials: 'omit' });
  if (!response.ok) {
    throw await refusalOf(response);
  }
  const { user, roles } = (await response.json()) as { user: string; roles?: string[] };
  if (!roles) {
    throw new Error(`${user} has no role. Ask an administrator to add a rule for this name or one of its groups.`);
  }
  startSession(user, given);
}

function startSession(name: string, given: string): void {
  if (name !== lastUser && !discardDrafts()) {
    throw new Error('You are not signed in, because that would discard your changes. Close this dialog and copy them first.');
  }
  token = given;
  session.set({ user: name, isAsked: false, isAnswering: false });
  if (name === lastUser) {
    refresh();
  } else {
    lastUser = name;
    audience.set(audience.value + 1);
  }
}

export function signOut(): void {
  token = null;
  lastUser = null;
  session.set({ user: null, isAsked: false, isAnswering: false });
  audience.set(audience.value + 1);
}

export async function loadSettings(signal?: AbortSignal): Promise<void> {
  const answer = await fetch('settings.json', { cache: 'no-store', signal: signal ?? null });
  const current = (await answer.json()) as Settings;
  if (JSON.stringify(current) !== JSON.stringify(settings.value)) {
    settings.set(current);
  }
}
