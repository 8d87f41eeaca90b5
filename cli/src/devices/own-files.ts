import { join, relative } from 'node:path'
import { writeUsers } from '@muster/clusters/definition/edit-definition.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { decodeClusterFile } from '@muster/clusters/definition/parse-definition.ts'
import { withLocalKey } from '@muster/clusters/devices/suspects.ts'
import { planUsers } from '@muster/clusters/planning/plan-users.ts'
import type { Roster } from '@muster/protocol/wire/clusters/users.ts'
import { readDefinitionIfText } from '../clusters/definition-file.ts'
import type { CliDeps } from '../deps.ts'
import { readRevokedSshKeys } from '../files/key-file.ts'
import { loadUpState } from '../files/up-state.ts'
import { findLocalKeys } from '../ssh/public-keys.ts'
import { saveDefinition } from '../up/definition.ts'
import { removeFromFile } from '../up/delete-own-machine.ts'

/**
 * Takes the revoked ssh keys out of the definition files that this computer knows, and the users and own machines
 * that a removal has dropped. An admin who is left without a key gets this computer's, if it had one of hers.
 *
 * @param rosters - of the running clusters, by name. Their files get exactly these entries
 * @param ownKeys - fingerprints of this computer's keys before the removal
 * @param droppedMachines - the keys of those own machines
 */
export async function updateDefinitionFiles(
  deps: CliDeps,
  rosters: ReadonlyMap<string, Roster>,
  ownKeys: readonly string[],
  droppedMachines: readonly string[] = [],
): Promise<void> {
  const { workingFolder } = deps.environment
  const revokedKeys = await readRevokedSshKeys(deps)
  const localKeys = (await findLocalKeys(deps)).map(({ key }) => key)
  const { clusters } = await loadUpState(deps)
  const here = [...rosters.keys(), 'lab'].map((name) => join(workingFolder, `${name}.yaml`))
  for (const file of new Set([...Object.values(clusters).map((saved) => saved.file), ...here])) {
    await removeFromFile(deps, file, droppedMachines)
    const text = await readDefinitionIfText(file).catch(() => '')
    const { cluster } = decodeClusterFile(text)
    if (cluster?.users === undefined) continue
    const hasOwnKey = ({ keys = [] }: (typeof cluster.users)[number]) =>
      keys.some((key) => ownKeys.includes(keyFingerprint(key)))
    const own = cluster.users.find(hasOwnKey)
    const planned = planUsers(cluster, { deployed: undefined, revokedKeys }).roster
    const roster = rosters.get(cluster.name) ?? (planned && own ? withLocalKey(planned, own.name, localKeys) : planned)
    if (roster === undefined) continue
    // Only entries that lose something are rewritten, so that her other edits stay as they are.
    const changed = cluster.users.filter(({ name, keys = [] }) => {
      const kept = roster.users.find((user) => user.name === name)?.keys.map(keyFingerprint)
      const isRemoved = roster.former.some((user) => user.name === name)
      return isRemoved || (kept !== undefined && keys.some((key) => !kept.includes(keyFingerprint(key))))
    })
    if (changed.length === 0) continue
    await saveDefinition({
      file,
      text: writeUsers(
        text,
        roster,
        changed.map(({ name }) => name),
      ),
    })
    deps.terminal.note(`Updated ${relative(workingFolder, file)}.`)
  }
}
