import { createHmac } from 'node:crypto'
import type { LineHasher } from '@muster/contexts/resources/text-change.ts'
import type { ContextReference } from '@muster/protocol/wire/machines/machines.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { Account } from '../accounts/account-files.ts'
import type {
  AccountTrace,
  AddedPackage,
  Inventory,
  KeptFile,
  LocalState,
  ManagedResource,
  SshRule,
} from './inventory.ts'
import type { OriginalsStore } from './originals-store.ts'

/** Length of a line digest in base64 characters (72 bits). */
const LINE_DIGEST_LENGTH = 12
const SALT_BYTES = 16

/** A mutable copy of the inventory, updated during an apply as resources are created and pruned. */
export interface InventoryDraft {
  /** The machine's context before this apply. */
  readonly context: ContextReference | undefined
  /** Keyed by address, in creation order. */
  readonly resources: Map<string, ManagedResource>
  /** These five are as in `Inventory`. */
  readonly applied: Map<string, string>
  readonly keptFiles: Map<string, KeptFile>
  readonly localStates: Map<string, LocalState>
  readonly sshRules: Set<SshRule>
  readonly parents: Set<string>
  /** By name, including dependencies. */
  readonly packages: Map<string, AddedPackage>
  /** Returns a short keyed digest that identifies a line. */
  readonly hashLine: LineHasher
  /** Returns a keyed digest of any content. */
  digestBytes(content: Uint8Array | string): string
  /**
   * Saves original content.
   * @returns its name in the store
   * @throws {ApplyError}
   */
  keep(content: Uint8Array): Promise<string>
  /** Reads saved content; undefined if it no longer exists. @throws {ApplyError} */
  kept(name: string): Uint8Array | undefined
  /** Returns the final inventory, with the machine's new context. */
  finish(context: ContextReference | undefined): Inventory
}

/** Creates a draft from the stored inventory. */
export function createInventoryDraft(
  before: Inventory | undefined,
  contents: OriginalsStore,
  random: Random,
): InventoryDraft {
  const salt = before?.salt ?? Buffer.from(random.bytes(SALT_BYTES)).toString('hex')
  const resources = new Map(before?.resources.map((one) => [one.address, one]))
  const applied = new Map(Object.entries(before?.applied ?? {}))
  const keptFiles = new Map(Object.entries(before?.keptFiles ?? {}))
  const localStates = new Map(Object.entries(before?.localStates ?? {}))
  const sshRules = new Set(before?.sshRules)
  const parents = new Set(before?.parents)
  const packages = new Map(Object.entries(before?.packages ?? {}))
  const digestBytes = (content: Uint8Array | string) => createHmac('sha256', salt).update(content).digest('hex')
  return {
    context: before?.context ?? undefined,
    resources,
    applied,
    keptFiles,
    localStates,
    sshRules,
    parents,
    packages,
    digestBytes,
    hashLine: (line) => createHmac('sha256', salt).update(line).digest('base64').slice(0, LINE_DIGEST_LENGTH),
    async keep(content) {
      const name = digestBytes(content)
      await contents.keep(name, content)
      return name
    },
    kept: (name) => contents.read(name, digestBytes),
    finish: (context) => ({
      version: 1,
      context: context ?? null,
      salt,
      resources: [...resources.values()],
      applied: Object.fromEntries(applied),
      ...(keptFiles.size === 0 ? {} : { keptFiles: Object.fromEntries(keptFiles) }),
      ...(localStates.size === 0 ? {} : { localStates: Object.fromEntries(localStates) }),
      ...(sshRules.size === 0 ? {} : { sshRules: [...sshRules] }),
      parents: [...parents],
      ...(packages.size === 0 ? {} : { packages: Object.fromEntries(packages) }),
    }),
  }
}

/**
 * Returns the trace of an account that an earlier context created and that is now locked because no context declares
 * it.
 */
export function lockedAccount(inventory: InventoryDraft, name: string): AccountTrace | undefined {
  const traces = inventory.resources.get(`user:${name}`)?.traces ?? []
  return traces.find((trace): trace is AccountTrace => trace.of === 'account' && trace.isLocked)
}

/** Whether a context created this account, as opposed to the image or an administrator. */
export function isCreatedAccount(inventory: InventoryDraft, name: string): boolean {
  const traces = inventory.resources.get(`user:${name}`)?.traces ?? []
  return traces.some((trace) => trace.of === 'account' && trace.before === null)
}

/** Records that an account is locked, so that a context which declares it unlocks it. */
export function addLockedAccount(inventory: InventoryDraft, { name, shell, gid }: Account): void {
  const address = `user:${name}`
  inventory.resources.set(address, {
    address,
    kind: 'user',
    summary: `user ${name}`,
    specDigest: '',
    traces: [{ of: 'account', name, before: null, after: { shell, gid }, joined: [], isLocked: true }],
  })
}

/** Returns the canonical paths of the files whose whole content comes from a context. */
export function writtenPaths({ resources }: InventoryDraft): readonly string[] {
  return [...resources.values()]
    .filter(({ kind }) => kind === 'file' || kind === 'sudo')
    .flatMap(({ traces }) => traces.flatMap((trace) => (trace.of === 'entry' ? trace.path : [])))
}

/** Records the packages that were new in an installation of `requests`. */
export function recordAdded({ packages }: InventoryDraft, requests: readonly string[], added: readonly string[]): void {
  for (const name of added) {
    const known = packages.get(name)
    packages.set(name, { ...known, requests: [...new Set([...(known?.requests ?? []), ...requests])] })
  }
}
