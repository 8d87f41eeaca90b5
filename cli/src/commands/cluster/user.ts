import { formatBudget } from '@muster/clusters/costs/budget.ts'
import { formatHourlyCost } from '@muster/clusters/costs/format-costs.ts'
import { headSizesFor } from '@muster/clusters/definition/cluster-size.ts'
import { formatKey } from '@muster/clusters/definition/format-users.ts'
import { freeUid, takenIds } from '@muster/clusters/definition/validate-users.ts'
import { withGatewayCosts } from '@muster/clusters/overview/gateways.ts'
import { keyAccessPrompt, withoutUser, withUser } from '@muster/clusters/planning/plan-users.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import type { Roster, UserAccount } from '@muster/protocol/wire/clusters/users.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { MAX_LIST_BYTES, type Person, parseClassList } from '../../clusters/class-list.ts'
import type { ClusterControl } from '../../clusters/cluster-control.ts'
import { findSshTarget } from '../../clusters/ssh-target.ts'
import { watchRollout } from '../../clusters/watch-rollout.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { readTextFile } from '../../files/text-file.ts'
import { collect } from '../../option-parsers.ts'
import { formatInvitation } from '../../ssh/invitation.ts'
import { readKeyArguments } from '../../ssh/public-keys.ts'
import { formatTable } from '../../terminal/table.ts'
import type { ClusterUsers } from '../../up/cluster-users.ts'

interface NamedUsers extends ClusterUsers {
  readonly cluster: string
}

interface AddFlags {
  readonly key: readonly string[]
  readonly file?: string
  readonly replaceKeys?: boolean
  readonly admin?: boolean
  readonly uid?: number
  readonly force?: boolean
  readonly yes?: boolean
  readonly wait: boolean
}

interface RemoveFlags {
  readonly yes?: boolean
  readonly wait: boolean
}

/** Maximum number of machines that are listed with their reasons. */
const MAX_LISTED = 10

const ADD_HELP = `
Examples:
  muster cluster user add lab emmy --key emmy.pub                  # An account on every machine, and a home
  muster cluster user add lab --file class.csv                     # Lines of NAME,KEY, or a spreadsheet with a header
  muster cluster user add lab emmy --admin                         # Let her run sudo
  muster cluster user add lab emmy --key new.pub --replace-keys    # She has lost her laptop

It prints an invitation for each person, which has no secret. She passes it to "muster cluster ssh-config".

Once there is a user who is no admin, Slurm ends a job without --time after one day.

Nothing restarts. The command succeeds once every running machine has reported the change. The user is also written to the
definition file, and returns after "muster down" and "muster up". While the cluster is down, only that file changes.`

const REMOVE_HELP = `
The account is locked on every machine, its sessions end, and its jobs are canceled. Its files stay, and its uid is never
given to anybody else. The definition file is updated too.`

