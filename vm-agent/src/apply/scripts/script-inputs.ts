import { digestText } from '@muster/contexts/context/digest.ts'
import type { Plan } from '@muster/contexts/plan/plan.ts'
import { addressOf, type Resource, type ScriptResource } from '@muster/contexts/resources/resource.ts'
import { digestDeclaration } from '../inventory/record-change.ts'
import { isUnattended, type TargetMachine } from '../machine.ts'
import { findNamedFiles } from './named-files.ts'
import { ownerScriptOf } from './owner-script.ts'
import { runsOf } from './past-runs.ts'

/** Digests of the files that a plan writes, by address. */
export type FileDigests = Readonly<Record<string, string>>

/** Returns the digests of a plan's files, which are remembered with each run of a script. */
export function digestFiles(resources: readonly Resource[], { inventory }: TargetMachine): FileDigests {
  const files = resources.filter(({ kind }) => kind === 'file' || kind === 'append')
  return Object.fromEntries(files.map((file) => [addressOf(file), digestDeclaration(file, inventory)]))
}

/**
 * A script's digest covers all the files of its context. This gives a script the digest of an earlier run instead, if it
 * has the same text, and no file that it names or has edited is declared differently.
 */
export function withEarlierDigests(plan: Plan, machine: TargetMachine): Plan {
  if (isUnattended(machine.setting) || machine.pastRuns.length === 0) return plan
  const files = digestFiles(plan.resources, machine)
  const resources = plan.resources.map((one) =>
    one.kind === 'script' ? { ...one, digest: findEarlierDigest(one, plan, files, machine) ?? one.digest } : one,
  )
  return { ...plan, resources }
}

function findEarlierDigest(
  resource: ScriptResource,
  plan: Plan,
  files: FileDigests,
  machine: TargetMachine,
): string | undefined {
  const script = ownerScriptOf(resource, machine)
  // The key of a script that reads its whole context is more than its digest.
  if (script?.key !== resource.digest || script.isRepeatable) return undefined
  const runs = runsOf(script, machine)
  const edited = new Set(runs.flatMap(({ edits }) => edits.map(({ address }) => pathOf(address))))
  const isNamed = findNamedFiles(script.text, plan.resources, machine.inventory.parents)
  const isInput = (path: string) => edited.has(path) || isNamed(path)
  const text = digestText(script.text)
  return runs.findLast(
    ({ declared }) =>
      declared?.text === text &&
      Object.keys({ ...files, ...declared.files }).every(
        (address) => files[address] === declared.files[address] || !isInput(pathOf(address)),
      ),
  )?.key
}

function pathOf(address: string): string {
  return address.replace(/^path:|^append:|:\d+$/g, '')
}
