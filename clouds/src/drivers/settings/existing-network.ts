import { isIPv4 } from 'node:net'
import { Secret } from '@muster/protocol/secret.ts'
import { readConfigText } from '@muster/runtime/config/config.ts'
import type { Instance, SettingProblem } from '../../cloud/cloud.ts'
import { CloudError } from '../../cloud/cloud-error.ts'
import {
  type AgentCredential,
  type DriverSettings,
  GATEWAY_CREDENTIALS_FOLDER,
  type InfrastructurePlan,
  type InfrastructureSpec,
} from '../../cloud/infrastructure.ts'
import { requireIpv4 } from '../../cloud/site-problems.ts'
import { certificatesIn } from './client-files.ts'

/* Shared by the clouds on which a gateway joins an existing network: OpenNebula and CloudStack. */

/** A reason why a gateway cannot be set up. */
export type Problem = InfrastructurePlan['problems'][number]

/** Settings that are about the user's computer, and so are not passed to the agent. */
const LOCAL_SETTINGS = new Set(['credentials', 'profile', 'check_permissions', 'certificates', 'gateway_endpoint'])
/** Default size of root disks. Stock images have as little as 2 GiB, which cannot hold a batch system. */
export const DISK_GIB = 20
const MAX_CHOICES = 20

/** Chooses the network with this ID or name, or else the only one. @param setting - the key that names it */
export function chooseNetwork<Network extends { readonly id: string; readonly name: string }>(
  networks: readonly Network[],
  setting: string,
  requested: string | undefined,
): { readonly network?: Network; readonly problems: readonly SettingProblem[] } {
  const byId = networks.filter(({ id }) => id === requested)
  const [network, other] = byId.length > 0 ? byId : networks.filter(({ name }) => name === (requested ?? name))
  if (network !== undefined && other === undefined) return { network, problems: [] }
  const count = network === undefined ? 'no usable network' : 'several networks'
  const message = `this account has ${count}${requested === undefined ? '' : ` named "${requested}"`}`
  const choices = networks.slice(0, MAX_CHOICES).map(({ id, name }) => `${name} (ID ${id})`)
  const hint =
    choices.length === 0
      ? "Create one in the cloud's dashboard, or ask its operators for one."
      : `Set "${setting}" (with the CLI: --set ${setting}=NAME) to one of: ${choices.join(', ')}.`
  return { problems: [{ setting, message, hint }] }
}

/** Refuses an API address that works only on the user's computer, such as the end of an ssh tunnel. */
export function endpointProblems(given: DriverSettings): readonly Problem[] {
  const endpoint = agentEndpointOf(given)
  if (!/^(localhost|127\.[\d.]+|\[::1\])$/.test(new URL(endpoint).hostname)) return []
  const hint = "Pass the API's address as seen from the cloud's machines: --set gateway_endpoint=URL."
  return [{ message: `The gateway cannot reach the cloud's API at ${endpoint}`, hint }]
}

/** Refuses to restrict ssh, for a network in which that cannot be enforced. */
export function sshFromProblems({ sshFrom }: InfrastructureSpec): readonly Problem[] {
  if (sshFrom.includes('0.0.0.0/0')) return []
  const hint = "Pass --ssh-from 0.0.0.0/0, and restrict access in the network's own firewall."
  return [{ message: '--ssh-from is not available in this network', hint }]
}

/** @throws {CloudError} invalid - the first problem */
export function requireNoProblems([problem]: readonly Problem[]): void {
  if (problem !== undefined) throw new CloudError('invalid', problem.message, { hint: problem.hint })
}

/** Derives the agent's settings from the user's. */
export function agentSettingsOf(given: DriverSettings): DriverSettings {
  const shared = Object.entries(given).filter(([key]) => !LOCAL_SETTINGS.has(key))
  return { disk_gib: String(DISK_GIB), ...Object.fromEntries(shared), endpoint: agentEndpointOf(given) }
}

function agentEndpointOf(given: DriverSettings): string {
  return given['gateway_endpoint'] ?? given['endpoint'] ?? ''
}

/** Packs the content of the agent's credentials file. @param caPath - the user's `certificates` setting */
export async function agentCredentialOf(credentials: Secret, caPath: string | undefined): Promise<AgentCredential> {
  const ca = caPath === undefined ? {} : { certificates: new Secret(certificatesIn(await readConfigText(caPath))) }
  const files = { credentials, ...ca }
  const paths = Object.keys(files).map((setting) => [setting, `${GATEWAY_CREDENTIALS_FOLDER}/${setting}`])
  return { files, settings: Object.fromEntries(paths) }
}

/** Returns an instance's first IPv4 address as private, and its last as public. @throws {CloudError} unavailable, invalid */
export function ownAddressesOf(instance: Instance | undefined): { readonly private: string; readonly public: string } {
  requireIpv4(instance?.addresses ?? [])
  const [first, ...others] = instance?.addresses.filter((address) => isIPv4(address)) ?? []
  if (first === undefined) throw new CloudError('unavailable', 'The cloud reports no IPv4 address for the gateway')
  return { private: first, public: others.at(-1) ?? first }
}