/** `muster cluster user` */
export function addClusterUser(parent: Command, host: CommandHost): void {
  const user = parent.command('user').description('Manage the people who can log in to a cluster')
  const clusterCommand = (name: string) => user.command(name).argument('<cluster>', 'Cluster name or ID')
  // Imported lazily to keep the YAML parser out of startup.
  const run = (command: Command, reference: string, work: (deps: CliDeps, users: NamedUsers) => Promise<ExitCode>) =>
    host.run(command, async (deps) => {
      const { openClusterUsers } = await import('../../up/cluster-users.ts')
      return await work(deps, { ...(await openClusterUsers(deps, reference)), cluster: reference })
    })
  const list = clusterCommand('list')
    .description("List a cluster's users")
    .option('--invitations', 'Print their invitations instead')
  list.action((reference: string, flags: { readonly invitations?: boolean }) =>
    run(list, reference, flags.invitations === true ? listInvitations : listUsers),
  )
  const add = clusterCommand('add')
    .description('Add and invite a user or a class, or change the keys or the role of a user')
    .argument('[name]', 'User name')
    .addOption(
      new Option('--file <file>', 'A CSV file of user names and public keys ("-" for standard input)').conflicts([
        'key',
        'uid',
      ]),
    )
    .option(
      '--key <file-or-key>',
      'A public ssh key, or a file of them ("-" for standard input; repeatable)',
      collect,
      [],
    )
    .option('--replace-keys', "Remove the user's other keys")
    .option('--admin', 'Allow sudo on every machine')
    .option('--no-admin', 'Revoke sudo')
    .option('--uid <number>', 'The uid, to match existing files (default: derived from the name)', parseUid)
    .option('--force', 'Change a uid that the machines have refused')
    .option('--no-wait', 'Do not wait for the machines')
    .option('-y, --yes', 'Give a new key access to an existing account without asking')
    .addHelpText('after', ADD_HELP)
  add.action((reference: string, name: string | undefined, flags: AddFlags) =>
    run(add, reference, (deps, source) => addUsers(deps, source, name, flags)),
  )
  const remove = clusterCommand('remove')
    .description("End a user's access, and keep the files")
    .argument('<name>', 'User name')
    .option('--no-wait', 'Do not wait for the machines')
    .option('-y, --yes', 'Skip the confirmation prompt')
    .addHelpText('after', REMOVE_HELP)
  remove.action((reference: string, name: string, flags: RemoveFlags) =>
    run(remove, reference, (deps, source) => removeUser(deps, source, name, flags)),
  )
}

