import { relative } from 'node:path'
import { CloudError } from '@muster/clouds/cloud/cloud-error.ts'
import { ensureImage } from '@muster/clouds/hypervisors/images/stock-images.ts'
import { keyFingerprint } from '@muster/clusters/definition/format-users.ts'
import { DeployError } from '@muster/clusters/planning/deploy-error.ts'
import { isForPeople } from '@muster/clusters/planning/plan-users.ts'
import { ensureGateway } from '@muster/gateway/ensure-gateway.ts'
import type { GatewayCoordinator } from '@muster/gateway/gateway-job.ts'
import { hostOf } from '@muster/local-vm/vm/host.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CodedError } from '@muster/protocol/errors/coded-error.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readIfPresent } from '@muster/runtime/files/read-file.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { probeCoordinator } from '../auth/probe-coordinator.ts'
import { CliError, exitCodeOf, isAbort } from '../cli-error.ts'
import { installSshConfig } from '../clusters/configure-ssh.ts'
import { deployFile, previewChanges } from '../clusters/deploy-file.ts'
import type { CliDeps } from '../deps.ts'
import { loadUpState, updateUpState, withUpLock } from '../files/up-state.ts'
import { gatewayDeps } from '../gateway/gateway-deps.ts'
import { requirePosix } from '../platform/platform.ts'
import { findLocalKeys, readKeyArguments } from '../ssh/public-keys.ts'
import { ensureSshKey, newKeyPath, requireSsh, verifyLogin } from '../ssh/ssh-login.ts'
import { asStep, startSteps } from '../steps.ts'
import { reportError } from '../terminal/report-error.ts'
import { type DefinitionText, findDefinition } from './definition.ts'
import { formatPlan } from './format-plan.ts'
import { ownerOf, userOf } from './inventory.ts'
import { restartMachines } from './local-cloud.ts'
import { type Proposal, propose, type UpFlags } from './propose.ts'
import { architectureOf, specOf } from './survey.ts'
import { removeUnusedGateways } from './take-down.ts'
import type { GatewayTarget } from './targets.ts'

/** `muster up`: plans, asks once, sets up the gateways, deploys the cluster, and verifies that ssh works. */
export async function bringUp(deps: CliDeps, argument: string | undefined, flags: UpFlags): Promise<ExitCode> {
  requirePosix(deps.environment, 'muster up')
  await requireSsh(deps)
  const work = () => planAndCarryOut(deps, argument, flags)
  return await (flags.dryRun === true ? work() : withUpLock(deps, work))
}

