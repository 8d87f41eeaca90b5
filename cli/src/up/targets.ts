import { resolve } from 'node:path'
import { gatewayId } from '@muster/clouds/cloud/gateway-names.ts'
import type { DriverSettings } from '@muster/clouds/cloud/infrastructure.ts'
import {
  type GatewayRecord,
  type GatewaySettings,
  isActive,
  listGatewayRecords,
  readGatewayRecord,
} from '@muster/gateway/access/gateway-records.ts'
import { formatGateway, type Inventory, inventoryOf, listInventories } from '@muster/gateway/inventory.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { OWN_CLOUD } from '@muster/protocol/wire/clusters/own-machines.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { LOCAL_CLOUD, localCloudError } from '../auth/local-cloud-error.ts'
import type { Coordinator } from '../auth/probe-coordinator.ts'
import type { CliDeps } from '../deps.ts'
import { rememberSecretFile } from '../files/secret-files.ts'
import { entryOf, type UpState } from '../files/up-state.ts'
import { type AccountList, accountNamed, chooseAccount, findAccounts, type NamedAccount } from './accounts.ts'
import { readEndpoint, requireBoundEndpoint } from './bound-endpoint.ts'
import { findChangedSettings, mergeSettings } from './changed-settings.ts'
import { type OpenAccount, openAccount } from './open-account.ts'

/** The flags that select a cloud account. */
export interface AccountFlags {
  readonly cloud?: string | undefined
  readonly credentials?: string | undefined
  readonly gateway?: string | undefined
  /** Changes that the user trusts: URLs of clouds, cloud agents by cloud name or key, and contexts as NAME@VERSION. */
  readonly trust?: readonly string[] | undefined
  readonly set?: DriverSettings | undefined
}

/** An account with what it contains. */
export interface ListedAccount {
  readonly account: OpenAccount
  readonly inventories: readonly Inventory[]
  /** The user's gateway there, if this computer holds its ID or the user has named it. */
  readonly gateway: string | undefined
  readonly saved: GatewaySettings | undefined
  readonly endpoint: NonNullable<GatewaySettings['endpoint']>
}

/** A cloud in which `up` keeps a gateway. */
export interface GatewayTarget extends Pick<ListedAccount, 'account' | 'inventories'> {
  readonly type: 'gateway'
  readonly cloud: string
  readonly inventory: Inventory
  /** What its record gets, once the user has accepted the plan. */
  readonly choices: GatewaySettings & {
    readonly gateway: string
    readonly hasCoordinator: boolean
    readonly hasOwnCloud: boolean
  }
  /** The values of `--set` that differ from those of the last run, if the gateway has not been removed since. */
  readonly changedSettings: DriverSettings
  /** Set if the coordinator has this cloud already. */
  readonly listed: Cloud | undefined
}

/** A cloud whose agent somebody else runs, or that this computer has no credentials for. */
export interface ConnectedTarget {
  readonly type: 'connected'
  readonly cloud: string
  /** Undefined if the account has no such cloud, which the plan reports. */
  readonly listed: Cloud | undefined
}

/** One cloud of a cluster. */
export type Target = GatewayTarget | ConnectedTarget

/** What is known before any cloud is contacted. */
export interface Known {
  readonly state: UpState
  readonly coordinator: Coordinator
}

/** The flags that apply to one cloud's gateway. */
export interface GatewayFlags extends AccountFlags {
  /** Whether the definition lists the cloud. If it is unknown, the plan does without it. */
  readonly isListed?: boolean
  /** Whether the cluster has no other cloud. */
  readonly isOnlyCloud?: boolean
  readonly sshFrom?: readonly string[] | undefined
  readonly ports?: 'open' | 'closed' | undefined
  readonly copyCredentials?: boolean | undefined
}

/**
 * Opens a cloud for `up`: an account on this computer, or a cloud that is connected to the coordinator already.
 *
 * @param flags - without `cloud`, the only one is chosen, or the user is asked
 * @param isFirst - whether a new gateway would have to run the coordinator
 * @throws {CliError} no-credentials, usage; {CloudError}
 */
