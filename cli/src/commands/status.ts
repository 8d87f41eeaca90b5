import { join } from 'node:path'
import { isActive } from '@muster/gateway/access/gateway-records.ts'
import { allItems } from '@muster/protocol/api/paging.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'
import { isInvited, listSshHosts } from '@muster/runtime/workstation/ssh-config.ts'
import { type Command, Option } from 'commander'
import { type Coordinator, hasTimedOut, probeCoordinator, probeCoordinatorOnce } from '../auth/probe-coordinator.ts'
import { openCluster } from '../clusters/cluster-control.ts'
import type { CommandHost } from '../command-host.ts'
import type { CliDeps } from '../deps.ts'
import { loadUpState, type UpState } from '../files/up-state.ts'
import { createMainScreen } from '../status/main-screen.ts'
import { readNetworkScreen } from '../status/network-screen.ts'
import { createJobReader, findSshHost } from '../status/queued-jobs.ts'
import { printScreen, type Screen, watchScreen } from '../status/screen.ts'
import { readServicesScreen } from '../status/services-screen.ts'
import { readInvitedScreen, readWithoutCoordinator } from '../status/without-coordinator.ts'
import { defaultCluster } from '../up/definition.ts'

interface StatusFlags {
  readonly watch?: boolean
  readonly network?: boolean
  readonly services?: boolean
}

/** A slow coordinator's second chance. It overlaps the wait for ssh, which takes as long if the gateway is lost. */
const RETRY_TIMEOUT_MS = 20_000

const HELP = `
Jobs are listed over ssh, if "ssh CLUSTER" is set up on this computer. Without the coordinator, the command shows what
ssh and your clouds report, and exits with an error. If you were invited to the cluster, it shows only the jobs.`

/** `muster status` */
export function addStatus(parent: Command, host: CommandHost): void {
  const command = parent
    .command('status')
    .argument('[cluster]', 'Cluster name or ID (default: your only cluster)')
    .option('-w, --watch', 'Keep the screen up to date until Ctrl-C')
    .addOption(new Option('--network', 'Show the paths between its clouds, and what is blocked').conflicts('services'))
    .option('--services', 'Show its services, where they run, and its members')
    .addHelpText('after', HELP)
  command.action((name: string | undefined, flags: StatusFlags) =>
    host.run(command, (deps) => status(deps, name, flags)),
  )
}

async function status(deps: CliDeps, named: string | undefined, flags: StatusFlags): Promise<ExitCode> {
  const state = await loadUpState(deps)
  const known = named ?? deps.environment.cluster ?? defaultCluster(state)
  const showsJobs = flags.network !== true && flags.services !== true
  using early = showsJobs ? await startReadingJobs(deps, state, known) : undefined
  // If the cluster is known, ssh and the clouds are queried during the retry.
  let coordinator = await (known === undefined ? probeCoordinator(deps) : probeCoordinatorOnce(deps))
  const name = known ?? (await findOnlyCluster(deps, coordinator, state))
  const isOwn = Object.hasOwn(state.clusters, name)
  if (!isOwn && (await isInvited(deps.environment.home, name))) {
    if (showsJobs) return await show(deps, flags, () => readInvitedScreen(deps, name))
    throw new CliError('not-allowed', `Only the administrators of ${name} can see that`, { hint: 'Omit the option.' })
  }
  if (coordinator.state !== 'ready') {
    const host = await findSshHost(deps, name, coordinator.state === 'failed' ? coordinator.server : undefined)
    const [screen, retried] = await Promise.all([
      readWithoutCoordinator(deps, state, { name, host }),
      known !== undefined && hasTimedOut(coordinator) ? probeCoordinatorOnce(deps, RETRY_TIMEOUT_MS) : coordinator,
    ])
    if (retried.state !== 'ready') {
      if (screen !== undefined) printScreen(deps, screen)
      throw coordinatorError(retried, state)
    }
    coordinator = retried
  }
  const control = await openCluster(deps, name, coordinator.api)
  const readMain = createMainScreen(
    deps,
    control,
    await findSshHost(deps, referenceOf(control.cluster), coordinator.server),
    early,
  )
  const read = () => {
    if (flags.network === true) return readNetworkScreen(deps, control)
    return flags.services === true ? readServicesScreen(deps, control) : readMain()
  }
  return await show(deps, flags, read)
}

/** Logs in to the head of a cluster that this computer has created, so that it overlaps the login to the gateway. */
async function startReadingJobs(deps: CliDeps, state: UpState, name: string | undefined) {
  const host = name !== undefined && Object.hasOwn(state.clusters, name) ? await findSshHost(deps, name) : undefined
  const reader = host === undefined ? undefined : createJobReader(deps, host)
  void reader?.read()
  return reader
}

async function show(deps: CliDeps, flags: StatusFlags, read: () => Promise<Screen>): Promise<ExitCode> {
  if (flags.watch === true) await watchScreen(deps, read)
  else printScreen(deps, await read())
  return EXIT.done
}

/** The only cluster at the coordinator or else in the ssh settings. @throws {CliError} usage, not-found */
async function findOnlyCluster(
  { environment, signal }: CliDeps,
  coordinator: Coordinator,
  state: UpState,
): Promise<string> {
  const listed =
    coordinator.state === 'ready'
      ? (await allItems((page) => coordinator.api.clusters.list(page), { signal })).map(referenceOf)
      : []
  const names = listed.length > 0 ? listed : await listSshHosts(join(environment.home, '.ssh', 'config'))
  if (names.length > 1)
    throw new CliError('usage', `You have several clusters: ${names.join(', ')}`, { hint: 'Name one of them.' })
  if (names[0] !== undefined) return names[0]
  if (coordinator.state !== 'ready') throw coordinatorError(coordinator, state)
  throw new CliError('not-found', 'You have no cluster', { hint: 'Start one with "muster up".' })
}

function coordinatorError(coordinator: Exclude<Coordinator, { state: 'ready' }>, { clouds }: UpState): Error {
  const begun = Object.values(clouds).filter(isActive)
  const gateway = begun.find(({ hasCoordinator }) => hasCoordinator) ?? begun[0]
  if (coordinator.state === 'none' && gateway?.phase === 'removing') {
    return new CliError('no-server', `"muster down" has not finished removing the gateway in ${gateway.cloudName}`, {
      hint: 'Run "muster down" again.',
    })
  }
  if (coordinator.state === 'none' && gateway !== undefined) {
    return new CliError(
      'no-server',
      `"muster up" began a gateway in ${gateway.cloudName}, but this computer is not signed in to its coordinator`,
      {
        hint: 'Run "muster up" again to finish, or "muster down" to remove what it has created.',
      },
    )
  }
  if (coordinator.state === 'none') {
    return new CliError('no-server', 'This computer has no gateway, and is not signed in to a coordinator', {
      hint: 'Start a cluster with "muster up", or sign in with "muster login --server URL".',
    })
  }
  if (coordinator.isSignedOut) {
    return new CliError('not-signed-in', `This computer has no token that ${coordinator.server} accepts`, {
      hint: 'The cluster is not affected. Sign in again with "muster login", or with "muster up" on your own gateway.',
    })
  }
  const hint = 'Check your network. Jobs keep running without the coordinator.'
  return (
    coordinator.error ??
    new CliError('agent-silent', `The coordinator at ${coordinator.server} does not respond`, { hint })
  )
}
