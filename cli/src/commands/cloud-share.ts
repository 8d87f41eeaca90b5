import { guestsOf } from '@muster/clusters/planning/cloud-guests.ts'
import { describeAllowance } from '@muster/clusters/planning/offer-words.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import {
  offerCloud,
  readCloudUsers,
  renewCloudUsers,
  shareCloud,
  takeOfferBack,
  takeOverCloud,
  unshareCloud,
} from '@muster/protocol/orders/cloud-users.ts'
import { describeDoubt } from '@muster/protocol/orders/describe-doubt.ts'
import type { Cloud } from '@muster/protocol/wire/cloud-agents.ts'
import { referenceOf } from '@muster/protocol/wire/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, Option } from 'commander'
import { CliError } from '../cli-error.ts'
import { findCloud } from '../cloud.ts'
import { guestTable } from '../cloud-guests.ts'
import { type LimitOptions, readLimits } from '../cloud-limits.ts'
import type { CommandHost } from '../command-host.ts'
import { openOwnerClient } from '../owner-client.ts'
import { openServer } from '../server.ts'
import type { CliWorld } from '../world.ts'
import { giveCloudBack } from './cloud-decline.ts'

interface ShareOptions extends LimitOptions {
  readonly to: 'use' | 'own'
  readonly renew?: boolean
}

interface CloseOptions extends Pick<ShareOptions, 'renew'> {
  readonly offer?: boolean
}

const EXAMPLES = `
Examples:
  muster cloud share cern                                       who may use it, and what they use now
  muster cloud share cern alice --machines 10 --money "200 EUR"
  muster cloud share cern alice --machines none                 lifts this limit; the others stay
  muster cloud share cern alice/pool --cpus 64 --memory 256     a group: its members share these limits
  muster cloud share cern alice --to own                        alice becomes its owner as soon as she takes it over

You sign this here, and the agent of the cloud checks it: a coordinator alone can open your cloud to nobody. The agent follows
within seconds, or as soon as it is back. Limits in its own file hold besides.`

/** `muster cloud share` and `muster cloud unshare` */
export function addCloudShare(parent: Command, host: CommandHost): void {
  const share = parent
    .command('share')
    .description('let somebody use a cloud of yours, or see who may use it')
    .argument('<cloud>', 'name or id')
    .argument('[person]', 'sign-in name of somebody, OWNER/NAME of a group, or PROVIDER:NAME')
    .option('--machines <number>', 'the most machines that they may have')
    .option('--cpus <number>', 'the most CPUs that all of these may have')
    .option('--memory <gib>', 'the same for their memory, in GiB')
    .option('--money <amount>', 'the most that they may cost in a month, such as "200 EUR"')
    .addOption(
      new Option('--to <right>', 'what they may do: use it, or become its owner')
        .choices(['use', 'own'])
        .default('use'),
    )
    .option('--renew', 'sign the list again, when it counts no longer')
    .addHelpText('after', EXAMPLES)
  share.action((name: string, person: string | undefined, options: ShareOptions) =>
    host.run(share, (world) => {
      requireFitting(person, options)
      return person === undefined ? list(world, name, options) : open(world, name, person, options)
    }),
  )
  const unshare = parent
    .command('unshare')
    .description(
      'take a cloud back from somebody, whose machines there go on; or give one back that is shared with you',
    )
    .argument('<cloud>', 'name or id; OWNER/NAME of one that is shared with you')
    .argument('[person]', 'as "muster cloud share" lists them; left out for what is shared with you')
    .option('--offer', 'take back only your offer to take it over')
    .option('--renew', 'sign the list again, which counts no longer, for all others on it')
  unshare.action((name: string, person: string | undefined, options: CloseOptions) =>
    host.run(unshare, (world) => {
      if (options.offer === true) return withdraw(world, name, person)
      return person === undefined ? giveBack(world, name) : close(world, name, person, options)
    }),
  )
}

/** Limits that nobody gets would be missed only when money is gone. @throws {CliError} usage */
function requireFitting(person: string | undefined, { to, renew = false, ...limits }: ShareOptions): void {
  const hasLimits = Object.keys(limits).length > 0
  if (person === undefined && (hasLimits || to === 'own')) {
    throw new CliError('usage', 'Name the person or group for whom that is', { hint: 'See the examples in --help.' })
  }
  if (person !== undefined && renew) {
    throw new CliError('usage', '--renew signs for all who are on the list', { hint: 'Name nobody beside it.' })
  }
  if (to === 'own' && hasLimits) throw new CliError('usage', 'An owner has no limits', { hint: 'Leave them out.' })
}

async function list(world: CliWorld, name: string, { renew = false }: ShareOptions): Promise<ExitCode> {
  const { cloud, client } = await openOwnCloud(world, name)
  if (renew) await renewCloudUsers(client, cloud.id, () => true, world.signal)
  const listed = await readCloudUsers(client, cloud.id, world.signal)
  const guests = guestsOf(cloud, listed)
  const { terminal } = world
  terminal.print(guests.length === 0 ? `Only you may use ${cloud.name}.` : guestTable(terminal, guests))
  const { heir, declined } = listed
  if (heir !== undefined) {
    const hasDeclined = declined.some(({ accountId, right }) => accountId === heir.accountId && right === 'own')
    terminal.note(
      hasDeclined
        ? `${heir.login} has declined to take it over. Take the offer back: muster cloud unshare ${cloud.name} --offer`
        : `You offer it to ${heir.login}: "muster cloud take" there.`,
    )
  }
  if (listed.doubt !== undefined) {
    const why = describeDoubt(listed.doubt, { client: 'command line', follower: 'agent of the cloud' })
    terminal.note(
      `The list has to be signed again. ${why}\nFor all on it: muster cloud share ${cloud.name} --renew. Without somebody: muster cloud unshare ${cloud.name} PERSON --renew`,
    )
  }
  terminal.printJson({ users: guests, ...(listed.doubt === undefined ? {} : { doubt: listed.doubt }) })
  return EXIT.done
}

