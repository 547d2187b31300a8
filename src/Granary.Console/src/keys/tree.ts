import { ApiError } from '../api/client';
import type { Bytes } from '../api/bytes';
import { counts } from '../api/keys';
import { common, isEmpty, prefixSpan, rangeOf, type Span } from '../api/spans';
import type { Int64 } from '../api/types';
import { explain } from '../ui/explain';
import { childrenOf, type Entry } from './children';

const firstPage = 200;
const furtherPage = 1000;
const maxRevealedPages = 10;
const countedAtOnce = 16;

export type Row =
  | { kind: 'folder'; id: string; key: Bytes; label: Bytes; level: number; isOpen: boolean; position: number; count: number | null; isLoading: boolean }
  | { kind: 'key'; id: string; key: Bytes; label: Bytes; level: number; position: number }
  | { kind: 'more'; id: string; folder: Bytes; level: number; isLoading: boolean }
  | { kind: 'said'; id: string; text: string; level: number };

interface Folder {
  entries: Entry[];
  next: Bytes | null;
  isOpen: boolean;
  isLoading: boolean;
  error: Error | null;
}

/** Tells a key from the folder of the same name. */
export const keyRow = (key: Bytes): string => `key ${key}`;

/** The folders that a person has opened, all as of one revision. */
export class Tree {
  /** What is to be shown, in order. */
  rows: Row[] = [];
  revision: Int64 | null;
  private readonly folders = new Map<Bytes, Folder>();
  private readonly counted = new Map<Bytes, number>();
  private readonly abort = new AbortController();
  private isCounting = false;
  private readonly isNewest: boolean;
  // Its revision was compacted, and another tree is on its way.
  private isOver = false;

  /**
   * @param prefix What the tree is below of.
   * @param readable What may be read at all.
   * @param revision Null for the newest one when it begins.
   * @param changed There is something else to be shown.
   * @param outdated That revision, which nobody has chosen, has been compacted: a new tree is to take this one's place.
   */
  constructor(
    readonly prefix: Bytes,
    private readonly readable: Span[],
    private readonly separator: Bytes,
    revision: Int64 | null,
    private readonly changed: () => void,
    private readonly outdated: () => void,
  ) {
    this.revision = revision;
    this.isNewest = revision === null;
  }

  close(): void {
    this.abort.abort();
  }

  /** Opens the prefix, and whatever was open in a tree before this one. */
  async begin(before: Tree | null): Promise<void> {
    await this.open(this.prefix);
    for (const [id, folder] of before?.folders ?? []) {
      if (folder.isOpen) {
        await this.open(id);
        await this.extend(id, folder.entries.length);
      }
    }
  }

  /** Loads a folder as far as a person has seen it. */
  private async extend(id: Bytes, length: number): Promise<void> {
    const folder = this.folderOf(id);
    while (folder.entries.length < length && folder.next !== null && folder.error === null && !folder.isLoading && !this.isOver && !this.abort.signal.aborted) {
      await this.load(folder, id);
    }
  }

  get keyCount(): number | null {
    const count = this.counted.get(this.prefix) ?? -1;
    return count < 0 ? null : count;
  }

  get error(): Error | null {
    return this.folders.get(this.prefix)?.error ?? null;
  }

  async open(id: Bytes): Promise<void> {
    const folder = this.folderOf(id);
    folder.isOpen = true;
    if (folder.entries.length === 0 && !folder.isLoading) {
      await this.load(folder, id);
    } else {
      this.show();
    }
  }

  /** Opens the folders above a key, and loads each as far as that key, within a limit. */
  async reveal(key: Bytes): Promise<void> {
    let id: Bytes | undefined = key.startsWith(this.prefix) ? this.prefix : undefined;
    while (id !== undefined && !this.abort.signal.aborted) {
      await this.open(id);
      const folder = this.folderOf(id);
      for (let page = 0; page < maxRevealedPages && folder.next !== null && folder.next <= key; page++) {
        await this.extend(id, folder.entries.length + 1);
      }
      const above: Bytes = id;
      id = folder.entries.find((entry) => entry.isFolder && entry.key !== above && key.startsWith(entry.key))?.key;
    }
  }

  shut(id: Bytes): void {
    const folder = this.folders.get(id);
    if (folder) {
      folder.isOpen = false;
      this.show();
    }
  }

