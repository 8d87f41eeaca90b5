import { editClusterFile } from '@muster/clusters/definition/edit-definition.ts'
import { volumeNamesOf } from '@muster/clusters/definition/volumes.ts'
import { findDeployment } from '@muster/clusters/deploy/deploy-cluster.ts'
import { isCloudEnabled } from '@muster/clusters/planning/machine-targets.ts'
import type { PlanProblem } from '@muster/clusters/planning/plan-problem.ts'
import { findCluster } from '@muster/clusters/sharing/find-cluster.ts'
import { LOCAL } from '@muster/gateway/local/layout.ts'
import { isLoopback } from '@muster/protocol/api/pinned-url.ts'
import type { NewCluster } from '@muster/protocol/wire/clusters/clusters.ts'
import { type Coordinator, probeCoordinator } from '../auth/probe-coordinator.ts'
import { CliError } from '../cli-error.ts'
import type { DeployerFlags } from '../clusters/deployer.ts'
import type { CliDeps } from '../deps.ts'
import { entryOf, loadUpState } from '../files/up-state.ts'
import { chooseServiceEdits, type SizeFlags } from './choose-sizes.ts'
import { type DefinitionText, findDefinition, parseDefinition } from './definition.ts'
import { formatGateway, nameOfVolume } from './inventory.ts'
import { defaultWorkers } from './local-cloud.ts'
import { type CloudSurvey, planUp, type UpPlan } from './plan.ts'
import { surveyCloud } from './survey.ts'
import { type GatewayFlags, type Known, openTarget, type Target } from './targets.ts'

/** The options of `muster up`. */
export interface UpFlags extends GatewayFlags, SizeFlags, DeployerFlags {
  readonly addCloud?: string
  readonly name?: string
  readonly home?: NewCluster['home']
  readonly gatewayFlavor?: string
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly deleteData?: boolean
}

/** What `muster up` is about to do. Nothing has been changed yet. */
export interface Proposal {
  readonly definition: DefinitionText
  readonly cluster: NewCluster
  readonly coordinator: Coordinator
  /** The cloud with the coordinator comes first. */
  readonly clouds: readonly { readonly target: Target; readonly survey: CloudSurvey }[]
  readonly isRunning: boolean
  readonly plan: UpPlan
}

/** The cloud in the built-in templates. */
const PLACEHOLDER_CLOUD = 'my-cloud'

/** Finds the definition and its clouds, applies the flags, and plans. @throws {CliError}; {CloudError} */
export async function propose(deps: CliDeps, argument: string | undefined, flags: UpFlags): Promise<Proposal> {
  const known = { state: await loadUpState(deps), coordinator: await probeCoordinator(deps) }
  const { coordinator } = known
  const found = await findDefinition(deps, known, argument, flags.name)
  const { name } = found
  const { own, targets, focus } = await openTargets(deps, known, found, flags)
  requireCoordinator(known, targets)
  const clouds = await Promise.all(
    targets.map(async (target) => {
      const survey = await surveyCloud(deps, coordinator, target, target === focus ? flags : {})
      return { target, survey }
    }),
  )
  const withClouds = editClusterFile(found.text, { name, clouds: own })
  const survey = clouds.find(({ target }) => target === focus)?.survey
  const draft = parseDefinition(withClouds)
  const hasNewWorkers = found.isNew && draft.services.filter(({ kind }) => kind === 'scalable').length === 1
  const defaults = hasNewWorkers && survey?.local !== undefined ? defaultWorkers(survey.catalog.quota, flags) : {}
  const services = chooseServiceEdits(draft, survey ?? { cloud: focus.cloud }, { ...defaults, ...flags }, found.isNew)
  const text = editClusterFile(withClouds, { services, home: flags.home })
  const cluster = parseDefinition(text)
  const isRunning = await isClusterRunning(deps, known, name, targets)
  const plan = planUp(
    name,
    cluster,
    clouds.map((one) => one.survey),
    isRunning,
  )
  const problems = [...plan.problems, ...targets.flatMap((target) => findOtherVolumes(target, cluster))]
  return { definition: { ...found, text }, cluster, coordinator, clouds, isRunning, plan: { ...plan, problems } }
}

/**
 * Opens the cluster's clouds, and the one with the coordinator. The flags apply to `focus`: the cloud of `--add-cloud` or
 * `--cloud`, or else the first.
 */
