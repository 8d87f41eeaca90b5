import { existsSync } from 'node:fs'
import { join, relative } from 'node:path'
import { writeUsers } from '@muster/clusters/definition/edit-definition.ts'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import type { ChangedUsers } from '@muster/clusters/deploy/change-users.ts'
import { requireDeployed } from '@muster/clusters/deploy/revise-deployment.ts'
import { planUsers } from '@muster/clusters/planning/plan-users.ts'
import type { Roster } from '@muster/protocol/wire/clusters/users.ts'
import { readTextIfPresent } from '@muster/runtime/files/read-file.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type ClusterControl, openCluster } from '../clusters/cluster-control.ts'
import { readDefinitionIfText } from '../clusters/definition-file.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadFormerClusters, loadUpState, updateSavedCluster } from '../files/up-state.ts'
import { parseDefinition, saveDefinition } from './definition.ts'
/** The users of a cluster: those that it runs with, or those of its file while it is down. */
export interface ClusterUsers {
  /** Undefined while the cluster is down. */
  readonly control: ClusterControl | undefined
  readonly roster: Roster
  /** Signs the change if the cluster is running, and updates these users' entries in its file. */
  change(names: string[], change: (roster: Roster | undefined) => Roster): Promise<ChangedUsers>
}

const NOBODY: Roster = { users: [], former: [] }

/** Opens the users of a cluster. @throws {CliError} not-found, no-server, invalid-context; {DeployError} not-deployed */
export async function openClusterUsers(deps: CliDeps, reference: string): Promise<ClusterUsers> {
  const { terminal, environment } = deps
  const saved = entryOf((await loadUpState(deps)).clusters, reference)
  const former = saved === undefined ? entryOf(await loadFormerClusters(deps), reference)?.file : undefined
  const inFolder = join(environment.workingFolder, `${reference}.yaml`)
  const here = existsSync(inFolder) ? inFolder : (former ?? inFolder)
  const isHere = decodeClusterFile(await readDefinitionIfText(here)).cluster?.name === reference
  const control = await openCluster(deps, reference).catch((error: unknown) => {
    // Being signed out does not mean that a cluster is down.
    const isDown =
      error instanceof CliError && (error.code === 'not-found' || (error.code === 'no-server' && saved === undefined))
    if (isDown && isHere) return undefined
    throw error
  })
  const deployed = saved?.deployed?.id === control?.cluster.id ? saved?.deployed : undefined
  const file =
    saved !== undefined && deployed !== undefined && existsSync(saved.file) ? saved.file : isHere ? here : undefined
  const text = file === undefined ? '' : await readDefinitionIfText(file)
  const signed = control && requireDeployed(await control.verified()).state
  const roster = (signed ?? planUsers(parseDefinition(text), { deployed: undefined })).roster ?? NOBODY
  return {
    control,
    roster,
    async change(names, change) {
      const changed = (await control?.changeUsers(change)) ?? { roster: change(roster), revision: 0 }
      // A broken file must not keep anybody's access from being revoked.
      if (file === undefined || decodeClusterFile(text).cluster?.name !== reference) {
        terminal.note(
          `This computer has no valid definition file for ${reference}, so only the running cluster changes.`,
        )
        return changed
      }
      const edited = writeUsers(await readTextIfPresent(file), changed.roster, names)
      await saveDefinition({ file, text: edited })
      terminal.note(`Updated ${relative(environment.workingFolder, file)}.`)
      if (saved === undefined || deployed === undefined) return changed
      const users = [
        ...deployed.users.filter((one) => !names.includes(one.name)),
        ...changed.roster.users.filter((one) => names.includes(one.name)),
      ]
      await updateSavedCluster(deps, reference, () => ({ ...saved, deployed: { ...deployed, users } }))
      return changed
    },
  }
}
