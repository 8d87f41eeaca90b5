import { formatAllowance } from '@muster/clusters/planning/format-catalog.ts'
import { formatGuestRefusal, guestsOf, shareWarnings } from '@muster/clusters/sharing/cloud-guests.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { findCatalog } from '@muster/protocol/api/find-catalog.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { readCloudUsers, renewCloudUsers, shareCloud, unshareCloud } from '@muster/protocol/orders/cloud-users.ts'
import { formatStaleList } from '@muster/protocol/orders/format-stale-list.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { openServer } from '../auth/server.ts'
import type { CliDeps } from '../deps.ts'
import { findCloud, openOwnCloud } from './cloud.ts'
import { guestTable } from './format-guests.ts'
import { type LimitOptions, readLimits } from './parse-limits.ts'

/** The flags of `muster share` that apply only to clouds. */
export interface CloudShareOptions extends LimitOptions {
  readonly renew?: boolean
}

/** Grants access to a cloud, or lists who has it. */
export function shareOrListCloud(
  deps: CliDeps,
  name: string,
  person: string | undefined,
  options: CloudShareOptions,
): Promise<ExitCode> {
  validateShareFlags(person, options)
  return person === undefined ? list(deps, name, options) : open(deps, name, person, options)
}

/** Revokes a person's access to a cloud, or gives up one's own. */
export function unshareOrLeaveCloud(
  deps: CliDeps,
  name: string,
  person: string | undefined,
  options: CloudShareOptions,
): Promise<ExitCode> {
  return person === undefined ? giveBack(deps, name) : close(deps, name, person, options)
}

/** Rejects flag combinations in which limits would be silently ignored. @throws {CliError} usage */
function validateShareFlags(person: string | undefined, { renew = false, ...limits }: CloudShareOptions): void {
  const hasLimits = Object.keys(limits).length > 0
  if (person === undefined && hasLimits) {
    throw new CliError('usage', 'These options require a user or group', { hint: 'See the examples in --help.' })
  }
  if (person !== undefined && renew) {
    throw new CliError('usage', '--renew re-signs the whole access list', { hint: 'Omit the user or group.' })
  }
}

async function list(deps: CliDeps, name: string, { renew = false }: CloudShareOptions): Promise<ExitCode> {
  const { cloud, client } = await openOwnCloud(deps, name)
  if (renew) await renewCloudUsers(client, cloud.id, () => true, deps.signal)
  const listed = await readCloudUsers(client, cloud.id, deps.signal)
  const guests = guestsOf(cloud, listed)
  const { terminal } = deps
  terminal.print(guests.length === 0 ? `Only you can use ${cloud.name}.` : guestTable(terminal, guests))
  const refusal = formatGuestRefusal(cloud)
  if (refusal !== undefined && guests.length > 0) terminal.warn(printable(refusal))
  if (listed.staleReason !== undefined) {
    const why = formatStaleList(listed.staleReason, 'CLI')
    terminal.note(
      `The access list must be re-signed. ${why}\nTo keep everyone: muster share cloud ${cloud.name} --renew. To remove someone: muster unshare cloud ${cloud.name} PERSON --renew`,
    )
  }
  terminal.printJson({
    users: guests,
    ...(listed.staleReason === undefined ? {} : { staleReason: listed.staleReason }),
  })
  return EXIT.done
}

async function open(deps: CliDeps, name: string, person: string, limits: CloudShareOptions): Promise<ExitCode> {
  // Validate the flags before sending any request.
  readLimits(undefined, limits)
  const { cloud, client } = await openOwnCloud(deps, name)
  requireChangeable(cloud, person)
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

async function giveBack(deps: CliDeps, name: string): Promise<ExitCode> {
  const api = await openServer(deps)
  const cloud = await findCloud(deps, api, name)
  if (cloud.owner !== undefined) return giveCloudBack(deps, api, cloud)
  throw new CliError('usage', `Specify the user or group to remove from ${cloud.name}`, {
    hint: `See who has access: muster share cloud ${cloud.name}`,
  })
}

async function close(
  deps: CliDeps,
  name: string,
  person: string,
  { renew = false }: CloudShareOptions,
): Promise<ExitCode> {
  const { cloud, client } = await openOwnCloud(deps, name)
  requireChangeable(cloud, person)
  if (renew) await renewCloudUsers(client, cloud.id, ({ account }) => account !== person, deps.signal)
  else if (!(await unshareCloud(client, cloud.id, person, deps.signal))) {
    throw new CliError('not-found', `${cloud.name} is not shared with ${printable(person)}`, {
      hint: `See who has access: muster share cloud ${cloud.name}`,
    })
  }
  deps.terminal.print(`${printable(person)} can no longer launch machines in ${cloud.name}${formatSyncDelay(cloud)}`)
  if (cloud.report?.users?.some(({ account, machines }) => account === person && machines > 0) === true) {
    deps.terminal.note(
      `Their workers get ten minutes to finish and are then deleted. Machines with data are stopped, and keep their disks until you delete them: muster machine list --cloud ${cloud.name}`,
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
      hint: 'Add the user or group to "users" in that file. Or remove "remote_users = off".',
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