async function openTargets(deps: CliDeps, known: Known, found: DefinitionText, flags: UpFlags) {
  const { state, coordinator } = known
  const entries = found.isNew ? [] : parseDefinition(found.text).clouds.filter(({ name }) => name !== PLACEHOLDER_CLOUD)
  const listed = entries.filter(isCloudEnabled).map(({ name, cloud = name }) => cloud)
  const isDeployed = entryOf(state.clusters, found.name) !== undefined
  const isReplaced =
    flags.cloud !== undefined && flags.addCloud === undefined && !isDeployed && !listed.includes(flags.cloud)
  const names: (string | undefined)[] = listed.length === 0 || isReplaced ? [flags.cloud] : listed
  const focusName = flags.addCloud ?? flags.cloud ?? names[0]
  const home = Object.keys(state.clouds).find((name) => state.clouds[name]?.isUp && state.clouds[name].hasCoordinator)
  const targets: Target[] = []
  const open = async (name: string | undefined, isFocus: boolean) => {
    const isFirst = coordinator.state === 'none' && home === undefined && targets.length === 0
    const opened = targets.find(({ cloud }) => cloud === name)
    const target = opened ?? (await openTarget(deps, known, { ...(isFocus ? flags : {}), cloud: name }, isFirst))
    const same = targets.find(({ cloud }) => cloud === target.cloud)
    if (same === undefined) targets.push(target)
    return same ?? target
  }
  const own: Target[] = []
  for (const name of names) own.push(await open(name, name === focusName))
  const focus = names.includes(focusName) ? own[names.indexOf(focusName)] : await open(focusName, true)
  if (focus === undefined || (flags.addCloud === undefined && !own.includes(focus))) {
    throw new CliError('usage', `${found.name} runs on ${listed.join(', ')}, not on ${focusName}`, {
      hint: `Extend it with --add-cloud ${focusName}, or start another cluster: muster up NAME --cloud ${focusName}`,
    })
  }
  if (home !== undefined && coordinator.state !== 'ready') await open(home, false)
  const kept = isReplaced ? [] : entries.map(({ name }) => name)
  const added = [...own, focus].map(({ cloud }) => cloud).filter((cloud) => isReplaced || !listed.includes(cloud))
  const sorted = targets.toSorted((left, right) => Number(hasCoordinator(right)) - Number(hasCoordinator(left)))
  return { own: [...new Set([...kept, ...added])], targets: sorted, focus }
}

function hasCoordinator(target: Target): boolean {
  return target.type === 'gateway' && target.choices.hasCoordinator
}

/** A coordinator that no gateway runs has to work already, and new gateways must be able to reach it. */
function requireCoordinator({ state, coordinator }: Known, targets: readonly Target[]): void {
  const hasRemoteGateway = targets.some((target) => target.type === 'gateway' && !target.account.isLocal)
  const saved = entryOf(state.clouds, LOCAL)
  const isOnThisComputer =
    targets.some((target) => target.cloud === LOCAL && hasCoordinator(target)) ||
    (saved?.isUp === true && saved.hasCoordinator && coordinator.state === 'ready' && isLoopback(coordinator.server))
  if (hasRemoteGateway && isOnThisComputer) {
    throw new CliError(
      'usage',
      'The coordinator of your local cluster runs on this computer, where other clouds cannot reach it',
      {
        hint: 'Run "muster down" first, which keeps your files, and then "muster up --cloud NAME".',
      },
    )
  }
  if (coordinator.state === 'none' || targets.some(hasCoordinator)) return
  const { server } = coordinator
  const instead = 'To let the gateway run a coordinator of its own, run "muster logout" first.'
  if (coordinator.state === 'failed') {
    throw new CliError('not-signed-in', `Cannot use the coordinator ${server}: ${coordinator.reason}`, {
      hint: `Try again, or sign in again with "muster login". ${instead}`,
    })
  }
  if (isLoopback(server) && hasRemoteGateway) {
    throw new CliError('usage', `You are signed in to ${server}, which a gateway cannot reach`, { hint: instead })
  }
}

async function isClusterRunning(deps: CliDeps, { coordinator }: Known, name: string, targets: readonly Target[]) {
  if (coordinator.state !== 'ready')
    return targets.some((target) => target.type === 'gateway' && target.inventory.machines.length > 0)
  const call = { signal: deps.signal }
  const cluster = await findCluster(coordinator.api, { owner: undefined, name }, call)
  return cluster !== undefined && (await findDeployment(coordinator.api, cluster.id, call))?.state === 'running'
}

/** A volume of the same name may be the user's own from a lost laptop, or another user's. Only the user can tell. */
function findOtherVolumes(target: Target, cluster: NewCluster): readonly PlanProblem[] {
  if (target.type !== 'gateway') return []
  const own = target.inventory.volumes.map(nameOfVolume)
  const needed = volumeNamesOf(cluster.name, cluster).filter((name) => !own.includes(name))
  return target.inventories.flatMap((other) =>
    other.volumes
      .map(nameOfVolume)
      .filter((name) => needed.includes(name))
      .map((name) => ({
        severity: 'warning',
        message: `${target.cloud} has another volume named ${name}, which belongs to the gateway ${formatGateway(other)}`,
        hint: `If it is yours, add --gateway ${other.gateway} to get its files back.`,
      })),
  )
}