  more(id: Bytes): Promise<void> {
    return this.load(this.folders.get(id)!, id);
  }

  /** Asks for the counts of the first of these folders, one request at a time: to count costs the server time, so nothing else waits for it. */
  async count(ids: Bytes[]): Promise<void> {
    const wanted = ids.filter((id) => !this.counted.has(id)).slice(0, countedAtOnce);
    if (this.isOver || this.isCounting || wanted.length === 0 || this.revision === null) {
      return;
    }
    this.isCounting = true;
    try {
      const parts = wanted.flatMap((id) => this.readable.map((span) => ({ id, span: common(span, prefixSpan(id)) }))).filter(({ span }) => !isEmpty(span));
      const found = await counts(parts.map(({ span }) => rangeOf(span)), this.revision, this.abort.signal);
      wanted.forEach((id) => this.counted.set(id, 0));
      parts.forEach(({ id }, index) => this.counted.set(id, this.counted.get(id)! + found[index]!));
    } catch (error) {
      if (this.isOutdated(error)) {
        return;
      }
      // A folder without its count is one all the same.
      wanted.forEach((id) => this.counted.set(id, -1));
    } finally {
      this.isCounting = false;
      this.show();
    }
  }

  /** Whether an error says that the revision is gone which nobody has chosen. The first that does has another tree made. */
  private isOutdated(error: unknown): boolean {
    if (!this.isNewest || !(error instanceof ApiError && error.isCompacted)) {
      return false;
    }
    if (!this.isOver) {
      this.isOver = true;
      this.outdated();
    }
    return true;
  }

  private folderOf(id: Bytes): Folder {
    let folder = this.folders.get(id);
    if (!folder) {
      folder = { entries: [], next: null, isOpen: true, isLoading: false, error: null };
      this.folders.set(id, folder);
    }
    return folder;
  }

  private async load(folder: Folder, id: Bytes): Promise<void> {
    if (folder.isLoading || this.isOver) {
      return;
    }
    folder.isLoading = true;
    this.show();
    try {
      const size = folder.next === null ? firstPage : furtherPage;
      const page = await childrenOf(id, this.separator, this.readable, folder.next, size, this.revision, this.abort.signal);
      this.revision = page.revision;
      folder.entries = [...folder.entries, ...page.entries];
      folder.next = page.next;
      folder.error = null;
    } catch (error) {
      if (this.abort.signal.aborted) {
        return;
      }
      if (this.isOutdated(error)) {
        folder.isLoading = false;
        return;
      }
      folder.error = error as Error;
    }
    folder.isLoading = false;
    this.show();
  }

  private show(): void {
    if (this.abort.signal.aborted) {
      return;
    }
    const rows: Row[] = [];
    this.add(rows, this.prefix, 1);
    this.rows = rows;
    this.changed();
  }

  private add(rows: Row[], id: Bytes, level: number): void {
    const folder = this.folders.get(id);
    if (!folder) {
      return;
    }
    folder.entries.forEach(({ key, isFolder }, index) => {
      const label = key.slice(id.length);
      const position = index + 1;
      if (!isFolder) {
        rows.push({ kind: 'key', id: keyRow(key), key, label, level, position });
        return;
      }
      const inner = this.folders.get(key);
      const isOpen = inner?.isOpen ?? false;
      const count = this.counted.get(key) ?? null;
      rows.push({ kind: 'folder', id: `folder ${key}`, key, label, level, isOpen, position, count, isLoading: inner?.isLoading ?? false });
      if (isOpen) {
        this.add(rows, key, level + 1);
      }
    });
    if (folder.error) {
      rows.push({ kind: 'said', id: `said ${id}`, text: wordsOf(folder.error), level });
    } else if (folder.next !== null) {
      rows.push({ kind: 'more', id: `more ${id}`, folder: id, level, isLoading: folder.isLoading });
    }
  }
}

const wordsOf = (error: Error): string =>
  error instanceof ApiError && error.isCompacted ? 'This revision has been compacted.' : explain(error);

export const parentOf = (key: Bytes, separator: Bytes): Bytes => {
  const at = separator === '' ? -1 : key.lastIndexOf(separator, key.length - separator.length - 1);
  return at < 0 ? '' : key.slice(0, at + separator.length);
};
