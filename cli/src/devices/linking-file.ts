import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { findDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { requireDeployed } from '@muster/clusters/deploy/revise-deployment.ts'
import { linkWith, retireLinkingFile, syncClusters } from '@muster/clusters/devices/sync-clusters.ts'
import { withUser } from '@muster/clusters/planning/plan-users.ts'
import { authorizeClients } from '@muster/gateway/access/authorize-clients.ts'
import { openCoordinatorRoutes } from '@muster/gateway/access/coordinator-routes.ts'
import {
  GatewayRecord,
  gatewaysFolder,
  isActive,
  listGatewaysOf,
  saveGatewayRecord,
} from '@muster/gateway/access/gateway-records.ts'
import { discardLoginKeyIfRevoked, isLoginDenied } from '@muster/gateway/access/gateway-ssh.ts'
import { currentHostKeys } from '@muster/gateway/access/host-keys.ts'
import { bootstrapOwner } from '@muster/gateway/remote/remote-agent.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { createClientKey, decodeClientKey } from '@muster/protocol/orders/client-key.ts'
import { OrderError } from '@muster/protocol/orders/order-error.ts'
import { openParty } from '@muster/protocol/orders/party.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { decodeStored, storedFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { requirePosix } from '@muster/runtime/workstation/platform.ts'
import { generateSshKey } from '@muster/runtime/workstation/ssh-keygen.ts'
import { type Static, Type } from 'typebox'
import { ensureSignedIn } from '../auth/log-in.ts'
import { openClientOfKey, openLinkableClient, openOwnerClient } from '../auth/owner-client.ts'
import { probeCoordinator } from '../auth/probe-coordinator.ts'
import { reportSync, signingOptions } from '../auth/report-sync.ts'
import { openServer } from '../auth/server.ts'
import { signInAndLink } from '../auth/sign-in.ts'
import { openCluster } from '../clusters/cluster-control.ts'
import { installSshConfig } from '../clusters/configure-ssh.ts'
import type { CliDeps } from '../deps.ts'
import { requireNewFile, writeNewFile } from '../files/new-file.ts'
import { readTextFile } from '../files/text-file.ts'
import { entryOf, loadUpState } from '../files/up-state.ts'
import { gatewayDeps } from '../gateway/gateway-deps.ts'
import { findOwnUser, isKeyOf } from '../ssh/own-user.ts'
import { findLocalKeys } from '../ssh/public-keys.ts'
import { ensureSshKey, verifyLogin } from '../ssh/ssh-login.ts'
import { asStep } from '../steps.ts'

/** What another computer needs to link itself. Both keys are made for the file, and end with its first use. */
const AccessFile = Type.Object({
  format: Type.Literal('muster-access/1'),
  server: Type.String(),
  clientKey: Type.String(),
  sshKey: Type.String(),
  gateways: Type.Array(GatewayRecord),
})
type AccessFile = Static<typeof AccessFile>

const FORMAT = storedFormat('cli/linking-file', AccessFile, {
  recovery: 'Pass a file that "muster device export" has written, without any changes.',
})

const MAX_FILE_BYTES = 256 * 1024
const STOLEN_HINT = 'If somebody else has used it, find that computer with "muster device list", and remove it.'

/** `muster device export`. @throws {CliError} bad-file; {GatewayError}; {OrderError} unknown-client */
export async function exportAccess(deps: CliDeps, file: string): Promise<ExitCode> {
  requireNewFile(file)
  const client = await openOwnerClient(deps, await openServer(deps))
  const server = client.api.baseUrl
  const gateways = await listGatewaysOf(deps, server)
  // A gateway that is unreachable fails here, before a client is added.
  for (const gateway of gateways) await authorizeClients(deps, gateway, client)
  const name = basename(file)
    .replaceAll(/[^\w.-]/g, '-')
    .slice(0, 100)
  const key = await createClientKey(client, { name, kind: 'file', now: () => isoTime(deps.clock.now()) }, deps.signal)
  const report = reportSync(deps, await syncClusters(client, signingOptions(deps)))
  const { signing } = (await openParty(decodeClientKey(key).party)).keys
  const { privateKey, publicKey } = await generateSshKey(deps)
  for (const gateway of gateways) await authorizeClients(deps, gateway, client, [{ client: signing, key: publicKey }])
  const access: AccessFile = {
    format: 'muster-access/1',
    server,
    clientKey: key.reveal(),
    sshKey: privateKey,
    gateways: await Promise.all(gateways.map((gateway) => forOtherComputer(deps, gateway))),
  }
  await writeNewFile(file, `${JSON.stringify(access)}\n`)
  deps.terminal.print(`Wrote ${file}. It links one computer, once. Until then, keep it secret: it gives full access to your clusters and gateways.
On the other computer:  muster device import FILE
If the file gets lost:  muster device remove ${name}`)
  deps.terminal.printJson({ file, name, ...report })
  return EXIT.done
}

/** The other computer has its own credentials. */
async function forOtherComputer(deps: CliDeps, record: GatewayRecord): Promise<GatewayRecord> {
  const gateway = { ...record, hostKeys: await currentHostKeys(deps, record) }
  if (gateway.settings === undefined) return gateway
  const { credentials: _path, endpoint: _endpoint, ...settings } = gateway.settings
  return { ...gateway, settings }
}

/** `muster device import`. It can be repeated on the same computer. @throws {CliError} bad-file, usage, not-allowed; {GatewayError} */
export async function importAccess(outer: CliDeps, file: string): Promise<ExitCode> {
  const { terminal } = outer
  requirePosix(outer.environment, 'muster device import')
  const access = decodeStored(FORMAT, await readTextFile(terminal, file, MAX_FILE_BYTES), file)
  const deps = asStep({ ...outer, server: access.server })
  await requireFreeNames(deps, access)
  const { signing } = (await openParty(decodeClientKey(new Secret(access.clientKey)).party)).keys
  await linkComputer(deps, access).catch(async (error: unknown) => {
    const isUsedUp = isLoginDenied(error) || (error instanceof OrderError && error.code === 'unknown-client')
    if (!isUsedUp) throw error
    // An import that was interrupted may have used the file up already.
    const coordinator = await probeCoordinator(deps)
    if (coordinator.state === 'ready' && (await openOwnerClient(deps, coordinator.api)).isLinked()) return
    throw new CliError('not-allowed', `${file} has been used already, or was revoked`, {
      cause: error,
      hint: `Write a new one with "muster device export FILE". ${STOLEN_HINT}`,
    })
  })
  const api = await openServer(deps)
  const client = await openOwnerClient(deps, api)
  // An ordinary sign-in or an earlier import may have linked this computer. She must still learn if a thief was first.
  if (!client.keyring().clients.some((one) => one.signing === signing))
    terminal.warn(`${file} has been used already, or was revoked, so this computer did not use it now. ${STOLEN_HINT}`)
  reportSync(deps, await retireLinkingFile(client, signing, signingOptions(deps)))
  for (const gateway of access.gateways) await authorizeClients(deps, gateway, client)
  const { hosts, isComplete } = await setUpLogins(deps, api)
  terminal.print(['This computer is linked.', ...hosts.map((host) => `Log in with "ssh ${host}".`)].join(' '))
  terminal.printJson({ server: access.server, hosts })
  return isComplete ? EXIT.done : EXIT.failed
}

/** `down` would lose track of a gateway whose entry is overwritten. */
async function requireFreeNames(deps: CliDeps, access: AccessFile): Promise<void> {
  const { clouds } = await loadUpState(deps)
  for (const { id, cloudName: cloud } of access.gateways) {
    const own = entryOf(clouds, cloud)
    if (own === undefined || !isActive(own) || own.id === id) continue
    throw new CliError('usage', `This computer already has another gateway in ${cloud}: ${own.id}`, {
      hint: 'Remove it with "muster down" first, or use another XDG_CONFIG_HOME.',
    })
  }
}

/** Uses the file's keys to give this computer a token, a client and ssh access of its own. */
async function linkComputer(outer: CliDeps, access: AccessFile): Promise<void> {
  const identityFile = join(gatewaysFolder(outer), 'imported-key')
  using routes = openCoordinatorRoutes(
    outer,
    access.gateways.map((gateway) => ({ ...gateway, identityFile })),
  )
  const deps = { ...outer, fetch: routes.fetch, logins: routes.logins }
  await replaceFile(identityFile, access.sshKey)
  try {
    const home = access.gateways.find(({ hasCoordinator }) => hasCoordinator)
    if (home !== undefined) {
      const { token } = await bootstrapOwner(gatewayDeps(deps), { ...home, identityFile })
      await signInAndLink(deps, access.server, new Secret(token))
    } else await ensureSignedIn(deps)
    const api = await openServer(deps)
    const client = await openLinkableClient(deps, api)
    if (!(await client.synchronize(deps.signal))) {
      const trusted = await openClientOfKey(deps, api, new Secret(access.clientKey))
      reportSync(deps, await linkWith(trusted, client, signingOptions(deps)))
    }
    await discardLoginKeyIfRevoked(deps, client.keyring().revokedSshKeys ?? [])
    for (const gateway of access.gateways) {
      await authorizeClients(deps, { ...gateway, identityFile }, client)
      await saveGatewayRecord(deps, gateway)
    }
  } finally {
    await rm(identityFile, { force: true })
  }
}

/**
 * Adds this computer's ssh key to the owner's user in each running cluster, and logs in. The logins run side by side, so
 * that a broken cluster delays no other.
 */
async function setUpLogins(deps: CliDeps, api: ApiClient) {
  const { terminal, signal } = deps
  let isComplete = true
  const attempt = (name: string, step: () => Promise<boolean>) =>
    step().catch((error: unknown) => {
      if (!(error instanceof CodedError)) throw error
      terminal.warn(printable(`"ssh ${name}" is not set up; run this command again later. ${error.message}`))
      isComplete = false
      return false
    })
  const configured: string[] = []
  for (const { id, name, owner } of await allItems((page) => api.clusters.list(page), { signal })) {
    if (owner !== undefined || (await findDeployment(api, id, { signal }))?.state !== 'running') continue
    if (await attempt(name, () => configureLogin(deps, name))) configured.push(name)
  }
  const verify = async (name: string) => {
    terminal.note(`Checking "ssh ${name}", for up to two minutes.`)
    await verifyLogin(deps, name, 'true')
    return true
  }
  const works = await Promise.all(configured.map((name) => attempt(name, () => verify(name))))
  return { hosts: configured.filter((_, index) => works[index]), isComplete }
}

/** @returns false if the owner has no user in the cluster */
async function configureLogin(deps: CliDeps, cluster: string): Promise<boolean> {
  const user = await addOwnKey(deps, cluster)
  if (user !== undefined) await installSshConfig(deps, cluster, user.name)
  return user !== undefined
}

/** @returns the owner's user in the cluster, if she has one */
async function addOwnKey(deps: CliDeps, cluster: string) {
  const control = await openCluster(deps, cluster)
  const { roster } = requireDeployed(await control.verified()).state
  const own = await findOwnUser(deps, control.login, roster?.users ?? [])
  if (own === undefined) return undefined
  const { key } = await ensureSshKey(deps)
  if ((await findLocalKeys(deps)).some((one) => isKeyOf(own, one))) return own
  deps.terminal.note(`Adding this computer's ssh key to the user ${own.name} of ${cluster}.`)
  await control.changeUsers((before) => withUser(before, { name: own.name, keys: [key] }))
  return own
}
