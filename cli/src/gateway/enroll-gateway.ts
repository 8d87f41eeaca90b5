import { hash } from 'node:crypto'
import {
  ConnectResult,
  GATEWAY_COORDINATOR_PORT,
  type GatewayStatus,
  gatewayCoordinatorCommand,
  gatewayUserCommand,
} from '@muster/clouds/cloud/gateway-setup.ts'
import { GATEWAY_PORTS } from '@muster/clouds/cloud/infrastructure.ts'
import { verifiedAgentPin } from '@muster/clusters/deploy/agent-pins.ts'
import { ApiError } from '@muster/protocol/api/api-error.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { coordinatorIdentity, pinnedUrl, splitPinnedUrl } from '@muster/protocol/api/pinned-url.ts'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import { joinEnrollmentToken } from '@muster/protocol/orders/keyring-pin.ts'
import { Secret } from '@muster/protocol/secret.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { Bootstrapped } from '@muster/protocol/wire/coordinator/bootstrap.ts'
import { inConfirmedSession } from '../auth/confirmed-session.ts'
import { loadCredentials, removeSignIn } from '../auth/credentials.ts'
import { clientName } from '../auth/device-flow.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { connect } from '../auth/server.ts'
import { signInAndLink } from '../auth/sign-in.ts'
import { CliError } from '../cli-error.ts'
import { findCatalog } from '../clouds/cloud.ts'
import type { CliDeps } from '../deps.ts'
import { authorizeClients } from '../gateway-access/authorize-clients.ts'
import { callGateway, exclusively, requireSuccess } from '../gateway-access/gateway-commands.ts'
import { listGatewayRecords, saveGatewayRecord } from '../gateway-access/gateway-records.ts'
import { ensureLoginKey, runOnGateway, type SshTarget } from '../gateway-access/gateway-ssh.ts'
import { GatewayError } from '../gateway-error.ts'
import { type GatewayRun, waitFor } from './gateway-run.ts'

/** How an agent reaches the coordinator on its own gateway, whatever the gateway's address is. */
export const LOCAL_COORDINATOR = `http://127.0.0.1:${GATEWAY_COORDINATOR_PORT}`

/** A token that expires sooner than this is replaced. */
const RENEW_WITHIN_MS = 30 * 86_400_000
const CATALOG_TIMEOUT_MS = 180_000

/** What to do so that a gateway's agent serves a cloud. */
export type EnrollmentDecision =
  | { readonly action: 'create' }
  /** `keep`: it is that cloud's agent. `replace`: the cloud has no agent, or a predecessor. `refuse`: another one is online. */
  | { readonly action: 'keep' | 'replace' | 'refuse'; readonly cloud: Cloud }

/** Decides by the keys that the coordinator lists, not by names, so that a renamed job does not enroll a second time. */
export function decideEnrollment(
  name: string,
  enrollment: GatewayStatus['enrollment'],
  clouds: readonly Cloud[],
): EnrollmentDecision {
  const own = clouds.filter(({ owner }) => owner === undefined)
  const enrolled = own.find(
    ({ id, peer, isEnrolled }) => isEnrolled && id === enrollment?.cloudId && peer === enrollment.peer,
  )
  if (enrolled !== undefined) return { action: 'keep', cloud: enrolled }
  const named = own.find((cloud) => cloud.name === name)
  if (named === undefined) return { action: 'create' }
  return { action: named.isEnrolled && named.isOnline ? 'refuse' : 'replace', cloud: named }
}

/**
 * Refuses to move an agent to another coordinator, where its clusters would be unknown.
 *
 * @param server - undefined for the gateway's own coordinator
 * @throws {CliError} usage
 */
export function requireSameCoordinator({ enrollment }: GatewayStatus, server: string | undefined): void {
  const current = enrollment?.coordinatorUrl
  if (current === undefined || coordinatorIdentity(current) === coordinatorIdentity(server ?? LOCAL_COORDINATOR)) return
  const isOwn = current === LOCAL_COORDINATOR
  throw new CliError('usage', `This gateway ${isOwn ? 'runs its own coordinator' : `belongs to ${current}`}`, {
    hint: isOwn
      ? `Sign out of ${server} with "muster logout", and run "muster up" again.`
      : `Run "muster login --server ${current}", and then "muster up" again.`,
  })
}

