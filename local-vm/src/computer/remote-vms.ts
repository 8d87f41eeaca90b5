import { readdir, realpath } from 'node:fs/promises'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { printable, shorten } from '@muster/protocol/encoding/printable.ts'
import { storedFormat } from '@muster/protocol/stored/stored-format.ts'
import {
  type ComputerPolicy,
  type ComputerVm,
  formatVmSize,
  MAX_COMPUTER_VMS,
  NewVm,
  remainingCapacity,
  VM_NAME,
  type VmChange,
  type VmPairing,
  VmProblem,
  type VmSize,
} from '@muster/protocol/wire/orders/computers.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { createMutex } from '@muster/runtime/async/mutex.ts'
import { removeFile } from '@muster/runtime/files/durable-file.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { readPrivateFile, writePrivateFile } from '@muster/runtime/workstation/private-json.ts'
import { type Static, Type } from 'typebox'
import type { VmDeps } from '../deps.ts'
import { deleteVm, describeVm, startVm, stopVm, type VmState } from '../vm/lifecycle.ts'
import { findLink } from '../vm/open-usage.ts'
import { advancePairing } from '../vm/paired-vm.ts'
import { runVm } from '../vm/run-vm.ts'
import { listVms, readVm, type Vm } from '../vm/vm-folder.ts'
import { requireFreeSshName } from '../vm/vm-ssh.ts'
import { problemOf, Refusal } from './refusal.ts'
import { computerPath } from './registration.ts'

/** The VMs that orders have created. All others are out of their reach. Disposing interrupts the changes in progress. */
export interface RemoteVms extends AsyncDisposable {
  list(): Promise<ComputerVm[]>
  /** Starts a change, which continues in the background. @throws {Refusal} */
  change(change: VmChange, policy: ComputerPolicy): Promise<void>
  link(name: string): Promise<string | undefined>
  /** @throws {Refusal} unless the VM's context is at least partly applied */
  pair(name: string, server: string): Promise<VmPairing>
  isBusy(): boolean
}

/** An accepted order, stored until its VM is ready or deleted. Only another order resumes it. */
const Setup = Type.Object({ request: NewVm, problem: Type.Optional(VmProblem) })

/** A VM has a setup, or files, or both. */
interface Stored {
  readonly setup: Static<typeof Setup> | undefined
  readonly vm: Vm | undefined
  readonly context: string
  readonly size: VmSize
  readonly folders: readonly string[]
}

type Progress = NonNullable<ComputerVm['progress']>

interface Job {
  readonly progress: Progress
  cancel(): Promise<void>
}

const SETUPS = 'setups'
/** Maximum size of an order, so that its file stays within the limit of `readPrivateFile`. */
const MAX_SETUP_BYTES = 900_000
const MAX_DETAIL_CHARS = 200
const INTERRUPTED: VmProblem = { message: 'The setup was interrupted', hint: 'It continues when you try again.' }
const STATE_PROBLEMS: Readonly<Partial<Record<VmState, VmProblem>>> = {
  paused: { message: 'The VM is paused', hint: "Check that the computer's disk has free space." },
  disconnected: { message: 'Its ports and folders are not connected' },
}

