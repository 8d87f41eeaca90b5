import { join, relative } from 'node:path'
import { writeOwnMachines } from '@muster/clusters/definition/edit-definition.ts'
import { ownMachinesOf, ownWorkerName, withoutOwnMachine } from '@muster/clusters/definition/own-machines.ts'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { digestDefinition } from '@muster/clusters/deploy/definition-changes.ts'
import { removeOwnMachine } from '@muster/clusters/deploy/remove-own-machine.ts'
import type { ClusterDefinition } from '@muster/protocol/wire/clusters/clusters.ts'
import type { OwnMachine } from '@muster/protocol/wire/clusters/own-machines.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { openServer } from '../auth/server.ts'
import type { ClusterControl } from '../clusters/cluster-control.ts'
import { readDefinitionIfText } from '../clusters/definition-file.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState, updateSavedCluster } from '../files/up-state.ts'
import { saveDefinition } from './definition.ts'

/**
 * Takes an own machine out of a running cluster and out of its file, where the next `muster up` would find it.
 *
 * @param definition - the one that the cluster runs on
 * @throws {CliError} declined, bad-file
 */
export async function deleteOwnMachine(
  deps: CliDeps,
  { cluster }: Pick<ClusterControl, 'cluster'>,
  { definition, machine }: { readonly definition: ClusterDefinition; readonly machine: OwnMachine },
  { yes }: { readonly yes?: boolean | undefined },
): Promise<ExitCode> {
  const { terminal, signal } = deps
  const { name, slot, key } = machine
  const worker = ownWorkerName(definition, slot)
  const prompt = `Remove ${name} from ${cluster.name}? ${worker} finishes its jobs, and is then deleted.`
  if (yes !== true && !(await terminal.confirm(prompt, signal))) throw new CliError('declined', 'Nothing was changed')
  const client = await openOwnerClient(deps, await openServer(deps))
  client.requireAdmitted()
  const saved = cluster.owner === undefined ? entryOf((await loadUpState(deps)).clusters, cluster.name) : undefined
  // The file comes first, because this command can be repeated only while the cluster lists the machine.
  const file = saved?.file ?? join(deps.environment.workingFolder, `${cluster.name}.yaml`)
  if (!(await removeFromFile(deps, file, [key])))
    terminal.note(`Also remove ${name} from any definition file that lists it, or "muster up" adds it again.`)
  await removeOwnMachine(client, cluster, key, { signal, now: deps.clock.now() })
  if (saved?.deployed?.digest === digestDefinition(definition)) {
    const deployed = { ...saved.deployed, digest: digestDefinition(withoutOwnMachine(definition, name)) }
    await updateSavedCluster(deps, cluster.name, () => ({ ...saved, deployed }))
  }
  terminal.print(`Removed ${name} from ${cluster.name}. It stays paired, and has had the workers' secrets.`)
  terminal.printJson({ cluster: cluster.name, host: name, worker, isRemoved: true })
  return EXIT.done
}

/** Removes the own machines with these keys from a definition file. @returns whether it has listed any */
export async function removeFromFile(deps: CliDeps, file: string, keys: readonly string[]): Promise<boolean> {
  const text = await readDefinitionIfText(file).catch(() => '')
  const listed = ownMachinesOf(decodeClusterFile(text).cluster ?? { clouds: [] })
  const remaining = listed.filter(({ key }) => !keys.includes(key))
  if (remaining.length === listed.length) return false
  await saveDefinition({ file, text: writeOwnMachines(text, remaining) })
  deps.terminal.note(`Updated ${relative(deps.environment.workingFolder, file)}.`)
  return true
}