/** Signs this CLI in to the gateway's own coordinator, unless it has a token that will last. */
export async function signInToGateway(run: GatewayRun, login: string): Promise<ApiClient> {
  const { deps } = run
  const { addresses, server: earlier } = run.record()
  const origin = `https://${addresses?.public}:${(addresses?.ports ?? GATEWAY_PORTS).coordinator}`
  try {
    if (earlier !== undefined && splitPinnedUrl(earlier)?.url === new URL(origin).origin) {
      const api = await reuseSignIn(deps, earlier)
      if (api !== undefined) return api
    }
    run.step("Signing in to the gateway's coordinator")
    const { pin, token } = await bootstrapOwner(deps, run.record(), login)
    const server = pinnedUrl(origin, pin)
    const { api } = await signInAndLink(deps, server, new Secret(token))
    if (earlier !== undefined && earlier !== server) await removeSignIn(deps.environment.configFolder, earlier)
    await run.save({ server })
    return api
  } catch (cause) {
    if (!(cause instanceof ApiError && cause.status === 0)) throw cause
    throw new GatewayError('gateway-failed', `The coordinator runs, but cannot be reached: ${cause.message}`, {
      cause,
      hint: `Check that this network and the cloud's firewall allow connections to ${origin}.`,
    })
  }
}

/**
 * Issues this computer's token at a gateway's coordinator, and revokes its previous one.
 *
 * @param login - the name of the owner's account, if that is new
 */
export async function bootstrapOwner(deps: CliDeps, gateway: SshTarget, login = 'owner'): Promise<Bootstrapped> {
  // Two computers can have the same host name.
  const name = `${clientName(deps).slice(0, 90)} (${hash('sha256', await ensureLoginKey(deps)).slice(0, 6)})`
  const args = ['bootstrap', '--gateway', gateway.id, '--login', login, '--token-name', name]
  return await callGateway(deps, gateway, gatewayCoordinatorCommand(args), Bootstrapped)
}

/** Returns a client with the stored token, unless that is missing, is rejected or expires soon. */
export async function reuseSignIn(deps: CliDeps, server: string): Promise<ApiClient | undefined> {
  const stored = (await loadCredentials(deps.environment.configFolder)).signIns[server]
  const isLasting = stored !== undefined && Date.parse(stored.expiresAt) - deps.clock.now() > RENEW_WITHIN_MS
  if (!isLasting) return undefined
  const api = connect(deps, server, new Secret(stored.token))
  try {
    await api.accounts.session({ signal: deps.signal })
    return api
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return undefined
    throw error
  }
}

/** Points the agents of other gateways to the new address of this gateway's coordinator, as far as they are reachable. */
export async function redirectGateways(run: GatewayRun, server: string): Promise<void> {
  const { deps } = run
  for (const record of await listGatewayRecords(deps)) {
    if (record.hasCoordinator || record.server === undefined || record.server === server) continue
    if (coordinatorIdentity(record.server) !== coordinatorIdentity(server)) continue
    run.step(`Pointing the gateway of ${record.cloudName} to the coordinator's new address`)
    try {
      await connectAgent(deps, record, server)
      await restartAgent(deps, record)
      await saveGatewayRecord(deps, { ...record, server })
    } catch (error) {
      if (!(error instanceof GatewayError)) throw error
      deps.terminal.warn(`the gateway of ${record.cloudName} still uses the old address. ${messageOf(error)}`)
    }
  }
}

/** Lists the coordinator's clouds, and decides about the gateway's. */
export async function findEnrollment(run: GatewayRun, api: ApiClient, status: GatewayStatus) {
  const clouds = await allItems((page) => api.clouds.list(page), { signal: run.deps.signal })
  return decideEnrollment(run.job.cloudName, status.enrollment, clouds)
}

/**
 * Enrolls the gateway's agent unless it is enrolled, and pins its keys as they were read over ssh.
 *
 * @param coordinatorUrl - how the agent reaches the coordinator of `api`
 */
