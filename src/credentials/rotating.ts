import { describeError } from '../base/errors.ts';
import { coalesced, waitAtMost } from './coalesced.ts';
import type { CertificateValidity, Credential } from './credential.ts';
import {
  CredentialError,
  MissingFileError,
  readCredential,
  readCredentialAtStart,
  type CredentialFile,
  type ReadCredential,
} from './files.ts';

export interface Parsed<T> {
  readonly value: T;
  readonly certificates: readonly CertificateValidity[];
}

/** Where a credential comes from under the current configuration. */
export interface Source<T> {
  readonly files: readonly CredentialFile[];
  /** Everything besides the files that `parse` depends on. Compared as JSON. */
  readonly settings: unknown;
  /** `texts`: the contents by path. `inUse`: what the result would replace. Throws if the contents are unusable. */
  parse(texts: ReadonlyMap<string, string>, inUse: Parsed<T> | null): Parsed<T>;
}

export interface Rotating<T> extends Credential {
  /** The value in use; undefined = none has been usable yet. Does no I/O. */
  peek(): T | undefined;
  /** The value in use. Reads files only if there is none yet, and throws CredentialError if that fails. */
  get(): Promise<T>;
  /** Loads the first value with blocking reads. Throws CredentialError. */
  loadAtStart(): void;
}

export interface RotatingOptions<T> {
  /** Tests a replacement against the server, and rejects if the value in use must stay. Must take bounded time. */
  readonly verify?: (candidate: T) => Promise<void>;
  readonly onReplaced?: (value: T) => void;
  readonly read?: ReadCredential;
}

/** The wait for files that have failed before. A login may not need them, and must not hang with their disk. */
const rereadMs = 200;

/**
 * Keeps the last working value of a credential in memory, so that using it never waits for a disk. `refresh` replaces the value
 * when the files or the settings have changed and the replacement is usable. Otherwise the error is reported, and the
 * next refresh tries again.
 */
export function rotating<T>(
  sourceNow: () => Source<T>,
  { verify, onReplaced, read = readCredential }: RotatingOptions<T> = {},
): Rotating<T> {
  let inUse: (Parsed<T> & { readonly input: string }) | null = null;
  let error: string | null = null;

  const load = async (): Promise<void> => {
    const source = sourceNow();
    const texts = new Map<string, string>();
    for (const file of source.files) {
      try {
        if (!texts.has(file.path)) texts.set(file.path, await read(file));
      } catch (failure) {
        if (file.isOptional !== true || !(failure instanceof MissingFileError)) throw failure;
      }
    }
    const input = inputOf(source, texts);
    if (input === inUse?.input) return;
    const parsed = source.parse(texts, inUse);
    const isReplacement = inUse !== null;
    if (isReplacement) await verify?.(parsed.value);
    inUse = { ...parsed, input };
    if (isReplacement) onReplaced?.(parsed.value);
  };
  const refresh = coalesced(async () => {
    error = await load().then(() => null, describeError);
  });

  return {
    refresh,
    state: () => ({
      errors: error === null ? [] : [inUse === null ? error : `${error} (the previous one stays in use)`],
      certificates: inUse?.certificates ?? [],
    }),
    peek: () => inUse?.value,
    get: async () => {
      if (inUse === null) await (error === null ? refresh() : waitAtMost(rereadMs, refresh()));
      if (inUse === null) throw new CredentialError(error ?? 'the credential is not loaded');
      return inUse.value;
    },
    loadAtStart: () => {
      const source = sourceNow();
      const texts = new Map<string, string>();
      for (const file of source.files) if (!texts.has(file.path)) texts.set(file.path, readCredentialAtStart(file));
      inUse = { ...source.parse(texts, null), input: inputOf(source, texts) };
    },
  };
}

/** Reads and validates a credential for a single use. Throws CredentialError. */
export function loadOnce<T>(source: Source<T>): Promise<T> {
  return rotating(() => source).get();
}

/** A value that the configuration gives directly. */
export function literal<T>(value: T): Source<T> {
  return { files: [], settings: value, parse: () => ({ value, certificates: [] }) };
}

/** Contents are compared, because a replacement can have the same size and modification time. */
function inputOf<T>({ settings }: Source<T>, texts: ReadonlyMap<string, string>): string {
  return JSON.stringify([settings, [...texts]]);
}
