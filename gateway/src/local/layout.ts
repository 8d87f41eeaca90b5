import { join } from 'node:path'
import type { GatewayProgram } from '@muster/clouds/cloud/gateway-setup.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'
import type { Computer } from '../deps.ts'

/** The name of this computer as a cloud, and of its driver. */
export const LOCAL = 'local'

const LocalGateway = Type.Object({
  /** The agent's tag, in the format of a gateway's ID. */
  id: Type.String(),
  hasCoordinator: Type.Boolean(),
  /** On the loopback interface. They never change, because machines and sign-ins refer to them. */
  ports: Type.Object({ agent: Type.Integer(), pages: Type.Integer(), api: Type.Integer(), mesh: Type.Integer() }),
  /** The coordinator that the agent is enrolled with. */
  server: Type.Optional(Type.String()),
})
/** The background processes that do a gateway's work for the local cloud. */
export type LocalGateway = Static<typeof LocalGateway>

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

/** The path of the `LocalGateway` record. */
export function recordPath(deps: Deps): string {
  return join(localFolder(deps), 'gateway.json')
}

/** Undefined before `muster up --cloud local`, and after `muster down`. @throws {OperationError} bad-credentials-file */
export function readLocalGateway(deps: Deps): Promise<LocalGateway | undefined> {
  return readPrivateFile(recordPath(deps), LocalGateway, 'Delete the file, and run "muster up" again.')
}

/** Replaces the record atomically. */
export function saveLocalGateway(deps: Deps, record: LocalGateway): Promise<void> {
  return writePrivateFile(recordPath(deps), record)
}
