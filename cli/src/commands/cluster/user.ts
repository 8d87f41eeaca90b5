import { formatKey } from '@muster/clusters/definition/format-users.ts'
import { keyAccessPrompt, withoutUser, withUser } from '@muster/clusters/planning/plan-users.ts'
import { type MachineRollout, rolloutOf } from '@muster/clusters/status/rollout.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatCount } from '@muster/protocol/format/count.ts'
import { stretched } from '@muster/protocol/time/timeout-factor.ts'
import { MINUTE_MS } from '@muster/protocol/time/units.ts'
import type { Roster } from '@muster/protocol/wire/clusters/users.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { CliError } from '../../cli-error.ts'
import type { ClusterControl } from '../../clusters/cluster-control.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { collect } from '../../option-parsers.ts'
import { readKeyArguments } from '../../ssh/public-keys.ts'
import { formatTable } from '../../terminal/table.ts'
import type { ClusterUsers } from '../../up/cluster-users.ts'

interface NamedUsers extends ClusterUsers {
  readonly cluster: string
}

interface AddFlags {
  readonly key: readonly string[]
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

const POLL_INTERVAL_MS = 1000
/** How long to wait for the machines. One that is still installing its packages takes the longest. */
const ROLLOUT_TIMEOUT_MS = 10 * MINUTE_MS
/** Maximum number of machines that are listed with their reasons. */
const MAX_LISTED = 10

const ADD_HELP = `
Examples:
  muster cluster user add lab emmy --key emmy.pub                  # An account on every machine, and a home
  muster cluster user add lab emmy --admin                         # Let her run sudo
  muster cluster user add lab emmy --key new.pub --replace-keys    # She has lost her laptop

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
  const list = clusterCommand('list').description("List a cluster's users")
  list.action((reference: string) => run(list, reference, listUsers))
  const add = clusterCommand('add')
    .description('Add a user, or change the keys or the role of one')
    .argument('<name>', 'User name')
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
  add.action((reference: string, name: string, flags: AddFlags) =>
    run(add, reference, (deps, source) => addUser(deps, source, name, flags)),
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
    ...users.map(({ name, uid, admin, keys }) => [
      name,
      `${uid}`,
      admin ? 'admin' : 'user',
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

async function addUser(deps: CliDeps, source: NamedUsers, name: string, flags: AddFlags): Promise<ExitCode> {
  const { admin, uid, replaceKeys: replacesKeys, force: changesUid } = flags
  const keys = [...(await readKeyArguments(deps, flags.key))]
  const { cluster } = source
  const prompt = flags.yes === true || replacesKeys === true ? undefined : keyAccessPrompt(source.roster, name, keys)
  if (prompt !== undefined && !(await deps.terminal.confirm(prompt, deps.signal)))
    throw new CliError('declined', 'Nothing was changed')
  const change = (before: Roster | undefined) => {
    const after = withUser(before, { name, keys, ...withoutUndefined({ admin, uid }) }, { replacesKeys, changesUid })
    if (keys.length > 0 || before?.users.some((one) => one.name === name)) return after
    throw new CliError('usage', `${name} needs a public ssh key to log in`, { hint: 'Add --key FILE.' })
  }
  const { roster, revision } = await source.change(name, change)
  const user = roster.users.find((one) => one.name === name)
  const outcome = `${name} (uid ${user?.uid}) is ${user?.admin ? 'an admin' : 'a user'} of ${cluster}`
  await report(deps, source, { revision, outcome, isWaiting: flags.wait, json: { user } })
  deps.terminal.note(
    `For the ssh settings to pass on, run: muster cluster ssh-config ${cluster} --user ${name} --print`,
  )
  return EXIT.done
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
  const { revision } = await source.change(name, change)
  if (admins.includes(name)) {
    terminal.warn(
      `${name} was root on the machines. If you no longer trust them, replace the machines and run "muster up --new-secrets".`,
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

async function watchRollout(
  deps: CliDeps,
  control: ClusterControl,
  revision: number,
): Promise<readonly MachineRollout[]> {
  const { terminal, clock, signal } = deps
  const deadline = clock.monotonic() + stretched(clock, ROLLOUT_TIMEOUT_MS)
  for (let shown = 0; ; await clock.sleep(POLL_INTERVAL_MS, signal)) {
    const machines = rolloutOf(await control.deployment(), revision)
    const pending = machines.filter(({ state }) => state === 'pending').length
    if (pending === 0 || clock.monotonic() > deadline) return machines
    if (pending !== shown) terminal.note(`Waiting for ${formatCount(pending, 'machine')}.`)
    shown = pending
  }
}
