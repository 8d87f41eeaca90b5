import { readdir, readFile, rename, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { searchableText } from '@muster/protocol/encoding/text.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { pathInRoot } from '../apply/filesystem/disk-tree.ts'
import type { ContestedScript } from './find-context.ts'

/** The program that runs the script at the top of a context. */
export type ScriptOwner = 'agent' | 'cloud-init'

/**
 * cloud-init's instance directory. It holds the user-data scripts, and the semaphores that mark when they have started.
 */
const INSTANCE = '/var/lib/cloud/instance'
const SCRIPTS = 'scripts'
/** Semaphores of the scripts-user module. Older cloud-init versions spell it with hyphens. */
const BEGUN = ['sem/config_scripts_user', 'sem/config-scripts-user']
/** Where a claimed script is moved: next to the scripts folder, so that cloud-init ignores it. */
const ASIDE = 'muster-script'
const MAX_SCRIPTS = 100

/**
 * Ensures that exactly one of the agent and cloud-init runs a script that both would run.
 *
 * Contexts are written for the agent (phase, order, parent process), so the agent claims the script by moving it away,
 * unless cloud-init has started running scripts. It checks again after the move, so whichever came first wins. A
 * guarded script does nothing under cloud-init and is left in place.
 * @param before - the decision from an earlier start, which is final. cloud-init rewrites the script at each boot, so
 *   it is moved again until cloud-init has run its scripts.
 */
export async function claimScript(
  deps: { readonly root: string; readonly log: Log },
  contested: ContestedScript,
  before: ScriptOwner | undefined,
): Promise<ScriptOwner> {
  if (before === 'cloud-init') return before
  const instance = await instancePath(deps.root)
  const script = await ownCopyOf(join(instance, SCRIPTS), contested.raw)
  if (script === undefined || contested.isGuarded) return 'agent'
  if (await hasBegun(instance)) return before ?? 'cloud-init'
  const aside = join(instance, ASIDE)
  try {
    await rename(script, aside)
  } catch (error) {
    const code = systemCode(error)
    if (code === undefined) throw error
    deps.log.warn({ code }, 'cannot take over the user-data script from cloud-init')
    return before ?? 'cloud-init'
  }
  if (before === 'agent' || !(await hasBegun(instance))) return 'agent'
  await rename(aside, script)
  return 'cloud-init'
}

async function instancePath(root: string): Promise<string> {
  return pathInRoot(root, INSTANCE)
}

/** Finds the script file that cloud-init created from this text, if any. */
async function ownCopyOf(directory: string, raw: string): Promise<string | undefined> {
  const expected = plain(raw)
  const names = await readdir(directory).catch(() => [])
  for (const name of names.slice(0, MAX_SCRIPTS)) {
    const path = join(directory, name)
    const { size } = await stat(path).catch(() => ({ size: Number.POSITIVE_INFINITY }))
    if (size > 2 * Buffer.byteLength(raw) + 16) continue
    const bytes = await readFile(path).catch(() => new Uint8Array())
    if (plain(searchableText(bytes)) === expected) return path
  }
  return undefined
}

/** Normalizes text for comparison: cloud-init strips CRs and may trim whitespace. */
function plain(text: string): string {
  return text.replaceAll(/\r\n?/g, '\n').replaceAll('\0', '').trim()
}

async function hasBegun(instance: string): Promise<boolean> {
  const checks = BEGUN.map((name) =>
    stat(join(instance, name)).then(
      () => true,
      () => false,
    ),
  )
  return (await Promise.all(checks)).includes(true)
}
