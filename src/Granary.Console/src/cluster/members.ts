import type { Member } from '../api/types';

/** The log records that each responding member lacks, by its ID. A responding witness has null. */
export type Lags = Record<string, number | null | undefined>;

// A member gets its name when it starts, and only a witness has no client URLs then.
export const isWitness = (member: Member): boolean => Boolean(member.name) && !member.clientURLs?.length;

export const responds = (member: Member, lags: Lags | null): boolean => lags?.[member.ID] !== undefined;
