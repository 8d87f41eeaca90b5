import { join } from 'node:path'
import type { GatewayProgram } from '@muster/clouds/cloud/gateway-setup.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { type GatewayRecord, readGatewaysByCloud } from '../access/gateway-records.ts'
import type { Computer } from '../deps.ts'

/** The name of this computer as a cloud, and of its driver. */
export const LOCAL = 'local'

/** The background processes that do a gateway's work for the local cloud. */
export type LocalGateway = GatewayRecord & Required<Pick<GatewayRecord, 'localPorts'>>

type Deps = Pick<Computer, 'environment'>

/** The folder with everything of the local cloud, except images. */
export function localFolder({ environment }: Deps): string {
  return join(environment.stateFolder, LOCAL)
}

/** The files of one background process. */
export function filesOf(deps: Deps, program: GatewayProgram) {
  const state = join(localFolder(deps), program.replace('muster-', ''))
  return { state, config: `${state}.conf`, log: `${state}.log` }
}

/** Undefined before `muster up --cloud local`, and after `muster down`. @throws {OperationError} bad-credentials-file */
export async function readLocalGateway(deps: Deps): Promise<LocalGateway | undefined> {
  const record = (await readGatewaysByCloud(deps))[LOCAL]
  return record?.localPorts && { ...record, localPorts: record.localPorts }
}

/** The gateway ID in the agent's configuration, by which its processes are found even if the record is lost. */
export async function readLocalTag(deps: Deps): Promise<string | undefined> {
  return /^tag = "?(\w+)/m.exec(await readIfPresent(filesOf(deps, 'muster-cloud-agent').config))?.[1]
}
