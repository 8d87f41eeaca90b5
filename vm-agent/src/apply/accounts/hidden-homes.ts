import type { Resource } from '@muster/contexts/resources/resource.ts'
import type { NotDone } from '../apply-report.ts'
import { resolveOn, type TargetMachine } from '../machine.ts'
import { readAccountFiles } from './account-files.ts'
import { entriesOf } from './account-lines.ts'

/** Reports the homes that a cloud-config's disk on /home hides. At a first boot, they would have been created on it. */
export async function findHiddenHomes(resources: readonly Resource[], machine: TargetMachine): Promise<NotDone[]> {
  const mount = resources.find((one) => one.kind === 'mount' && one.path === '/home' && one.stage === 'early')
  if (mount?.origin.plugin !== 'cloud-config') return []
  const hidden: NotDone[] = []
  for (const [name, , , , , home = '', shell = ''] of entriesOf((await readAccountFiles(machine.tree)).passwd ?? '')) {
    const isHomeless = resources.some(
      (one) => one.kind === 'user' && one.name === name && (one.hasHome === false || one.isSystem),
    )
    if (
      !home.startsWith('/home/') ||
      !shell.endsWith('sh') ||
      isHomeless ||
      (await machine.tree.entry(await resolveOn(machine, home))) !== undefined
    )
      continue
    const hint = 'Copy the home to the new disk in bootcmd, or roll back.'
    hidden.push({ address: `user:${name}`, reason: `the mount hides ${home} and its SSH keys`, needsRoot: false, hint })
  }
  return hidden
}
