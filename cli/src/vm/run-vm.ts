import { mkdir } from 'node:fs/promises'
import { isDeepStrictEqual } from 'node:util'
import { VmError } from '@muster/clouds/hypervisors/hypervisor.ts'
import { ensureImage } from '@muster/clouds/hypervisors/images/stock-images.ts'
import type { OwnerClient } from '@muster/protocol/orders/client.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { openOwnerClient } from '../auth/owner-client.ts'
import { isAbort } from '../cli-error.ts'
import type { CliDeps } from '../deps.ts'
import { type ContextProposal, nameOf } from '../machines/proposal.ts'
import { asStep, startSteps } from '../steps.ts'
import { findAgentProgram } from './agent-program.ts'
import { bootVm } from './boot.ts'
import { applyByOrder, applyOverSsh, authorizeUser, installAgent, pairVm } from './configure.ts'
import { needsForwarder, removeMountPoint, stopForwarder } from './forwarder.ts'
import { hostOf } from './host.ts'
import { connectVm, removeVm } from './lifecycle.ts'
import { readUsage } from './local-usage.ts'
import { planVm, type VmPlan, type VmRequest } from './plan-vm.ts'
import { createSeed, readLoginKey } from './seed.ts'
import { readVm, saveVm, type Vm, withVmLock } from './vm-folder.ts'
import { writeSshEntry } from './vm-ssh.ts'

const DISK_CHECK_MS = 5000

interface Run extends VmPlan {
  readonly deps: CliDeps
  /** Set if the VM is to be paired. */
  readonly client: OwnerClient | undefined
  step(text: string): void
}

/**
 * Reconciles a VM with a request: creates, boots and pairs it, applies the context, and connects its ports and folders,
 * skipping what is already done. After a failure, a VM that never booted is removed, and any other is kept for the
 * next call.
 *
 * @returns the VM, and `EXIT.partial` if a part of the context could not be applied
 * @throws {CliError}, {VmError}, and the errors of pairing and of orders
 */
export async function runVm(deps: CliDeps, request: VmRequest): Promise<{ vm: Vm; exitCode: ExitCode }> {
  try {
    const vm = await withVmLock(deps, request.name, () => planAndRun(deps, request))
    return { vm, exitCode: vm.record.stage === 'ready' ? EXIT.done : EXIT.partial }
  } catch (cause) {
    if (!['ENOSPC', 'EDQUOT'].includes(systemCode(cause) ?? '')) throw cause
    throw new VmError('disk-full', `The disk that has ${deps.environment.stateFolder} is full`, {
      cause,
      hint: 'Free some space, or set XDG_STATE_HOME to a folder on another disk.',
    })
  }
}

async function planAndRun(deps: CliDeps, request: VmRequest): Promise<Vm> {
  const plan = await planVm(deps, request)
  const api = plan.vm.record.server === undefined ? undefined : request.api
  const client = api && (await openOwnerClient(deps, api))
  const printStep = startSteps(deps)
  let current = ''
  const step = (text: string) => {
    current = text
    printStep(text)
    request.onStep?.(text)
  }
  try {
    return await reconcile({ ...plan, deps: asStep(deps), client, step })
  } catch (error) {
    // A fresh signal, so that the cleanup also runs after Ctrl-C.
    const rest = await cleanUp({ ...deps, signal: new AbortController().signal }, plan.vm)
    deps.terminal.report(`\n${isAbort(error) ? 'Interrupted' : 'Failed'} at this step: ${current}. ${rest}`, {
      step: current,
    })
    throw error
  }
}

/** @returns what is left, for the user */
async function cleanUp(deps: CliDeps, planned: Vm): Promise<string> {
  const { name } = planned.record
  const vm = (await readVm(deps, name)) ?? planned
  if (vm.record.stage !== 'new') return `The same command carries on, and "muster vm delete ${name}" removes the VM.`
  await removeVm(deps, vm)
  return 'No VM is left. Downloads are kept for the next run.'
}

async function reconcile(run: Run): Promise<Vm> {
  const { deps, step, proposal } = run
  let vm = run.vm.record.stage === 'new' ? await create(run) : await resume(run)
  if (proposal !== undefined) vm = await untilDiskIsFull(run, (watched) => configure(watched, vm, proposal))
  step(needsForwarder(vm) ? 'Connecting ports and folders' : `Checking "ssh ${vm.record.name}"`)
  return await connectVm(deps, vm)
}