function parseUid(text: string): number {
  if (/^\d{1,10}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Expected a number.')
}

async function listUsers({ terminal }: CliDeps, source: NamedUsers): Promise<ExitCode> {
  const { cluster } = source
  const { users, former } = source.roster
  const rows = [
    ...users.map(({ name, uid, admin, keys, groups = [] }) => [
      name,
      `${uid}`,
      (admin ? 'admin' : 'user') + (groups.length === 0 ? '' : `, in ${groups.join(', ')}`),
      keys.map(formatKey).join(', '),
    ]),
    ...former.map(({ name, uid }) => [name, `${uid}`, 'removed', '']),
  ]
  terminal.print(
    rows.length === 0
      ? `${cluster} has no users. Add one with "muster cluster user add ${cluster} NAME --key FILE".`
      : formatTable(terminal, ['NAME', 'UID', 'ROLE', 'KEYS'], rows),
  )
  terminal.printJson({ cluster, users, former })
  return EXIT.done
}

async function listInvitations(deps: CliDeps, source: NamedUsers): Promise<ExitCode> {
  const invitations = await createInvitations(deps, source, source.roster.users)
  printInvitations(deps, source, invitations)
  deps.terminal.printJson({ cluster: source.cluster, invitations })
  return EXIT.done
}

/** @returns the invitations by user name @throws {CliError} not-ready; as `findSshTarget` */
async function createInvitations(deps: CliDeps, { cluster, control }: NamedUsers, users: readonly UserAccount[]) {
  if (control === undefined) throw new CliError('not-ready', `${cluster} is not running`, { hint: 'Run "muster up".' })
  const target = await findSshTarget(deps, control, cluster, users[0]?.name)
  return Object.fromEntries(users.map((user) => [user.name, formatInvitation(target, user)]))
}

function printInvitations({ terminal }: CliDeps, { cluster }: NamedUsers, invitations: Record<string, string>): void {
  for (const [name, invitation] of Object.entries(invitations)) terminal.print(`\nFor ${name}:\n${invitation}`)
  terminal.note(`
An invitation has no secret. To accept it, run: muster cluster ssh-config INVITATION
For somebody without Muster, send the output of: muster cluster ssh-config ${cluster} --user NAME --print`)
}

async function readPeople(
  deps: CliDeps,
  name: string | undefined,
  { file, key }: AddFlags,
): Promise<readonly Person[]> {
  if (name !== undefined && file === undefined) return [{ name, keys: [...(await readKeyArguments(deps, key))] }]
  if (name === undefined && file !== undefined)
    return parseClassList(await readTextFile(deps.terminal, file, MAX_LIST_BYTES), file)
  throw new CliError('usage', 'Name either one user or a list', { hint: 'Use NAME --key FILE, or --file FILE.' })
}

function withPerson(roster: Roster, { name, keys }: Person, flags: AddFlags): Roster {
  const { admin, replaceKeys: replacesKeys, force: changesUid } = flags
  const everybody = [...roster.users, ...roster.former]
  const isAdmin = roster.users.some((one) => one.name === name && one.admin)
  // Students fill in a list themselves, and one could give the name of an admin.
  if (flags.file !== undefined && isAdmin && keyAccessPrompt(roster, name, keys) !== undefined)
    throw new CliError('usage', `The list has a new key for ${name}, who is an admin`, {
      hint: `Nothing was changed. Remove that line. If the key really belongs to ${name}, add it with --key.`,
    })
  // In a class of 100, two names yield the same uid about one time in twelve.
  const needsUid = flags.file !== undefined && !everybody.some((one) => one.name === name)
  const uid = needsUid ? freeUid(name, takenIds(roster)) : flags.uid
  const after = withUser(roster, { name, keys, ...withoutUndefined({ admin, uid }) }, { replacesKeys, changesUid })
  if (keys.length > 0 || roster.users.some((one) => one.name === name)) return after
  throw new CliError('usage', `${name} needs a public ssh key to log in`, {
    hint: 'Add --key FILE. For a list of people, use --file FILE.',
  })
}

async function addUsers(
  deps: CliDeps,
  source: NamedUsers,
  name: string | undefined,
  flags: AddFlags,
): Promise<ExitCode> {
  const { terminal } = deps
  const { cluster } = source
  const people = await readPeople(deps, name, flags)
  const names = people.map((one) => one.name)
  const prompts = people.flatMap((one) => keyAccessPrompt(source.roster, one.name, one.keys) ?? [])
  const isConfirmed = flags.yes === true || (flags.replaceKeys === true && name !== undefined)
  for (const prompt of isConfirmed ? [] : prompts)
    if (!(await terminal.confirm(prompt, deps.signal))) throw new CliError('declined', 'Nothing was changed')
  const { roster, revision } = await source.change(names, (before = { users: [], former: [] }) =>
    people.reduce((result, person) => withPerson(result, person, flags), before),
  )
  const users = roster.users.filter((one) => names.includes(one.name))
  const [user] = users
  const outcome =
    users.length > 1
      ? `${users.length} people are users of ${cluster}`
      : `${user?.name} (uid ${user?.uid}) is ${user?.admin ? 'an admin' : 'a user'} of ${cluster}`
  const invitations = await createInvitations(deps, source, users).catch((error: unknown) => {
    if (!(error instanceof CodedError)) throw error
    terminal.note(
      `No invitation yet: ${printable(error.message).replace(/\.$/, '')}. Later, run: muster cluster user list ${cluster} --invitations`,
    )
    return undefined
  })
  await report(deps, source, { revision, outcome, isWaiting: flags.wait, json: { users, invitations } })
  if (invitations !== undefined) printInvitations(deps, source, invitations)
  const headSizeFor = ({ users: all }: Roster) => headSizesFor({ workers: 0, cpus: 0, users: all.length })[0]
  if (headSizeFor(roster) !== headSizeFor(source.roster))
    terminal.note(`\nThe head may be too small for ${roster.users.length} users. To check, run "muster up --dry-run".`)
  const hasNewUser = names.some((added) => !source.roster.users.some((one) => one.name === added))
  if (hasNewUser && source.control !== undefined) await noteSpendingLimit(deps, source.control)
  return EXIT.done
}

/** Any user's jobs can keep all workers running, at the owner's expense. */
async function noteSpendingLimit({ terminal, clock }: CliDeps, control: ClusterControl): Promise<void> {
  const [overview, gateways] = await Promise.all([control.overview(), control.gateways()])
  const { ceiling, budget, now } = withGatewayCosts(overview.spending, gateways, clock.now())
  const { prices, unpriced } = ceiling ?? now
  const example =
    prices.length === 1 && unpriced === 0 ? `amount: 200, currency: ${prices[0]?.currency}` : 'coreHours: 5000'
  terminal.note(`\nAt full size, the cost of ${control.cluster.name} is ${printable(formatHourlyCost(ceiling))}.`)
  terminal.note(
    printable(
      budget === undefined
        ? `It has no budget. To set one, add a line such as "budget: { ${example}, per: month }" to its file, and run "muster up".`
        : `No workers are launched once its budget of ${formatBudget(budget.limit)} is spent.`,
    ),
  )
}

async function removeUser(deps: CliDeps, source: NamedUsers, name: string, flags: RemoveFlags): Promise<ExitCode> {
  const { terminal, signal } = deps
  const { cluster } = source
  // Repeating the command checks the machines again.
  const change = (roster: Roster | undefined) =>
    roster?.former.some((one) => one.name === name) ? roster : withoutUser(roster, name)
  const before = source.roster
  const admins = before.users.filter(({ admin }) => admin).map((one) => one.name)
  if (admins.join() === name) terminal.warn(`${name} is the only admin of ${cluster}: nobody else can run sudo`)
  const prompt = `Remove ${name} from ${cluster}, end their sessions and cancel their jobs? Their files are kept.`
  if (change(before) !== before && flags.yes !== true && !(await terminal.confirm(prompt, signal))) {
    throw new CliError('declined', 'Nothing was changed')
  }
  const { revision } = await source.change([name], change)
  if (admins.includes(name)) {
    terminal.warn(
      `${name} was root on the machines. If you no longer trust them, replace the machines and run "muster up --rotate-secrets".`,
    )
  }
  const outcome = `${name} is removed from ${cluster}`
  await report(deps, source, { revision, outcome, isWaiting: flags.wait, json: { removed: name } })
  terminal.note(`The files in /home/${name} are kept.`)
  return EXIT.done
}

interface Reported {
  readonly revision: number
  /** What is true once the machines have applied the revision, as a clause. */
  readonly outcome: string
  readonly isWaiting: boolean
  readonly json: Readonly<Record<string, unknown>>
}

/** Waits for the machines, and prints what they have reported. @throws {CliError} not-ready */
async function report(deps: CliDeps, source: NamedUsers, { revision, outcome, isWaiting, json }: Reported) {
  const { cluster } = source
  const { terminal } = deps
  const result = { cluster, revision, ...json }
  if (source.control === undefined) {
    terminal.print(`${cluster} is not running. The change takes effect with "muster up".`)
    return terminal.printJson({ cluster, ...json, isApplied: false })
  }
  if (!isWaiting) {
    terminal.print(`The change is signed. Check progress with "muster status ${cluster}".`)
    return terminal.printJson({ ...result, isApplied: false })
  }
  const machines = await watchRollout(deps, source.control, revision)
  const behind = machines.filter(({ state }) => state !== 'applied')
  const lines = behind.slice(0, MAX_LISTED).map(({ name, reason }) => `  not yet on ${name}: ${printable(reason)}`)
  const isApplied = behind.every(({ state }) => state === 'deferred')
  const count = `${machines.length - behind.length} of ${formatCount(machines.length, 'machine')}`
  terminal.print(
    [isApplied ? `${outcome}, confirmed by ${count}.` : `Only ${count} confirmed the change.`, ...lines].join('\n'),
  )
  terminal.printJson({ ...result, isApplied, machines })
  if (isApplied) return
  throw new CliError('not-ready', 'The change is signed, but not in effect on every machine', {
    hint: `They apply it as soon as they can. See "muster status ${cluster}".`,
  })
}