/** Opens the VMs. Only one process may have them open. */
export function openRemoteVms(deps: VmDeps): RemoteVms {
  const jobs = new Map<string, Job>()
  const problems = new Map<string, VmProblem>()
  const inTurn = createMutex()

  async function describe(name: string): Promise<ComputerVm | undefined> {
    // Read first, or a setup that finishes in the meantime would seem interrupted.
    const progress = jobs.get(name)?.progress
    const stored = await readStored(deps, name)
    if (stored === undefined) return undefined
    const { setup, vm, context, size } = stored
    const { machineId, appliedAt } = vm?.record ?? {}
    const known = { name, context, size, ...withoutUndefined({ machineId, appliedAt }) }
    if (progress !== undefined) return { ...known, isRunning: false, usage: [], progress }
    const { state, usage } = vm === undefined ? ({ state: 'stopped', usage: [] } as const) : await describeVm(deps, vm)
    const unfinished = setup && (setup.problem ?? INTERRUPTED)
    const problem = problems.get(name) ?? unfinished ?? STATE_PROBLEMS[state]
    return { ...known, isRunning: state !== 'stopped', usage: [...usage], ...withoutUndefined({ problem }) }
  }

  async function list(): Promise<ComputerVm[]> {
    const setups = await readdir(computerPath(deps, SETUPS)).catch(() => [])
    const created = (await listVms(deps)).map(({ record }) => record.name)
    const names = [...new Set([...setups, ...created])].filter((name) => VM_NAME.test(name)).sort(compareStrings)
    return (await Promise.all(names.map(describe))).filter((vm) => vm !== undefined)
  }

  /** Runs after the VM's current job, which it cancels. */
  function startJob(name: string, action: Progress['action']): void {
    const previous = jobs.get(name)
    const canceled = new AbortController()
    const signal = AbortSignal.any([deps.signal, canceled.signal])
    const progress: Progress = { action, steps: [], detail: '' }
    const emit: VmDeps['emit'] = ({ type, message }) => {
      if (type === 'note') progress.detail = shorten(printable(message.trim()), MAX_DETAIL_CHARS)
      else if (type === 'warning') progress.warning = message
      else if (type === 'step') {
        progress.steps.push(message)
        progress.detail = ''
      }
    }
    const run = async () => {
      await previous?.cancel()
      problems.delete(name)
      try {
        await perform({ ...deps, signal, emit }, name, progress)
      } catch (error) {
        if (!signal.aborted) problems.set(name, problemOf(error))
      }
      if (jobs.get(name)?.progress === progress) jobs.delete(name)
    }
    const done = run()
    jobs.set(name, {
      progress,
      cancel() {
        canceled.abort()
        return done
      },
    })
  }

  async function create(request: NewVm, policy: ComputerPolicy): Promise<void> {
    const { name } = request
    const others = await list()
    if (others.some((vm) => vm.name === name) || (await readVm(deps, name)) !== undefined) {
      throw new Refusal('name-taken', `This computer already has a VM named ${name}`, { hint: 'Choose another name.' })
    }
    if (Buffer.byteLength(JSON.stringify(request)) > MAX_SETUP_BYTES) {
      throw new Refusal('over-limit', 'The context is too large', { hint: 'Start it with "muster vm run".' })
    }
    await requireAllowed(policy, request, others)
    await requireFreeSshName(deps, name)
    await writePrivateFile(setupPath(deps, name), { request })
    startJob(name, 'create')
  }

  async function change(requested: VmChange, policy: ComputerPolicy): Promise<void> {
    if (requested.action === 'create') return await create(requested, policy)
    const { name, action } = requested
    const stored = await readStored(deps, name)
    if (stored === undefined)
      throw new Refusal('not-found', `No VM named ${name} was created from a browser`, {
        hint: 'See "muster vm list".',
      })
    if (action !== 'start') return startJob(name, action)
    if (jobs.has(name)) throw new Refusal('busy', `${name} is being changed`, { hint: 'Wait until that is done.' })
    const others = (await list()).filter((vm) => vm.name !== name)
    await requireAllowed(policy, stored, others)
    startJob(name, stored.setup === undefined ? 'start' : 'create')
  }

  return {
    list: () => inTurn(list),
    change: (requested, policy) => inTurn(() => change(requested, policy)),
    async link(name) {
      const vm = (await readStored(deps, name))?.vm
      return vm && (await findLink(deps, vm))
    },
    async pair(name, server) {
      const { vm, setup } = (await readStored(deps, name)) ?? {}
      if (vm === undefined || (setup !== undefined && setup.problem?.isPartial !== true))
        throw new Refusal('not-found', `No VM named ${name} was set up from a browser`, {
          hint: 'See "muster vm list".',
        })
      const pairing = await advancePairing(deps, vm, server)
      // From now on the machine's page retries or replaces the context, which a resumed setup would overwrite.
      if (pairing.machineId !== undefined && !jobs.has(name)) await removeFile(setupPath(deps, name))
      return pairing
    },
    isBusy: () => jobs.size > 0,
    async [Symbol.asyncDispose]() {
      await inTurn(() => Promise.all(jobs.values().map((job) => job.cancel())))
    },
  }
}