/** A hypervisor pauses its VM when this computer's disk is full, which `work` would only notice as a timeout. */
async function untilDiskIsFull(run: Run, work: (run: Run) => Promise<Vm>): Promise<Vm> {
  const { deps, hypervisor, vm } = run
  const stop = new AbortController()
  const signal = AbortSignal.any([deps.signal, stop.signal])
  const watch = async () => {
    for (;;) {
      await deps.clock.sleep(DISK_CHECK_MS, signal)
      await hypervisor.resume(vm.folder, signal)
    }
  }
  watch().catch((error: unknown) => stop.abort(error))
  return await work({ ...run, deps: { ...deps, signal } }).finally(() => stop.abort())
}

async function create({ deps, step, hypervisor, vm, existing }: Run): Promise<Vm> {
  const { terminal, signal } = deps
  const { folder, record } = vm
  step(`Getting the image ${record.image}`)
  await removeVm(deps, existing ?? vm)
  const agent = await findAgentProgram(deps, record.server)
  const image = await ensureImage(hostOf(deps), record.image, { report: terminal.note, signal })
  step('Creating the VM')
  await mkdir(folder, { recursive: true, mode: 0o700 })
  await saveVm(vm)
  await createSeed(deps, vm, agent)
  await hypervisor.create(folder, { image, sizeGiB: record.diskGiB }, signal)
  step('Booting')
  return await saveVm(await bootVm(deps, hypervisor, vm), { stage: 'booted' })
}

async function resume({ deps, step, hypervisor, vm, existing = vm, removedFolders }: Run): Promise<Vm> {
  const { name, cpus, memoryMiB } = vm.record
  const isRunning = await hypervisor.isRunning(vm.folder, deps.signal)
  step(isRunning ? 'Logging in to the running VM' : 'Booting')
  if (isRunning && (cpus !== existing.record.cpus || memoryMiB !== existing.record.memoryMiB))
    deps.terminal.warn(`The new size takes effect after "muster vm stop ${name}" and "muster vm start ${name}".`)
  const booted = await bootVm(deps, hypervisor, await update(deps, existing, vm.record))
  for (const folder of removedFolders) await removeMountPoint(deps, booted, folder)
  return booted
}

async function configure(run: Run, booted: Vm, proposal: ContextProposal): Promise<Vm> {
  const { deps, step, client } = run
  let vm = booted
  if (vm.record.appliedDigest === undefined && vm.record.machineId === undefined) {
    step('Installing the agent')
    await installAgent(deps, vm)
  }
  if (client !== undefined && vm.record.machineId === undefined) {
    step('Pairing')
    vm = await saveVm(vm, { machineId: await pairVm(deps, vm, client, run.vm.record.stage !== 'new') })
  }
  step(`Applying ${nameOf(proposal)}`)
  const key = await readLoginKey(vm)
  const keys = Object.fromEntries(run.keyParameters.map((name) => [name, key]))
  const filled = { ...proposal, parameters: { ...proposal.parameters, ...keys } }
  // An interrupted apply may still finish, so the next run must not rely on the earlier one.
  vm = await saveVm(vm, { stage: 'booted' })
  const { isPartial, usage } = await (client === undefined
    ? applyOverSsh(deps, vm, filled)
    : applyByOrder(deps, vm, client, filled))
  const { user = 'root' } = readUsage(usage)
  vm = await update(deps, vm, {
    ...vm.record,
    stage: isPartial ? 'booted' : 'ready',
    appliedDigest: proposal.context.digest,
    usage: [...usage],
    user: user !== 'root' && (await authorizeUser(deps, vm, user)) ? user : 'root',
  })
  await writeSshEntry(deps, vm)
  return vm
}

/** Saves a record. The forwarder is stopped only if its work changes, because that breaks open files and notebooks. */
async function update(deps: CliDeps, vm: Vm, record: Vm['record']): Promise<Vm> {
  const forwarded = ({ folders, ports, user, usage }: Vm['record']) => [folders, ports, user, readUsage(usage).ports]
  if (!isDeepStrictEqual(forwarded(vm.record), forwarded(record))) await stopForwarder(deps, vm)
  return await saveVm(vm, record)
}
