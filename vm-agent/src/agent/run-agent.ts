import type { Fetch } from '@muster/protocol/api/requester.ts'
import type { ApplySummary, ContextReference } from '@muster/protocol/wire/machines.ts'
import { createBell } from '@muster/runtime/async/bell.ts'
import { createNotifier, createNotifyService, type NotifyEnvironment } from '@muster/runtime/lifecycle/sd-notify.ts'
import { runServices, type Service } from '@muster/runtime/lifecycle/service.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import type { Random } from '@muster/runtime/time/random.ts'
import type { ApplyReport } from '../apply/apply-report.ts'
import { hasJoinFile } from '../cluster/join-file.ts'
import { createConsoleService } from '../console/console-service.ts'
import type { ConsoleSurface } from '../console/surface.ts'
import { createAgentControl } from '../control/control-service.ts'
import { AgentError } from '../machine/agent-error.ts'
import { readMachineFacts } from '../machine/machine-facts.ts'
import type { MachineWork } from '../orders/machine-work.ts'
import type { MachineViewSource } from '../pairing/machine-pairing.ts'
import type { UserData } from '../user-data/user-data-service.ts'
import type { AgentCluster } from './agent-cluster.ts'
import type { AgentSettings } from './agent-settings.ts'
import type { AgentUpdates } from './agent-updates.ts'
import { consoleSource, memberView } from './agent-views.ts'
import { createPairingFront, type PairingFront } from './pairing-front.ts'
import { statusLine } from './status-line.ts'

/** Dependencies of `runAgent`. */
export interface AgentDeps {
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly fetch: Fetch
  /** Carries out the orders of the owner. */
  readonly work: MachineWork
  readonly cluster: AgentCluster
  /** Without, the agent stays the version that it is. */
  readonly updates?: Pick<AgentUpdates, 'service'>
  /** Undefined: not used. */
  readonly userData: UserData | undefined
  readonly surfaces: readonly ConsoleSurface[]
  readonly notify: NotifyEnvironment
}

/** State of earlier runs. */
export interface AgentHistory {
  readonly context: ContextReference | undefined
  readonly lastApply: ApplySummary | undefined
  /** For the console, for example that an interrupted apply was taken back. */
  readonly notices: readonly string[]
}

/** How the agent runs. */
export interface AgentOptions {
  /** Without a coordinator the machine is nothing but a member of its cluster. */
  readonly settings: AgentSettings
  readonly history: AgentHistory
  /** Given a function that redraws the console, for keys and sizes. */
  readonly onRedraw?: (redraw: () => void) => void
  readonly signal: AbortSignal
}

/** How long an apply may take to end its change and take back what it did. */
const STOP_LIMIT_MS = 90_000

/** The machine as its console shows it, and the services behind that. */
interface Front {
  readonly source: MachineViewSource
  readonly services: readonly Service[]
  readonly showPin: PairingFront['showPin']
  /** Takes note of an apply. */
  readonly refresh: (report: Pick<ApplyReport, 'summary' | 'context'>) => void
  redraw(): void
}

/**
 * Runs the agent until the signal aborts.
 *
 * @throws {AgentError} state-damaged, state-unusable
 */
export async function runAgent(deps: AgentDeps, options: AgentOptions): Promise<void> {
  const { cluster, userData } = deps
  const front =
    options.settings.coordinatorUrl === '' ? await memberFront(deps, options) : await pairFront(deps, options)
  options.onRedraw?.(() => front.redraw())
  const source = consoleSource(front.source, { cluster, userData })
  const updates = deps.updates?.service(() => source.view().body)
  const control = createAgentControl({
    ...deps,
    updates,
    showPin: front.showPin,
    onApplied: front.refresh,
    stateDirectory: options.settings.stateDir,
  })
  const services = [
    createConsoleService({ ...deps, source }),
    ...cluster.services,
    ...(userData === undefined ? [] : [userData.service]),
    ...front.services,
    control,
    ...(updates === undefined ? [] : [updates]),
    createNotifyService({
      clock: deps.clock,
      notifier: createNotifier({ log: deps.log, environment: deps.notify }),
      environment: deps.notify,
      status: () => statusLine(source.view()),
      changed: source.changed,
    }),
  ]
  const { signal } = options
  await runServices(services, { signal, stopTimeoutMs: STOP_LIMIT_MS, clock: deps.clock, log: deps.log })
}

async function pairFront(deps: AgentDeps, options: AgentOptions): Promise<Front> {
  const { pairing, source, services, showPin } = await createPairingFront(deps, options)
  const refresh: Front['refresh'] = ({ summary, context }) => pairing.refreshed(summary, context)
  deps.cluster.replanning.onApplied(refresh)
  deps.cluster.assignments.onApplied(refresh)
  deps.userData?.onApplied(refresh)
  return { source, services, showPin, refresh, redraw: () => pairing.redraw() }
}

async function memberFront(deps: AgentDeps, { settings, history, signal }: AgentOptions): Promise<Front> {
  const { notices } = history
  const isToJoin = await hasJoinFile(settings.root)
  const facts = await readMachineFacts(deps, { root: settings.root, signal })
  const bell = createBell()
  const isMember = () => isToJoin || deps.cluster.membership.view() !== undefined
  const view = () => memberView(deps, { facts, notices, isMember: isMember() })
  return {
    source: { view, changed: (abort) => bell.rung(abort) },
    services: [],
    async showPin() {
      throw new AgentError('no-coordinator', 'this machine has no coordinator at which it could be paired', {
        hint: 'Set coordinator in /etc/muster/agent.conf, and restart the agent.',
      })
    },
    refresh: () => bell.ring(),
    redraw: () => bell.ring(),
  }
}