export async function openTarget(deps: CliDeps, known: Known, flags: GatewayFlags, isFirst: boolean): Promise<Target> {
  const { state, coordinator } = known
  const call = { signal: deps.signal }
  const clouds = coordinator.state === 'ready' ? await allItems((page) => coordinator.api.clouds.list(page), call) : []
  const enrolled = (name: string | undefined) => clouds.find((one) => referenceOf(one) === name && one.isEnrolled)
  const connected = (listed: Cloud): Target => ({ type: 'connected', cloud: referenceOf(listed), listed })
  const name = flags.cloud ?? (flags.credentials === undefined ? defaultCloud(state, clouds) : undefined)
  // Paired machines need no credentials. Only a server does.
  if (name === OWN_CLOUD && flags.credentials === undefined && !hasServer(state, flags))
    return { type: 'connected', cloud: name, listed: enrolled(name) }
  const list = await findAccounts(
    deps,
    flags.credentials ?? entryOf(state.clouds, name ?? '')?.settings?.credentials,
    name,
  )
  const named = enrolled(name)
  if (
    name !== undefined &&
    isConnected(known, { ...flags, cloud: name }, named, accountNamed(list, name) !== undefined)
  )
    return { type: 'connected', cloud: name, listed: named }
  if (name === LOCAL_CLOUD && accountNamed(list, name) === undefined) throw localCloudError()
  if (accountNamed(list, name ?? '') === undefined && flags.credentials === undefined) requireChoice(name, list, clouds)
  const chosen = await chooseAccount(deps, list, name)
  const listed = enrolled(chosen.cloud)
  requireOneGateway(chosen.cloud, entryOf(state.clouds, chosen.cloud), flags.gateway)
  const found = await listAccount(deps, state, chosen, flags)
  if (listed === undefined || found.gateway !== undefined)
    return await toGatewayTarget(deps, found, listed, flags, isFirst)
  requireUsableAgent(listed)
  return connected(listed)
}

async function toGatewayTarget(
  deps: CliDeps,
  { account, inventories, saved, endpoint, ...found }: ListedAccount,
  listed: Cloud | undefined,
  flags: GatewayFlags,
  isFirst: boolean,
): Promise<GatewayTarget> {
  const gateway = found.gateway ?? gatewayId(deps.random.bytes(5))
  const record = await readGatewayRecord(deps, gateway)
  const running = record && saved
  const isServer = account.driver === OWN_CLOUD
  const choices: GatewayTarget['choices'] = {
    gateway,
    identity: account.identity,
    endpoint,
    ...withoutUndefined({
      credentials:
        flags.credentials === undefined
          ? saved?.credentials
          : isServer
            ? flags.credentials
            : resolve(flags.credentials),
    }),
    overrides: mergeSettings(saved?.overrides, flags.set),
    sshFrom: [...(flags.sshFrom ?? saved?.sshFrom ?? ['0.0.0.0/0'])],
    // Another of the user's computers may have changed it.
    isOpen:
      flags.ports === undefined ? (listed?.gateway?.isOpen ?? running?.isOpen ?? isServer) : flags.ports === 'open',
    mayCopyCredential: flags.copyCredentials ?? running?.mayCopyCredential ?? false,
    hasCoordinator: record?.hasCoordinator ?? isFirst,
    hasOwnCloud: record?.hasOwnCloud ?? listed?.gateway?.hasOwnCloud ?? false,
  }
  const inventory = inventoryOf(inventories, gateway)
  const changedSettings = findChangedSettings(running, flags.set)
  return { type: 'gateway', cloud: account.cloud, changedSettings, account, inventories, inventory, choices, listed }
}

/** After `down`, a definition that has only `own` returns to the server that it had. */
function hasServer({ clouds }: UpState, { isOnlyCloud }: GatewayFlags): boolean {
  const record = entryOf(clouds, OWN_CLOUD)
  return record !== undefined && (isActive(record) || isOnlyCloud === true)
}

/** Whether a cloud is used as the coordinator has it, without signing in to it. */
function isConnected(
  { state, coordinator }: Known,
  flags: GatewayFlags,
  enrolled: Cloud | undefined,
  hasCredentials: boolean,
): boolean {
  const isOwn = isActive(entryOf(state.clouds, flags.cloud ?? '')) || flags.gateway !== undefined
  // A team's cloud may have the same name as the user's own account there.
  if (enrolled?.isOnline === true) return !isOwn || !hasCredentials
  return (
    coordinator.state === 'ready' && !isOwn && !hasCredentials && (enrolled !== undefined || flags.isListed === true)
  )
}

/** Somebody who has connected clouds needs their names, and not advice on credentials. @throws {CliError} usage */
function requireChoice(name: string | undefined, { accounts }: AccountList, clouds: readonly Cloud[]): void {
  const connected = clouds.filter(({ isEnrolled }) => isEnrolled).map(referenceOf)
  if (connected.length === 0 || connected.includes(name ?? '') || (name === undefined && accounts.length > 0)) return
  const names = [...new Set([...connected, ...accounts.map(({ cloud }) => cloud)])]
  throw new CliError('usage', name === undefined ? 'No cloud was chosen' : `You have no cloud named "${name}"`, {
    hint: `Choose one with --cloud: ${names.join(', ')}. For another account, add --credentials FILE.`,
  })
}

/** `down` would lose track of a gateway whose entry is overwritten. */
function requireOneGateway(cloud: string, saved: GatewayRecord | undefined, named: string | undefined): void {
  if (named === undefined || saved === undefined || !isActive(saved) || saved.id === named) return
  throw new CliError('usage', `This computer already has the gateway ${saved.id} in ${cloud}`, {
    hint: `Remove it with "muster down --cloud ${cloud}" first.`,
  })
}