async function open(world: CliWorld, name: string, person: string, limits: ShareOptions): Promise<ExitCode> {
  // Mistakes are told before anything is asked.
  readLimits(undefined, limits)
  const { cloud, client } = await openOwnCloud(world, name)
  requireChangeable(cloud, person)
  if (limits.to === 'own') return offer(world, cloud, client, person)
  const user = await shareCloud(client, cloud.id, person, (present) => readLimits(present, limits), world.signal)
  world.terminal.print(
    `${printable(person)} may use ${cloud.name}, ${describeAllowance(user.allowance)}${whenFollowed(cloud)}`,
  )
  world.terminal.printJson({ cloudId: cloud.id, user })
  return EXIT.done
}

async function offer(world: CliWorld, cloud: Cloud, client: OwnerClient, person: string): Promise<ExitCode> {
  await offerCloud(client, cloud.id, person, world.signal)
  world.terminal.print(
    `${printable(person)} may take ${cloud.name} over now. Until then, it stays yours. Delete your own clusters there before.`,
  )
  world.terminal.printJson({ cloudId: cloud.id, with: person, right: 'own' })
  return EXIT.done
}

/** `muster cloud take` */
export function addCloudTake(parent: Command, host: CommandHost): void {
  const command = parent
    .command('take')
    .description('become the owner of a cloud that somebody offers you')
    .argument('<cloud>', 'OWNER/NAME')
  command.action((name: string) => host.run(command, (world) => take(world, name)))
}

async function take(world: CliWorld, wanted: string): Promise<ExitCode> {
  const api = await openServer(world)
  const { id, name } = await findCloud(world, api, wanted)
  await takeOverCloud(await openOwnerClient(world, api), id, world.signal)
  const cloud = await api.clouds.get(id, { signal: world.signal })
  world.terminal.print(`${name} is yours now. Its agent takes your word alone${whenFollowed(cloud)}`)
  world.terminal.printJson({ cloud })
  return EXIT.done
}

/** Takes an offer back; whoever may use the cloud still does. @param person - if named, it has to be hers */
async function withdraw(world: CliWorld, name: string, person: string | undefined): Promise<ExitCode> {
  const { cloud, client } = await openOwnCloud(world, name)
  const { heir } = await readCloudUsers(client, cloud.id, world.signal)
  if (heir === undefined || (person ?? heir.login) !== heir.login) {
    throw new CliError('not-found', `You do not offer ${cloud.name} to ${printable(person ?? 'anybody')}`, {
      hint: `See who may use it: muster cloud share ${cloud.name}`,
    })
  }
  await takeOfferBack(client, cloud.id, world.signal)
  world.terminal.print(`${cloud.name} stays yours. ${heir.login} cannot take it over any more.`)
  world.terminal.printJson({ cloudId: cloud.id, with: heir.login })
  return EXIT.done
}

async function giveBack(world: CliWorld, name: string): Promise<ExitCode> {
  const api = await openServer(world)
  const cloud = await findCloud(world, api, name)
  if (cloud.owner !== undefined) return giveCloudBack(world, api, cloud)
  throw new CliError('usage', `With whom shall ${cloud.name} be shared no longer?`, {
    hint: `See who may use it: muster cloud share ${cloud.name}`,
  })
}

async function close(
  world: CliWorld,
  name: string,
  person: string,
  { renew = false }: CloseOptions,
): Promise<ExitCode> {
  const { cloud, client } = await openOwnCloud(world, name)
  requireChangeable(cloud, person)
  if (renew) await renewCloudUsers(client, cloud.id, ({ account }) => account !== person, world.signal)
  else if (!(await unshareCloud(client, cloud.id, person, world.signal))) {
    throw new CliError('not-found', `${cloud.name} is not open to ${printable(person)}`, {
      hint: `See who may use it: muster cloud share ${cloud.name}`,
    })
  }
  world.terminal.print(`${printable(person)} may start nothing new in ${cloud.name}${whenFollowed(cloud)}`)
  world.terminal.printJson({ cloudId: cloud.id, with: person })
  return EXIT.done
}

/** @throws {CliError} not-found, not-allowed */
async function openOwnCloud(world: CliWorld, name: string) {
  const api = await openServer(world)
  const cloud = await findCloud(world, api, name)
  if (cloud.owner !== undefined) {
    throw new CliError('not-allowed', `${referenceOf(cloud)} is not yours`, { hint: `Ask ${cloud.owner}.` })
  }
  return { cloud, client: await openOwnerClient(world, api) }
}

/** @throws {CliError} not-allowed */
function requireChangeable({ name, report }: Cloud, person: string): void {
  if (report !== undefined && report.access === undefined) {
    throw new CliError('not-allowed', `The agent of ${name} lets only those in whom its own file names`, {
      hint: 'Name them in "users" there. Or remove "remote_users = off", and update the agent if it is older.',
    })
  }
  if (report?.users?.some(({ account, isSigned }) => account === person && isSigned !== true) === true) {
    throw new CliError('not-allowed', `The file of the agent of ${name} names ${printable(person)}`, {
      hint: 'What it says holds: change it there.',
    })
  }
}

/** The end of a sentence. */
function whenFollowed({ isOnline, isEnrolled }: Cloud): string {
  if (isOnline) return '.'
  return isEnrolled ? ', as soon as its agent is back.' : ', as soon as it has an agent.'
}
