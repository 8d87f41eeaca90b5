import { join, resolve } from 'node:path'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { Type } from 'typebox'
import type { ComputerDeps } from '../deps.ts'
import { shortHash, statePath } from './local-state.ts'
import { identify } from './project-state.ts'

/**
 * What an answer is about. A yes of one kind is none of another: an allowed folder may still hold a credential.
 *
 * - `outside`: a real path outside the upload
 * - `private`: the real path of a `.env`, or of settings, code or hidden files that git ignores
 * - `credential`: the real path of a known credential
 * - `variable`: its name. A value is never stored
 * - `run`: the name of a run whose results wait
 */
export type Topic = readonly [kind: 'outside' | 'private' | 'credential' | 'variable' | 'run', name: string]

/** What the user has answered for one project and target. The project may be a stranger's, so this is stored elsewhere. */
export interface Decisions {
  /** Undefined if she has not been asked. */
  get(topic: Topic): boolean | undefined
  /** Lists the names of one kind that have her yes. */
  listAllowed(kind: 'outside' | 'variable'): readonly string[]
  /** Lists all answers. */
  list(): readonly (readonly [Topic, boolean])[]
  /** Stores answers, in this order. A no for a folder withdraws every yes below it. */
  record(decisions: readonly (readonly [Topic, boolean])[]): Promise<void>
}

const recovery = 'Move it out of the folder. Muster then asks again.'
const Stored = Type.Array(Type.Tuple([Type.String(), Type.Boolean()]))
const FORMAT = storedFormat('jobs/decisions', Stored, { recovery })
/** A list of real paths that the user has allowed. */
export const PATHS_FORMAT = storedFormat('jobs/consent', Type.Array(Type.String()), { recovery })
const ENV_FILES_FORMAT = storedFormat('jobs/env-files', Stored, { recovery })

type Deps = Pick<ComputerDeps, 'environment'>

/** Identifies a folder and its repository, so that answers move with them, and another clone at the same path has none. */
export function identifyFolder(root: string): string {
  return shortHash([root, join(root, '.git')].map((path) => identify(path)))
}

/** Loads the answers for a project and a target. */
export async function openDecisions(deps: Deps, host: string, root: string): Promise<Decisions> {
  const file = statePath(deps, `${identifyFolder(root)}-${shortHash(host)}.decisions`)
  const decisions = new Map((await readStoredFile(file, FORMAT)) ?? (await readEarlierDecisions(deps, root)))
  // The project's own files are stored by relative path, because it may be moved.
  const isFile = (kind: Topic[0]) => kind === 'private' || kind === 'credential'
  const keyOf = ([kind, name]: Topic) => `${kind} ${(isFile(kind) && pathBelow(root, name)) || name}`
  const list = () =>
    Array.from(decisions, ([key, isYes]) => {
      const [kind, name] = key.split(/ (.*)/s) as [Topic[0], string]
      return [[kind, isFile(kind) ? resolve(root, name) : name], isYes] as const
    })

  return {
    get: (topic) => decisions.get(keyOf(topic)),
    listAllowed: (selected) => list().flatMap(([[kind, name], isYes]) => (isYes && kind === selected ? name : [])),
    list,
    async record(given) {
      const before = JSON.stringify([...decisions])
      for (const [topic, isYes] of given) {
        const key = keyOf(topic)
        for (const other of decisions.keys()) if (!isYes && other.startsWith(`${key}/`)) decisions.delete(other)
        decisions.set(key, isYes)
      }
      const after = JSON.stringify([...decisions])
      if (after !== before) await replaceFile(file, after)
    },
  }
}

/** The answers that 0.5.0 has stored hold for every target. */
async function readEarlierDecisions(deps: Deps, root: string): Promise<readonly (readonly [string, boolean])[]> {
  const path = statePath(deps, identifyFolder(root))
  const outside = (await readStoredFile(`${path}.allowed`, PATHS_FORMAT)) ?? []
  const envFiles = (await readStoredFile(`${path}.env-files`, ENV_FILES_FORMAT)) ?? []
  return [
    ...outside.map((real) => [`outside ${real}`, true] as const),
    ...envFiles.map(([name, isYes]) => [`private ${name}`, isYes] as const),
  ]
}