/** @throws {Refusal} unless the policy lets a VM run beside the others */
async function requireAllowed(
  policy: ComputerPolicy,
  { size, folders }: Pick<Stored, 'size' | 'folders'>,
  others: readonly ComputerVm[],
): Promise<void> {
  for (const folder of folders) {
    // A VM that shares its parent could have replaced it with a link.
    if (policy.folders.includes(folder) && (await realpath(folder).catch(() => undefined)) === folder) continue
    throw new Refusal('folder-not-allowed', `This computer does not share ${folder}`, {
      hint: 'To allow a folder, run "muster vm register --folder DIR" on it.',
    })
  }
  if (others.length >= MAX_COMPUTER_VMS)
    throw new Refusal('over-limit', `This computer already has ${MAX_COMPUTER_VMS} VMs`, { hint: 'Delete one.' })
  const left = remainingCapacity(policy.limits, others)
  if (size.cpus <= left.cpus && size.memoryMiB <= left.memoryMiB && size.diskGiB <= left.diskGiB) return
  throw new Refusal('over-limit', `The VM needs ${formatVmSize(size)}, but your limits leave ${formatVmSize(left)}`, {
    hint: 'Stop or delete another VM, or run "muster vm register" on the computer with --cpus, --memory or --disk.',
  })
}

const SETUP_FORMAT = storedFormat('local-vm/setup', Setup, {
  recovery: 'Restore it from a backup, or move it out of the folder.',
})

/** A VM records this path as the source of its context, which shows that an order has created it. */
function setupPath(deps: VmDeps, name: string): string {
  return computerPath(deps, SETUPS, name)
}

async function readStored(deps: VmDeps, name: string): Promise<Stored | undefined> {
  const path = setupPath(deps, name)
  const setup = await readPrivateFile(path, SETUP_FORMAT)
  const found = await readVm(deps, name)
  const vm = found?.record.source === path ? found : undefined
  if (setup !== undefined) {
    const { proposal, size, folders } = setup.request
    return { setup, vm, context: proposal.context.name, size, folders }
  }
  if (vm === undefined) return undefined
  const { context, cpus, memoryMiB, diskGiB, folders } = vm.record
  return { setup, vm, context, size: { cpus, memoryMiB, diskGiB }, folders }
}

async function perform(deps: VmDeps, name: string, progress: Progress): Promise<void> {
  const { setup, vm } = (await readStored(deps, name)) ?? {}
  switch (progress.action) {
    case 'create':
      if (setup !== undefined) await setUp(deps, setup.request, progress)
      return
    case 'start':
      if (vm !== undefined) await startVm(deps, vm)
      return
    case 'stop':
      if (vm !== undefined) await stopVm(deps, vm, 'shutdown')
      return
    case 'delete':
      if (vm !== undefined) await deleteVm(deps, vm)
      await removeFile(setupPath(deps, name))
  }
}

async function setUp(deps: VmDeps, request: NewVm, progress: Progress): Promise<void> {
  // Never spread an order into the request: it could have more fields than its schema, such as an image.
  const { name, proposal, folders } = request
  const { cpus, memoryMiB, diskGiB } = request.size
  const file = setupPath(deps, name)
  try {
    await writePrivateFile(file, { request })
    const { exitCode } = await runVm(deps, { name, proposal, file, cpus, memoryMiB, diskGiB, folders })
    if (exitCode === EXIT.done) return await removeFile(file)
    const hint = `See what failed: muster vm ssh ${name} --root muster-agent history`
    const problem = { message: 'The context is only partly applied', hint, isPartial: true }
    await writePrivateFile(file, { request, problem })
  } catch (error) {
    deps.signal.throwIfAborted()
    const problem = problemOf(error)
    const message = `${progress.steps.at(-1) ?? 'The setup'} failed: ${problem.message}`
    await writePrivateFile(file, { request, problem: { ...problem, message } })
  }
}