async function planAndCarryOut(deps: CliDeps, argument: string | undefined, flags: UpFlags): Promise<ExitCode> {
  const { terminal } = deps
  const proposal = await propose(deps, argument, flags)
  const { plan, cluster, definition } = proposal
  const isOnlyChange = hasNothingToSetUp(proposal)
  const isFeasible = plan.problems.every(({ severity }) => severity !== 'error')
  if (isOnlyChange && isFeasible && flags.dryRun === true) await previewChanges(deps, cluster, flags)
  if (!isOnlyChange || flags.dryRun === true) await showPlan(deps, proposal, flags)
  requireFeasible(deps, proposal)
  if (flags.dryRun === true) {
    terminal.note('Nothing was changed (--dry-run).')
    terminal.printJson({ name: cluster.name, file: definition.file, definition: definition.text, ...plan })
    return EXIT.done
  }
  const accepted = await withCredentialConsent(deps, proposal, flags)
  if (!isOnlyChange && flags.yes !== true && !(await terminal.confirm(`Bring up ${cluster.name}?`, deps.signal)))
    throw new CliError('declined', 'Nothing was changed')
  const previous = await readIfPresent(definition.file)
  try {
    return await carryOut(deps, accepted, flags)
  } catch (error) {
    // Otherwise the next `up` would repeat the options that were refused.
    if (isOnlyChange && previous !== '' && isRefusal(error)) await saveDefinition({ ...definition, text: previous })
    return await handleFailure(deps, accepted, flags, error)
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof DeployError || (error instanceof CliError && ['declined', 'usage'].includes(error.code))
}

/** For a running cluster with healthy gateways, the deployment shows what changes, and prompts by itself. */
function hasNothingToSetUp({ isRunning, plan }: Proposal): boolean {
  return isRunning && plan.lines.every(({ action }) => action === 'keep' || action === 'reuse')
}

async function showPlan(deps: CliDeps, { plan, clouds, cluster, definition, isRunning }: Proposal, flags: UpFlags) {
  const { terminal } = deps
  const headings = clouds.map(({ target }) => {
    const about =
      target.type === 'gateway' ? `${target.account.title}, ${target.account.identity}` : 'already connected'
    return [target.cloud, `${target.cloud} (${about})`] as const
  })
  const credentials = clouds.flatMap(({ survey: { cloud, gateway } }) =>
    gateway?.inspection.action === 'create'
      ? `The gateway signs in to ${cloud} with ${gateway.infrastructure.credential.description}.`
      : [],
  )
  const notes = [
    ...credentials,
    ...(isForPeople(cluster) && !isRunning ? [`You log in with ${await describeKey(deps, flags)}.`] : []),
    `The definition will be saved as ${relative('.', definition.file)}. To change the cluster later, edit it and run "muster up" again.`,
  ]
  terminal.note(
    `${formatPlan(terminal, plan, new Map(headings))}\n\n${notes.map((note) => printable(note)).join('\n')}\n`,
  )
  for (const { severity, message, hint } of plan.problems)
    if (severity === 'warning') terminal.warn(printable(`${message}. ${hint}`))
}

async function describeKey(deps: CliDeps, { sshKey }: UpFlags): Promise<string> {
  if (sshKey.length > 0) return `the key ${(await readKeyArguments(deps, sshKey)).map(keyFingerprint).join(' or ')}`
  const [local] = await findLocalKeys(deps)
  return local === undefined ? `a new key, ${newKeyPath(deps)}` : `your key ${local.identity}`
}

/** Reports all errors of the plan at once. @throws {CliError} plan-refused */
function requireFeasible({ terminal }: CliDeps, { plan }: Proposal): void {
  const errors = plan.problems
    .filter(({ severity }) => severity === 'error')
    .map(({ message, hint }) => new CliError('plan-refused', message, { hint }))
  const last = errors.pop()
  for (const error of errors) reportError(terminal, error)
  if (last === undefined) return
  terminal.note('This plan cannot work, so nothing was created.')
  throw last
}

/** `--yes` does not cover copying the user's own credential. @throws {CliError} not-allowed, declined */
async function withCredentialConsent(deps: CliDeps, proposal: Proposal, flags: UpFlags): Promise<Proposal> {
  const { terminal, signal } = deps
  const clouds: Proposal['clouds'][number][] = []
  for (const { target, survey } of proposal.clouds) {
    const { infrastructure, inspection } = survey.gateway ?? {}
    const isNeeded = infrastructure?.credential.isCopy === true && inspection?.action !== 'keep'
    if (target.type !== 'gateway' || !isNeeded || target.choices.mayCopyCredential) {
      clouds.push({ target, survey })
      continue
    }
    const reason = `${target.cloud} cannot issue a narrower credential, so the gateway needs a copy of your own`
    if (flags.yes === true || !terminal.isInteractive)
      throw new CliError('not-allowed', reason, { hint: 'To agree, add --copy-credentials. Nothing was created.' })
    if (!(await terminal.confirm(`${reason}. Copy it?`, signal))) throw new CliError('declined', 'Nothing was changed')
    clouds.push({ target: { ...target, choices: { ...target.choices, mayCopyCredential: true } }, survey })
  }
  return { ...proposal, clouds }
}

async function carryOut(outer: CliDeps, proposal: Proposal, flags: UpFlags): Promise<ExitCode> {
  const { terminal } = outer
  const { cluster, definition, isRunning, plan } = proposal
  const { name } = cluster
  const step = startSteps(outer)
  await remember(outer, proposal)
  if (isForPeople(cluster) && flags.sshKey.length === 0) await ensureSshKey(outer)
  const deps = asStep({ ...outer, server: await ensureGateways(outer, proposal, flags, step) })
  step(`${isRunning ? 'Checking' : 'Deploying'} ${name}`)
  await deployFile(deps, definition.file, {
    ...withoutUndefined({ user: flags.user, deleteData: flags.deleteData, yes: flags.yes }),
    sshKey: flags.sshKey,
    secret: [],
    acceptContext: [],
    wait: true,
    // The gateways' keys were pinned as read over ssh, so any other key from the coordinator must be refused.
    acceptAgent: [],
    step: { isPlanAccepted: !hasNothingToSetUp(proposal) },
  })
  const result = { name, file: definition.file, server: deps.server, cost: { now: plan.now, most: plan.most } }
  if (!isForPeople(cluster)) {
    terminal.print(
      `\n${name} is up. See its machines with "muster cluster show ${name}", and remove it with "muster down".`,
    )
    terminal.printJson(result)
    return EXIT.done
  }
  step(`Checking "ssh ${name}"`)
  const user = await installSshConfig(deps, name, flags.user)
  const isSlurm = cluster.services.some(({ demand }) => demand?.source === 'slurm')
  const isLoginVerified = await verifyLogin(deps, name, isSlurm ? 'sinfo' : 'true', {
    isKeyForeign: flags.sshKey.length > 0,
    isEmulated: isEmulated(proposal),
  })
  if (!isLoginVerified)
    terminal.warn(
      `the head responds, but logging in was not tested, because your key is locked or elsewhere. Try "ssh-add".`,
    )
  step('Done')
  const commands = [
    ...(isSlurm ? [['muster run -- COMMAND', 'Run a job in a copy of this folder, and get its results']] : []),
    [`ssh ${name}`, `Log in as ${user}`],
    ['muster open', 'See the cluster in your browser'],
    ['muster notify --help', 'Get a message when the cluster needs you'],
    ['muster down', 'Remove everything except your volumes'],
  ]
  const width = Math.max(...commands.map(([command = '']) => command.length))
  terminal.print(
    `\n${name} is up.\n${commands.map(([command = '', what]) => `  ${command.padEnd(width)}   # ${what}`).join('\n')}`,
  )
  terminal.printJson({ ...result, user, isLoginVerified })
  return EXIT.done
}

/** Saves the gateways' IDs before anything carries them, so that an interrupted run continues with the same ones. */
async function remember(deps: CliDeps, proposal: Proposal): Promise<void> {
  const { cluster, definition } = proposal
  const { file } = definition
  if (!isDefinitionUnknown(proposal)) await saveDefinition(definition)
  const choices = Object.fromEntries(gatewayTargets(proposal).map((target) => [target.cloud, target.choices]))
  const clouds = cluster.clouds.map(({ name, cloud = name }) => cloud)
  await updateUpState(deps, (state) => {
    // A cloud that was taken out of the definition still has its gateway, which `down` has to find.
    const all = [...new Set([...(state.clusters[cluster.name]?.clouds ?? []), ...clouds])]
    const clusters = { ...state.clusters, [cluster.name]: { file, clouds: all } }
    return { ...state, clouds: { ...state.clouds, ...choices }, clusters }
  })
}

async function saveDefinition({ file, text }: DefinitionText): Promise<void> {
  if ((await readIfPresent(file)) !== text) {
    await replaceFile(file, text).catch((cause: unknown) => {
      throw new CliError('bad-file', `Cannot write ${file}`, {
        cause,
        hint: 'Run this in a folder that you can write to.',
      })
    })
  }
}

/** Whether the definition is only a template, while the real one may be on a coordinator that has to be rebuilt first. */
function isDefinitionUnknown({ definition, coordinator, isRunning }: Proposal): boolean {
  return definition.isNew && isRunning && coordinator.state !== 'ready'
}

/** Saves the definition that a rebuilt coordinator has, so that the template is never deployed over a running cluster. */
async function recoverDefinition(deps: CliDeps, template: DefinitionText): Promise<void> {
  const known = { state: await loadUpState(deps), coordinator: await probeCoordinator(deps) }
  if (known.coordinator.state !== 'ready')
    throw new CliError('not-ready', 'The coordinator has stopped responding', { hint: 'Run the same command again.' })
  const stored = await findDefinition(deps, known, template.name)
  if (!stored.isNew) deps.terminal.note(`${stored.name} exists, so its stored definition is used unchanged.`)
  await saveDefinition(stored.isNew ? template : stored)
}

/** @returns the coordinator's URL */
async function ensureGateways(deps: CliDeps, proposal: Proposal, flags: UpFlags, step: (text: string) => void) {
  let server = proposal.coordinator.state === 'none' ? undefined : proposal.coordinator.server
  for (const { target, survey } of proposal.clouds) {
    if (target.type !== 'gateway') continue
    const { account, cloud, choices } = target
    const report = (text: string) => step(`${cloud}: ${text}`)
    const coordinator: GatewayCoordinator =
      choices.hasCoordinator || server === undefined
        ? { type: 'own', login: flags.user ?? userOf(deps) }
        : { type: 'signed-in', server }
    if (account.isLocal) {
      await downloadImages(deps, proposal, cloud, report)
      await restartMachines(deps, account.api, report)
      const driverSettings = { ...account.local.settings, ...choices.overrides }
      const job = { id: choices.gateway, coordinator, driverSettings, isEmulated: isEmulated(proposal) }
      server = (await ensureGateway(gatewayDeps(deps, report), job)).server
      continue
    }
    const machine = survey.gateway?.machine
    if (machine === undefined || 'refusal' in machine) continue
    const job = {
      spec: specOf(target),
      cloudName: cloud,
      driver: account.driver,
      owner: ownerOf(deps),
      openCloud: account.openCloud,
      infrastructure: account.infrastructure,
      flavor: machine.flavor,
      fallbackFlavors: machine.fallbackFlavors,
      image: machine.image,
      architecture: architectureOf(machine.image),
      coordinator,
    }
    server = (await ensureGateway(gatewayDeps(deps, report), job)).server
  }
  if (isDefinitionUnknown(proposal)) await recoverDefinition({ ...deps, server }, proposal.definition)
  return server
}

/** The agent would download them too, but without showing progress. */
async function downloadImages(deps: CliDeps, { plan }: Proposal, cloud: string, report: (text: string) => void) {
  const images = plan.lines.filter((line) => line.cloud === cloud).flatMap(({ imageId }) => imageId ?? [])
  for (const image of new Set(images)) await ensureImage(hostOf(deps), image, { report, signal: deps.signal })
}

function isEmulated({ clouds }: Proposal): boolean {
  return clouds.some(({ survey }) => survey.local?.emulation !== undefined)
}

function gatewayTargets({ clouds }: Proposal): readonly GatewayTarget[] {
  return clouds.flatMap(({ target }) => (target.type === 'gateway' ? [target] : []))
}

/** Says that what was created still costs money, and offers to remove gateways that have no machines yet. */
async function handleFailure(deps: CliDeps, proposal: Proposal, flags: UpFlags, error: unknown): Promise<ExitCode> {
  const { terminal, signal } = deps
  const { name } = proposal.cluster
  if (!(error instanceof CodedError || isAbort(error))) throw error
  reportError(terminal, error)
  const added = gatewayTargets(proposal).filter(({ inventory }) => inventory.machines.length === 0)
  const isSetupError = error instanceof CloudError || (error instanceof CodedError && error.code.startsWith('gateway-'))
  const canPrompt = isSetupError && added.length > 0 && terminal.isInteractive && flags.yes !== true
  if (
    canPrompt &&
    (await terminal.confirm(`Remove what was created in ${added.map(({ cloud }) => cloud).join(', ')}?`, signal))
  )
    await removeUnusedGateways(deps, added)
  else if (!proposal.isRunning)
    terminal.note(
      `What was created so far is still there. "muster up ${name}" carries on, and "muster down ${name}" removes it.`,
    )
  return exitCodeOf(error)
}
