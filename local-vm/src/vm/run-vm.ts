import { mkdir } from 'node:fs/promises'
import { VmError } from '@muster/clouds/hypervisors/hypervisor.ts'
import { ensureImage } from '@muster/clouds/hypervisors/images/stock-images.ts'
import { nameOf, type Proposal } from '@muster/protocol/orders/owned-machine.ts'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { VmDeps } from '../deps.ts'
import { findAgentProgram } from './agent-program.ts'
import { bootVm } from './boot.ts'
import { applyByOrder, applyOverSsh, installAgent, pairVm, recordApplied, updateVm, type VmOwner } from './configure.ts'
import { needsForwarder, removeMountPoint } from './forwarder.ts'
import { hostOf } from './host.ts'
import { connectVm, removeVm } from './lifecycle.ts'
import { planVm, type VmPlan, type VmRequest } from './plan-vm.ts'
import { createSeed, readLoginKey } from './seed.ts'
import { readVm, saveVm, type Vm, withVmLock } from './vm-folder.ts'

const DISK_CHECK_MS = 5000

interface Run extends VmPlan {
  readonly deps: VmDeps
  /** Set if the VM is to be paired. */
  readonly owner: VmOwner | undefined
  step(text: string): void
}

/**
 * Reconciles a VM with a request: creates, boots and pairs it, applies the context, and connects its ports and folders,
 * skipping what is already done. After a failure, a VM that never booted is removed, and any other is kept for the
 * next call.
 *
 * @returns the VM, and `EXIT.partial` if a part of the context could not be applied
 * @throws {OperationError}, {VmError}, and the errors of pairing and of orders
 */
export async function runVm(deps: VmDeps, request: VmRequest): Promise<{ vm: Vm; exitCode: ExitCode }> {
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

async function planAndRun(deps: VmDeps, request: VmRequest): Promise<Vm> {
  const plan = await planVm(deps, request)
  const account = plan.vm.record.server === undefined ? undefined : request.account
  const owner = account && { account, client: await account.openClient() }
  let current = ''
  const step = (text: string) => {
    current = text
    deps.emit({ type: 'step', message: text })
  }
  try {
    return await reconcile({ ...plan, deps, owner, step })
  } catch (error) {
    // A fresh signal, so that the cleanup also runs after Ctrl-C.
    const rest = await cleanUp({ ...deps, signal: new AbortController().signal }, plan.vm)
    const message = `${deps.signal.aborted ? 'Interrupted' : 'Failed'} at this step: ${current}. ${rest}`
    deps.emit({ type: 'failure', message, step: current })
    throw error
  }
}

/** @returns what is left, for the user */
async function cleanUp(deps: VmDeps, planned: Vm): Promise<string> {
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
  const { signal } = deps
  const { folder, record } = vm
  step(`Getting the image ${record.image}`)
  await removeVm(deps, existing ?? vm)
  const agent = await findAgentProgram(deps, record.server)
  const image = await ensureImage(hostOf(deps), record.image, {
    report: (message) => deps.emit({ type: 'note', message }),
    signal,
  })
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
    deps.emit({
      type: 'warning',
      message: `The new size takes effect after "muster vm stop ${name}" and "muster vm start ${name}".`,
    })
  const booted = await bootVm(deps, hypervisor, await updateVm(deps, existing, vm.record))
  for (const folder of removedFolders) await removeMountPoint(deps, booted, folder)
  return booted
}

async function configure(run: Run, booted: Vm, proposal: Proposal): Promise<Vm> {
  const { deps, step, owner } = run
  let vm = booted
  if (vm.record.appliedDigest === undefined && vm.record.machineId === undefined) {
    step('Installing the agent')
    await installAgent(deps, vm)
  }
  if (owner !== undefined && vm.record.machineId === undefined) {
    step('Pairing')
    vm = await saveVm(vm, { machineId: await pairVm(deps, vm, owner.client, run.vm.record.stage !== 'new') })
  }
  step(`Applying ${nameOf(proposal)}`)
  const key = await readLoginKey(vm)
  const keys = Object.fromEntries(run.keyParameters.map((name) => [name, key]))
  const filled = { ...proposal, parameters: { ...proposal.parameters, ...keys } }
  // An interrupted apply may still finish, so the next run must not rely on the earlier one.
  vm = await saveVm(vm, { stage: 'booted' })
  const { isPartial, usage } = await (owner === undefined
    ? applyOverSsh(deps, vm, filled, run.rerun)
    : applyByOrder(deps, vm, owner, filled))
  return await recordApplied(deps, vm, {
    ...vm.record,
    stage: isPartial ? 'booted' : 'ready',
    context: proposal.context.name,
    appliedDigest: proposal.context.digest,
    usage: [...usage],
  })
}
