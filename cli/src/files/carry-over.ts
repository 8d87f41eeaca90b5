import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { CloudDayCosts } from '@muster/protocol/wire/clusters/costs.ts'
import { withFileLock } from '@muster/runtime/workstation/file-lock.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'
import type { CliDeps } from '../deps.ts'

/** An account's list of devices, as far as it shows removals: `epoch` rises with each one. */
const DeviceEpoch = Type.Object({ account: Type.String(), epoch: Type.Integer() })
export type DeviceEpoch = Static<typeof DeviceEpoch>

const CarryOver = Type.Object({
  /** By cluster name. `id` is the deleted cluster's. */
  costs: Type.Record(Type.String(), Type.Object({ id: Type.String(), days: Type.Array(CloudDayCosts) })),
  /** By cluster name. `since` is from when its keys came into use, and `down` adds the rest. */
  clusters: Type.Record(
    Type.String(),
    Type.Object({
      since: DeviceEpoch,
      isRevoked: Type.Optional(Type.Boolean()),
      kept: Type.Optional(
        Type.Object({ seed: Type.String(), clouds: Type.Array(Type.String()), route: Type.String() }),
      ),
    }),
  ),
  /** The same by gateway ID. */
  gateways: Type.Record(
    Type.String(),
    Type.Object({ since: DeviceEpoch, kept: Type.Optional(Type.Record(Type.String(), Type.String())) }),
  ),
})

/** What `muster down` leaves on this computer for the next `muster up`. It contains private host keys. */
export type CarryOver = Static<typeof CarryOver>

const FORMAT = storedFormat('cli/carry-over', CarryOver, {
  recovery:
    'Restore it from a backup, or move it out of the folder. Clusters that are down then get new host keys, and their spending starts at zero.',
})

/** Loads it. @throws {OperationError} bad-credentials-file */
export async function loadCarryOver(deps: CliDeps): Promise<CarryOver> {
  return (await readPrivateFile(pathOf(deps), FORMAT)) ?? { costs: {}, clusters: {}, gateways: {} }
}

/** Replaces one entry atomically. */
export async function saveCarryOver<Part extends keyof CarryOver>(
  deps: CliDeps,
  part: Part,
  name: string,
  entry: CarryOver[Part][string],
): Promise<void> {
  await withFileLock(pathOf(deps), async () => {
    const before = await loadCarryOver(deps)
    const after = { ...before, [part]: { ...before[part], [name]: entry } }
    if (!isDeepStrictEqual(before, after)) await writePrivateFile(pathOf(deps), after)
  })
}

function pathOf({ environment }: CliDeps): string {
  return join(environment.configFolder, 'carry-over.json')
}