/** An agent that somebody else set up must be online. */
function requireUsableAgent({ name, isOnline }: Cloud): void {
  const message = `Your cloud ${name} has an agent that "muster up" did not set up here`
  const remove = `"muster cloud remove ${name}"`
  if (isOnline) return
  throw new CliError('agent-silent', `${message}, and it is offline`, {
    hint: `Start that agent, name its gateway with --gateway ID, or run ${remove}.`,
  })
}

/** The only cloud that has a gateway of this computer, or else the only one at the coordinator. */
function defaultCloud({ clouds }: UpState, connected: readonly Cloud[]): string | undefined {
  const running = Object.keys(clouds).filter((name) => isActive(clouds[name]))
  const names =
    running.length > 0
      ? running
      : connected.filter(({ isOnline, name }) => isOnline && name !== OWN_CLOUD).map(referenceOf)
  return names.length === 1 ? names[0] : undefined
}

/**
 * Signs in to an account, lists its gateways, and finds the user's own: by `--gateway`, or by an ID that this computer
 * holds. Colleagues may share the account, and even user and host names, so no other gateway counts as the user's.
 *
 * @throws {CliError} usage - the name now stands for another account; not-found; {CloudError}
 */
export async function listAccount(
  deps: CliDeps,
  state: UpState,
  chosen: NamedAccount,
  flags: AccountFlags,
): Promise<ListedAccount> {
  const record = entryOf(state.clouds, chosen.cloud)
  const before = record?.settings
  if (flags.credentials !== undefined) await rememberSecretFile(deps, flags.credentials)
  const overrides = mergeSettings(before?.overrides, flags.set)
  const endpoint = await readEndpoint(chosen, overrides)
  requireBoundEndpoint(chosen, before?.endpoint, endpoint, flags.trust)
  const account = await openAccount(deps, chosen, overrides)
  if (isActive(record) && before !== undefined && before.identity !== account.identity) {
    if (chosen.driver === OWN_CLOUD) throw otherServerError(before.credentials, chosen.local.source)
    throw new CliError(
      'usage',
      `The gateway of ${chosen.cloud} is in ${before.identity}, but its credentials are now for ${account.identity}`,
      {
        hint: `Use the earlier credentials, or give these another name in ${chosen.local.source}.`,
      },
    )
  }
  const saved = before?.identity === account.identity ? record : undefined
  const inventories = await listInventories(deps, account)
  const has = (id: string) => inventories.some(({ gateway }) => gateway === id)
  if (flags.gateway !== undefined && !has(flags.gateway)) {
    throw new CliError('not-found', `${chosen.cloud} has nothing of the gateway ${flags.gateway}`, {
      hint: `It has ${inventories.map(formatGateway).join(', ') || 'no gateways'}.`,
    })
  }
  const linked = (await listGatewayRecords(deps)).find(({ id }) => has(id))?.id
  const gateway = flags.gateway ?? (isActive(saved) ? saved?.id : (linked ?? saved?.id))
  return { account, inventories, gateway, endpoint, saved: saved?.id === gateway ? saved?.settings : undefined }
}

function otherServerError(current: string | undefined, other: string): CliError {
  return new CliError('usage', `Your gateway runs on ${current}, but ${other} is another machine`, {
    hint: `All your clusters have their heads on one server. Use --cloud ${current}, and then add this machine with "muster pair ${other} --cluster NAME".`,
  })
}

/** Finds an account by the flags, and lists it. @throws as `chooseAccount` and `listAccount` */
export async function findAndListAccount(deps: CliDeps, state: UpState, flags: AccountFlags): Promise<ListedAccount> {
  const file = flags.credentials ?? entryOf(state.clouds, flags.cloud ?? '')?.settings?.credentials
  const list = await findAccounts(deps, file, flags.cloud)
  return await listAccount(deps, state, await chooseAccount(deps, list, flags.cloud), flags)
}

/**
 * Opens an account to remove what `up` has created there.
 *
 * @returns no inventory if the account has no gateway at all
 * @throws {CliError} usage - `--gateway` is needed; as `listAccount`
 */
export async function openOwnGateway(
  deps: CliDeps,
  state: UpState,
  flags: AccountFlags,
): Promise<{ readonly account: OpenAccount; readonly inventory: Inventory | undefined }> {
  const { account, inventories, gateway } = await findAndListAccount(deps, state, flags)
  if (gateway !== undefined) return { account, inventory: inventoryOf(inventories, gateway) }
  if (inventories.length === 0) return { account, inventory: undefined }
  throw new CliError(
    'usage',
    `This computer has no gateway in ${account.cloud}, which has ${inventories.map(formatGateway).join(', ')}`,
    {
      hint: 'Nothing was changed. If one of them is yours, name it with --gateway ID.',
    },
  )
}
