import { formatAllowance } from '@muster/clusters/planning/format-catalog.ts'
import { formatGuestRefusal, guestsOf, shareWarnings } from '@muster/clusters/sharing/cloud-guests.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { findCatalog } from '@muster/protocol/api/find-catalog.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import {
  cancelCloudTransfer,
  proposeCloudTransfer,
  readCloudUsers,
  renewCloudUsers,
  shareCloud,
  takeOverCloud,
  unshareCloud,
} from '@muster/protocol/orders/cloud-users.ts'
import { formatStaleList } from '@muster/protocol/orders/format-stale-list.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, Option } from 'commander'
import { openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import { findCloud, openOwnCloud } from '../../clouds/cloud.ts'
import { guestTable } from '../../clouds/format-guests.ts'
import { type LimitOptions, readLimits } from '../../clouds/parse-limits.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'

interface ShareOptions extends LimitOptions {
  readonly to: 'use' | 'own'
  readonly renew?: boolean
}

interface CloseOptions extends Pick<ShareOptions, 'renew'> {
  readonly transfer?: boolean
}

const EXAMPLES = `
Examples:
  muster cloud share cern                                        # List who has access, and their usage
  muster cloud share cern alice --machines 10 --money "200 EUR"  # Share with limits
  muster cloud share cern alice --machines none                  # Remove one limit and keep the others
  muster cloud share cern alice/pool --cpus 64 --memory 256      # Set limits that a group's members share
  muster cloud share cern alice --to own                         # Transfer ownership once alice accepts

The access list is signed locally and verified by the cloud agent, so the coordinator alone cannot grant access.
Changes take effect within seconds, or when the agent is back online. Limits in the agent's config file also apply.`

/** `muster cloud share` and `muster cloud unshare` */
export function addCloudShare(parent: Command, host: CommandHost): void {
  const share = parent
    .command('share')
    .description('Share a cloud, or list who has access')
    .argument('<cloud>', 'Cloud name or ID')
    .argument('[person]', 'Username, group (OWNER/NAME) or identity provider group (PROVIDER:NAME)')
    .option('--machines <number>', 'Maximum number of machines')
    .option('--cpus <number>', 'Maximum total number of CPUs')
    .option('--memory <gib>', 'Maximum total memory, in GiB')
    .option('--storage <gib>', 'Maximum total size of volumes, in GiB')
    .option('--money <amount>', 'Maximum monthly cost, such as "200 EUR"')
    .addOption(
      new Option('--to <right>', 'Grant access (use) or transfer ownership (own)')
        .choices(['use', 'own'])
        .default('use'),
    )
    .option('--renew', 'Re-sign the access list if it is no longer valid')
    .addHelpText('after', EXAMPLES)
  share.action((name: string, person: string | undefined, options: ShareOptions) =>
    host.run(share, (deps) => {
      validateShareFlags(person, options)
      return person === undefined ? list(deps, name, options) : open(deps, name, person, options)
    }),
  )
  const unshare = parent
    .command('unshare')
    .description("Revoke access to a cloud and end that user's spending there, or leave a cloud shared with you")
    .argument('<cloud>', 'Cloud name or ID; OWNER/NAME for a cloud shared with you')
    .argument('[person]', 'User or group, as listed by "muster cloud share"; omit to remove your own access')
    .option('--transfer', 'Only cancel the pending ownership transfer')
    .option('--renew', 'If the access list is no longer valid, re-sign it for the remaining users')
  unshare.action((name: string, person: string | undefined, options: CloseOptions) =>
    host.run(unshare, (deps) => {
      if (options.transfer === true) return withdraw(deps, name, person)
      return person === undefined ? giveBack(deps, name) : close(deps, name, person, options)
    }),
  )
}

/** Rejects flag combinations in which limits would be silently ignored. @throws {CliError} usage */
function validateShareFlags(person: string | undefined, { to, renew = false, ...limits }: ShareOptions): void {
  const hasLimits = Object.keys(limits).length > 0
  if (person === undefined && (hasLimits || to === 'own')) {
    throw new CliError('usage', 'These options require a user or group', { hint: 'See the examples in --help.' })
  }
  if (person !== undefined && renew) {
    throw new CliError('usage', '--renew re-signs the whole access list', { hint: 'Omit the user or group.' })
  }
  if (to === 'own' && hasLimits)
    throw new CliError('usage', 'Limits cannot be combined with --to own', { hint: 'Omit the limits.' })
}

async function list(deps: CliDeps, name: string, { renew = false }: ShareOptions): Promise<ExitCode> {
  const { cloud, client } = await openOwnCloud(deps, name)
  if (renew) await renewCloudUsers(client, cloud.id, () => true, deps.signal)
  const listed = await readCloudUsers(client, cloud.id, deps.signal)
  const guests = guestsOf(cloud, listed)
  const { terminal } = deps
  terminal.print(guests.length === 0 ? `Only you can use ${cloud.name}.` : guestTable(terminal, guests))
  const refusal = formatGuestRefusal(cloud)
  if (refusal !== undefined && guests.length > 0) terminal.warn(printable(refusal))
  const { heir, declined } = listed
  if (heir !== undefined) {
    const hasDeclined = declined.some(({ accountId, right }) => accountId === heir.accountId && right === 'own')
    terminal.note(
      hasDeclined
        ? `${heir.login} declined the transfer. To cancel it, run: muster cloud unshare ${cloud.name} --transfer`
        : `A transfer to ${heir.login} is pending. They can accept it with "muster cloud take".`,
    )
  }
  if (listed.staleReason !== undefined) {
    const why = formatStaleList(listed.staleReason, { client: 'CLI', follower: 'cloud agent' })
    terminal.note(
      `The access list must be re-signed. ${why}\nTo keep everyone: muster cloud share ${cloud.name} --renew. To remove someone: muster cloud unshare ${cloud.name} PERSON --renew`,
    )
  }
  terminal.printJson({
    users: guests,
    ...(listed.staleReason === undefined ? {} : { staleReason: listed.staleReason }),
  })
  return EXIT.done
}

async function open(deps: CliDeps, name: string, person: string, limits: ShareOptions): Promise<ExitCode> {
  // Validate the flags before sending any request.
  readLimits(undefined, limits)
  const { cloud, client } = await openOwnCloud(deps, name)
  requireChangeable(cloud, person)
  if (limits.to === 'own') return startTransfer(deps, cloud, client, person)
  const user = await shareCloud(client, cloud.id, person, (present) => readLimits(present, limits), deps.signal)
  const verb = cloud.report?.guestNotice === undefined ? 'can use' : 'is on the access list of'
  deps.terminal.print(
    `${printable(person)} ${verb} ${cloud.name}, ${formatAllowance(user.allowance)}${formatSyncDelay(cloud)}`,
  )
  const warnings = shareWarnings(cloud, (await findCatalog(client.api, cloud, deps.signal))?.catalog, user.allowance)
  for (const warning of warnings) deps.terminal.warn(printable(warning))
  deps.terminal.printJson({ cloudId: cloud.id, user, ...(warnings.length === 0 ? {} : { warnings }) })
  return EXIT.done
}

async function startTransfer(deps: CliDeps, cloud: Cloud, client: OwnerClient, person: string): Promise<ExitCode> {
  await proposeCloudTransfer(client, cloud.id, person, deps.signal)
  deps.terminal.print(
    `${printable(person)} can now accept ownership of ${cloud.name}. It stays yours until then. Delete your own clusters there first.`,
  )
  deps.terminal.printJson({ cloudId: cloud.id, with: person, right: 'own' })
  return EXIT.done
}

/** `muster cloud take` */
export function addCloudTake(parent: Command, host: CommandHost): void {
  const command = parent
    .command('take')
    .description('Accept an ownership transfer of a cloud')
    .argument('<cloud>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (deps) => take(deps, name)))
}

async function take(deps: CliDeps, reference: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const { id, name } = await findCloud(deps, api, reference)
  await takeOverCloud(await openOwnerClient(deps, api), id, deps.signal)
  const cloud = await api.clouds.get(id, { signal: deps.signal })
  deps.terminal.print(`You now own ${name}. Its agent trusts only you${formatSyncDelay(cloud)}`)
  deps.terminal.printJson({ cloud })
  return EXIT.done
}

/** Cancels a pending transfer without affecting access. @param person - if given, must be the recipient */
async function withdraw(deps: CliDeps, name: string, person: string | undefined): Promise<ExitCode> {
  const { cloud, client } = await openOwnCloud(deps, name)
  const { heir } = await readCloudUsers(client, cloud.id, deps.signal)
  if (heir === undefined || (person ?? heir.login) !== heir.login) {
    throw new CliError('not-found', `${cloud.name} has no pending transfer to ${printable(person ?? 'anyone')}`, {
      hint: `See who has access: muster cloud share ${cloud.name}`,
    })
  }
  await cancelCloudTransfer(client, cloud.id, deps.signal)
  deps.terminal.print(`Canceled the transfer of ${cloud.name} to ${heir.login}.`)
  deps.terminal.printJson({ cloudId: cloud.id, with: heir.login })
  return EXIT.done
}

async function giveBack(deps: CliDeps, name: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const cloud = await findCloud(deps, api, name)
  if (cloud.owner !== undefined) return giveCloudBack(deps, api, cloud)
  throw new CliError('usage', `Specify the user or group to remove from ${cloud.name}`, {
    hint: `See who has access: muster cloud share ${cloud.name}`,
  })
}

async function close(deps: CliDeps, name: string, person: string, { renew = false }: CloseOptions): Promise<ExitCode> {
  const { cloud, client } = await openOwnCloud(deps, name)
  requireChangeable(cloud, person)
  if (renew) await renewCloudUsers(client, cloud.id, ({ account }) => account !== person, deps.signal)
  else if (!(await unshareCloud(client, cloud.id, person, deps.signal))) {
    throw new CliError('not-found', `${cloud.name} is not shared with ${printable(person)}`, {
      hint: `See who has access: muster cloud share ${cloud.name}`,
    })
  }
  deps.terminal.print(`${printable(person)} can no longer launch machines in ${cloud.name}${formatSyncDelay(cloud)}`)
  if (cloud.report?.users?.some(({ account, machines }) => account === person && machines > 0) === true) {
    deps.terminal.note(
      `Their workers get ten minutes to finish and are then deleted. Machines with data are stopped, and keep their disks until you delete them: muster cloud machines ${cloud.name}`,
    )
  }
  if (cloud.report?.users?.some(({ account, storageGiB = 0 }) => account === person && storageGiB > 0) === true) {
    deps.terminal.note(`Their volumes are kept until you delete them: muster volume list --cloud ${cloud.name}`)
  }
  deps.terminal.printJson({ cloudId: cloud.id, with: person })
  return EXIT.done
}

/** @throws {CliError} not-allowed */
function requireChangeable({ name, report }: Cloud, person: string): void {
  if (report !== undefined && report.access === undefined) {
    throw new CliError('not-allowed', `The agent for ${name} only accepts users listed in its config file`, {
      hint: 'Add the user or group to "users" in that file. Or remove "remote_users = off", and update the agent if it is outdated.',
    })
  }
  if (report?.users?.some(({ account, isSigned }) => account === person && isSigned !== true) === true) {
    throw new CliError('not-allowed', `Access to ${name} for ${printable(person)} is set in the agent's config file`, {
      hint: 'The config file takes precedence. Change it there.',
    })
  }
}

/** Returns a sentence ending that states when the change takes effect. */
function formatSyncDelay({ isOnline, isEnrolled }: Cloud): string {
  if (isOnline) return '.'
  return isEnrolled ? ', once its agent is back online.' : ', once an agent is enrolled.'
}

/** `muster cloud decline` */
export function addCloudDecline(parent: Command, host: CommandHost): void {
  const command = parent
    .command('decline')
    .description('Decline an ownership transfer of a cloud')
    .argument('<cloud>', 'OWNER/NAME')
    .addHelpText(
      'after',
      '\nYou keep any access that you already have. To give that up too, run: muster cloud unshare OWNER/NAME',
    )
  command.action((name: string) => host.run(command, (deps) => decline(deps, name)))
}

async function decline(deps: CliDeps, reference: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const cloud = await findCloud(deps, api, reference)
  const name = referenceOf(cloud)
  if (cloud.transferVersion === undefined) {
    throw new CliError('not-found', `${name} has no pending transfer to you`, {
      hint: 'Run "muster cloud list" to see pending transfers.',
    })
  }
  await api.clouds.declineTransfer(cloud.id, { signal: deps.signal })
  deps.terminal.print(`Transfer declined. ${name} still belongs to ${cloud.owner}, who can see that you declined.`)
  deps.terminal.printJson({ cloudId: cloud.id, declined: 'own' })
  return EXIT.done
}

/** Gives up access to a shared cloud. @throws {ApiError} cloud-in-use - lists the clusters to delete first */
async function giveCloudBack(deps: CliDeps, api: ApiClient, cloud: Cloud): Promise<ExitCode> {
  const call = { signal: deps.signal }
  const { account } = await api.accounts.session(call)
  await api.clouds.giveBack(cloud.id, call)
  deps.terminal.print(
    `${referenceOf(cloud)} is no longer shared with ${account.login}. ${cloud.owner} can see that you gave up access.`,
  )
  deps.terminal.printJson({ cloudId: cloud.id, with: account.login })
  return EXIT.done
}