export async function enrollAgent(
  run: GatewayRun,
  api: ApiClient,
  status: GatewayStatus,
  coordinatorUrl: string,
): Promise<Cloud> {
  const { deps, job } = run
  const decision = await findEnrollment(run, api, status)
  if (decision.action === 'refuse') {
    throw new CliError('usage', `You already have a cloud named ${job.cloudName}, and its agent is online`, {
      hint: 'Give this cloud another name. If that agent is gone, try again in two minutes.',
    })
  }
  const client = await openOwnerClient(deps, api)
  if (!client.isLinked()) {
    await run.save({ server: api.baseUrl })
    throw new CliError('not-allowed', 'The gateway is running, but this computer is not linked to your account', {
      hint: 'Run "muster client link", or "muster client import FILE". If you have lost all linked devices and have no such file, run "muster client reset".',
    })
  }
  await authorizeClients(deps, run.record(), client)
  let cloud: Cloud
  if (decision.action === 'keep') cloud = decision.cloud
  else {
    run.step(`Enrolling the cloud ${job.cloudName}`)
    const issued = await issueEnrollmentToken(
      deps,
      api,
      job.cloudName,
      decision.action === 'create' ? undefined : decision.cloud,
    )
    const token = joinEnrollmentToken(issued.token, client.keyring())
    const enroll = gatewayUserCommand('muster-cloud-agent', ['enroll', '--coordinator', coordinatorUrl])
    requireSuccess(await runOnGateway(deps, run.record(), exclusively(enroll), token))
    cloud = issued.cloud
  }
  await client.pin(verifiedAgentPin(cloud.name, await connectAgent(deps, run.record(), coordinatorUrl)))
  if (decision.action !== 'keep' || status.enrollment?.coordinatorUrl !== coordinatorUrl) {
    run.step('Starting the cloud agent')
    await restartAgent(deps, run.record())
  }
  return cloud
}

/** Issues the token for the agent of a new cloud, or for one that replaces the agent of `existing`. */
export async function issueEnrollmentToken(deps: CliDeps, api: ApiClient, name: string, existing: Cloud | undefined) {
  const call = { signal: deps.signal }
  if (existing === undefined) return await api.clouds.create({ name }, call)
  const purpose = `replace the agent for the cloud ${name}`
  return await inConfirmedSession({ ...deps, server: api.baseUrl }, {}, purpose, ({ clouds }) =>
    clouds.renewToken(existing.id, call),
  )
}

function connectAgent(deps: CliDeps, target: SshTarget, coordinatorUrl: string) {
  const argv = gatewayUserCommand('muster-cloud-agent', ['gateway', 'connect'])
  return callGateway(deps, target, argv, ConnectResult, { coordinatorUrl })
}

const AGENT_LOG = 'journalctl --unit muster-cloud-agent --lines=4 --output=cat --no-pager'

async function restartAgent(deps: CliDeps, target: SshTarget): Promise<void> {
  requireSuccess(
    await runOnGateway(deps, target, `systemctl restart muster-cloud-agent || { ${AGENT_LOG} >&2; false; }`),
  )
}

/** Waits until the cloud's agent is online and has reported a catalog. @throws {GatewayError} gateway-failed */
export async function waitForCatalog(run: GatewayRun, api: ApiClient, { id }: Cloud): Promise<void> {
  const { deps } = run
  await waitFor(deps, 'the catalog', Number.POSITIVE_INFINITY, async (waitedMs) => {
    const cloud = await api.clouds.get(id, { signal: deps.signal })
    // After a rebuild, the coordinator still has the report of the previous instance, and a deployment would sign its address.
    const isCurrent = cloud.report?.addresses.some((one) => one.includes(`/${run.record().addresses?.private}/`))
    if (cloud.isOnline && isCurrent && (await findCatalog(api, cloud, deps.signal)) !== undefined) return true
    if (waitedMs < CATALOG_TIMEOUT_MS) return undefined
    const [problem] = cloud.report?.problems ?? []
    const log = async () => (await runOnGateway(deps, run.record(), AGENT_LOG)).output.trim().replaceAll('\n', ' | ')
    const what = cloud.isOnline ? "has not listed the cloud's flavors and images" : 'has not reached the coordinator'
    throw new GatewayError(
      'gateway-failed',
      `The cloud agent ${what}: ${problem?.message ?? (await log()).slice(-1500)}`,
      {
        hint: problem?.hint ?? `Check that the gateway can reach its cloud's API and ${api.baseUrl}.`,
      },
    )
  })
}
