import { addressOf, type Resource } from '@muster/contexts/resources/resource.ts'
import type { NotDone } from '../apply-report.ts'
import { resolveOn, type TargetMachine } from '../machine.ts'
import { findAccount, readAccountFiles } from './account-files.ts'

/** These refuse the login whether or not they exist. */
const NO_LOGIN = /\/(nologin|false)$/

/**
 * Returns the accounts that cannot log in, because the shell that the plan gave them is missing. Call it after all
 * steps, since a package or a script may install the shell.
 */
export async function findMissingShells(
  resources: readonly Resource[],
  machine: TargetMachine,
): Promise<readonly NotDone[]> {
  if (!machine.setting.isLive || machine.isPreview) return []
  const missing: NotDone[] = []
  for (const user of resources.filter((resource) => resource.kind === 'user')) {
    const { name, shell } = user
    if (shell === undefined || !shell.startsWith('/') || NO_LOGIN.test(shell)) continue
    if ((await machine.tree.entry(await resolveOn(machine, shell))) !== undefined) continue
    if (findAccount(await readAccountFiles(machine.tree), name)?.shell !== shell) continue
    missing.push({
      address: addressOf(user),
      reason: `${name} cannot log in, because the shell ${shell} is not installed`,
      needsRoot: false,
      hint: "Add its package to the context's packages, or choose another shell.",
    })
  }
  return missing
}
