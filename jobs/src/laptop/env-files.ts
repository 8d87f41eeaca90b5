import { lstatSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { quoteForDisplay } from '@muster/protocol/encoding/shell-quote.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { followLinks, pathBelow, readStart } from '@muster/runtime/workstation/inspect-file.ts'
import { Type } from 'typebox'
import type { JobsDeps } from '../deps.ts'
import { identifyFolder } from './consent.ts'
import type { CredentialFinder } from './credential-files.ts'
import { statePath } from './local-state.ts'

/** The user's answers about a project's `.env` files, which often have both settings and secrets. */
export interface EnvFiles {
  /** Returns the absolute paths of those that may be sent. */
  listAllowed(): readonly string[]
  /** Whether the question about `.env` covers a path in the project. */
  mayBeSent(path: string): boolean
  /** Asks about those of the withheld files that have no answer yet. @returns whether she has allowed one */
  confirm(host: string, withheld: readonly string[]): Promise<boolean>
}

const Decisions = Type.Array(Type.Tuple([Type.String(), Type.Boolean()]))
const FORMAT = storedFormat('jobs/env-files', Decisions, {
  recovery: 'Move it out of the folder. Muster then asks again.',
})

/** Loads the answers for a project. @param allow - the absolute paths of --allow, each of which is a yes */
export async function openEnvFiles(
  deps: JobsDeps,
  root: string,
  credentials: CredentialFinder,
  allow: readonly string[],
): Promise<EnvFiles> {
  const { terminal, environment, signal } = deps
  const file = statePath(deps, `${identifyFolder(root)}.env-files`)
  const decisions = new Map(await readStoredFile(file, FORMAT))
  async function remember(paths: readonly string[], isAllowed: boolean): Promise<void> {
    for (const path of paths) decisions.set(path, isAllowed)
    if (paths.length > 0) await replaceFile(file, JSON.stringify([...decisions]))
  }
  /** A link could lead to any file. One with a cloud's key needs --copy-secret each time, even after a yes. */
  function mayBeSent(path: string): boolean {
    const full = join(root, path)
    const isOwn = basename(path) === '.env' && followLinks(full) === full
    const isFile = isOwn && lstatSync(full, { throwIfNoEntry: false })?.isFile() === true
    return isFile && !credentials.isLocation(full) && !credentials.isContent(readStart(full))
  }

  await remember(allow.flatMap((path) => pathBelow(root, path) ?? []).filter(mayBeSent), true)
  return {
    mayBeSent,
    listAllowed: () => [...decisions].flatMap(([path, yes]) => (yes && mayBeSent(path) ? join(root, path) : [])),
    async confirm(host, withheld) {
      const paths = withheld.filter((path) => !decisions.has(path) && mayBeSent(path))
      if (paths.length === 0) return false
      const names = paths.map((path) => printable(relative(followLinks(environment.workingFolder), join(root, path))))
      const risk = `Without ${names.join(', ')}, the job may compute something else`
      if (!terminal.isInteractive) {
        const options = names.map((name) => `--allow ${quoteForDisplay(name)}`).join(' ')
        terminal.warn(`${risk}. To send it, add this once: ${options}. Otherwise list it in .musterignore.`)
        return false
      }
      const prompt = `${risk}. But it may have secrets, which the administrators of ${host} could read. Send it with this project's jobs, now and later?`
      const isAllowed = await terminal.confirm(prompt, signal)
      await remember(paths, isAllowed)
      return isAllowed
    },
  }
}
