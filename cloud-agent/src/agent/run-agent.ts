import { encodeBase64url } from '@muster/protocol/encoding/bytes.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { createNotifier, createNotifyService, type NotifyEnvironment } from '@muster/runtime/lifecycle/sd-notify.ts'
import { runServices, type Service } from '@muster/runtime/lifecycle/service.ts'
import { createFullCloud } from '../clusters/full-cloud.ts'
import { createReadyElsewhere } from '../clusters/ready-elsewhere.ts'
import { createSteering } from '../clusters/steering.ts'
import { createQuestions } from '../consoles/question-service.ts'
import { createAgentControl } from '../control/agent-control.ts'
import { listMachines } from '../control/machine-list.ts'
import { collectNews } from '../exchange/agent-news.ts'
import { createExchangeService } from '../exchange/exchange-service.ts'
import { createRivalWatch } from '../exchange/rival-watch.ts'
import { takeAnswer } from '../exchange/take-answer.ts'
import { createOwnerService } from '../owner/owner-service.ts'
import { mayExist } from '../places/place.ts'
import { type AgentDeps, type AgentParts, createAgentParts } from './agent-parts.ts'
import { type Enrollment, readEnrollment, replaced, writeEnrollment } from './enrollment.ts'

/** How long each part may take to end. What was asked of the cloud is found again at the next start. */
const STOP_LIMIT_MS = 10_000
const RUN_BYTES = 12

/** How the agent runs. */
export interface RunOptions {
  readonly notify: NotifyEnvironment
  readonly signal: AbortSignal
}

/**
 * Runs the agent until the signal aborts. Its machines run on.
 *
 * @throws {AgentError} replaced - the cloud has another agent; {MeshError} no address can be used
 */
export async function runAgent(deps: AgentDeps, { notify, signal }: RunOptions): Promise<void> {
  const { clock, log } = deps
  const parts = await createAgentParts(deps)
  const { clusters, keeper, offers, changed } = parts
  const contact = { isAnswered: false }
  const elsewhere = createReadyElsewhere({ ...parts, clock, deployments: parts.deployments.all })
  const services: readonly Service[] = [
    createAgentControl({
      ...deps,
      stateFolder: deps.settings.stateFolder,
      machines: (abort) => machinesOf(parts, abort),
      tryAgain() {
        keeper.tell({ type: 'repaired' })
        offers.lookAgain()
      },
    }),
    // Before machines are asked for: each needs a token with which it can join.
    clusters.service,
    keeper.service,
    offers.service,
    elsewhere.service,
    parts.handovers.service,
    createFullCloud({ ...parts, clock, identity: deps.keys.identity, limits: parts.power.limits }),
    parts.budgets.service,
    createSteering({ ...parts, clock, elsewhere }),
    createOwnerService({ ...parts, clock }),
    ...createExchange(deps, parts, contact),
    createNotifyService({
      clock,
      notifier: createNotifier({ log, environment: notify }),
      environment: notify,
      status: () => statusLine(parts, contact.isAnswered),
      changed: changed.rung,
    }),
  ]
  await runServices(services, { signal, stopTimeoutMs: STOP_LIMIT_MS, clock, log })
}

async function machinesOf({ keeper, seen, mark }: AgentParts, signal: AbortSignal) {
  const instances = await seen.cloud.list(signal)
  return listMachines(keeper.ledger(), instances, mark)
}

function createExchange(deps: AgentDeps, parts: AgentParts, contact: { isAnswered: boolean }): readonly Service[] {
  const { clock, settings, api } = deps
  const { deployments, events, changed, power, coordinator, refusals } = parts
  const now = () => clock.now()
  const run = encodeBase64url(deps.random.bytes(RUN_BYTES))
  const followRivals = createRivalFollower(run, deps, parts)
  const sources = {
    ...parts,
    driver: settings.driver.name,
    run,
    defaultImage: settings.defaultImage,
    deployments: deployments.all,
    refusalOf: (cluster: string) => refusals.get(cluster),
    now,
  }
  let { enrollment } = deps
  const ownApi = () => api.withToken(new Secret(enrollment.agent.token)).clouds
  const questions = createQuestions({ ...deps, api: ownApi, answer: parts.answerConsole })
  const exchange = createExchangeService({
    ...deps,
    api: ownApi,
    news: () => collectNews(sources),
    changed,
    async take(answer, signal) {
      questions.take(answer.questions ?? [])
      await coordinator.learn(signal)
      power.set(answer.isEnabled)
      if (parts.notices.take(answer.notices ?? [])) changed.ring()
      const mayAskSoon = followRivals(answer.formerRun)
      return (await takeAnswer(answer, { ...parts, log: deps.log, now })) && mayAskSoon
    },
    onEventsTold: events.confirm,
    async onUnknown() {
      enrollment = await renewedEnrollment(settings.stateFolder, enrollment)
    },
    onContact(isAnswered) {
      if (contact.isAnswered === isAnswered) return
      contact.isAnswered = isAnswered
      changed.ring()
    },
  })
  return [questions.service, exchange]
}

/** Stops creating while another agent has the same key. The result says whether the coordinator may be asked again soon. */
function createRivalFollower(run: string, { clock, log }: AgentDeps, { keeper }: AgentParts) {
  const watch = createRivalWatch(run)
  return (formerRun: string | undefined): boolean => {
    const hadRival = keeper.ledger().alarm?.reason === 'other-agent'
    const hasRival = watch(formerRun, clock.now())
    if (hasRival !== hadRival) keeper.tell({ type: 'rival', isThere: hasRival })
    if (hasRival && !hadRival) log.error({}, 'another agent uses the same key; nothing is created')
    // Each ends the request of the other, so they ask less often once they have told of it.
    return !(hasRival && hadRival)
  }
}

/** The enrollment after this agent was enrolled anew while it runs. @throws {AgentError} replaced - it was not */
async function renewedEnrollment(stateFolder: string, known: Enrollment): Promise<Enrollment> {
  const latest = (await readEnrollment(stateFolder)) ?? known
  if (latest.agent.token !== known.agent.token && latest.agent.cloudId === known.agent.cloudId) return latest
  // Written down, since after a restart it would delete the machines of its successor before it is told.
  if (latest.agent.token === known.agent.token) await writeEnrollment(stateFolder, { ...latest, isReplaced: true })
  throw replaced(known)
}

function statusLine({ keeper, deployments, power }: AgentParts, isAnswered: boolean): string {
  const machines = [...keeper.ledger().places.values()].filter(mayExist).length
  const contact = isAnswered ? '' : '; the coordinator does not answer'
  return `${machines} machines of ${deployments.all().size} clusters${power.isOn() ? '' : '; switched off'}${contact}`
}
