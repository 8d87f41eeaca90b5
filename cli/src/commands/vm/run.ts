import { cpus as processors } from 'node:os'
import { resolve } from 'node:path'
import { renderUserData } from '@muster/contexts/bootstrap/user-data.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { type ClaimedMachine, claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { type Pin, parsePin } from '@muster/protocol/pairing/pin.ts'
import { DEFAULT_CHANNEL } from '@muster/protocol/wire/releases/release-manifest.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import type { CommandHost } from '../../command-host.ts'
import { fillInRequired, type ParameterOptions, withParameterOptions } from '../../contexts/parameters.ts'
import { chooseRelease, isLoopback } from '../../contexts/user-data.ts'
import type { CliDeps } from '../../deps.ts'
import { applyToMachine, reportApply } from '../../machines/apply-to-machine.ts'
import { readProposal } from '../../machines/proposal.ts'
import { integerOption } from '../../option-parsers.ts'
import { type BaseImage, createDisk, createSeed, openImage } from '../../vm/disks.ts'
import { formatUsageHints } from '../../vm/format-vm.ts'
import { HOST_ADDRESS, startVm, stopVm } from '../../vm/run-vm.ts'
import { createVmFolder, removeVm, type Vm, type VmRecord, vmNameFor, writeVm } from '../../vm/vm-folder.ts'
import { waitForPin } from '../../vm/wait-for-pin.ts'

interface RunOptions extends ParameterOptions {
  readonly image: string
  readonly kernel?: string
  readonly emulate?: boolean
  readonly name?: string
  readonly cpus: number
  readonly memory: number
  readonly disk: number
  readonly channel: string
  readonly coordinator?: string
  readonly passphraseFile?: string
  readonly yes?: boolean
}

const EXAMPLES = `
Examples:
  muster vm run muster/jupyter --image debian-13-genericcloud-amd64.qcow2
  muster vm run atlas@2 --image jammy.img --name desk --memory 8192 --set keyboard=de

Any x86-64 cloud image with cloud-init works, and the image file is not modified. The VM installs the agent from the
coordinator and is paired with your account. It keeps running after this command exits; see "muster vm list".`

/** `muster vm run` */
export function addVmRun(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('run'))
    .description('Create a local VM and apply a context to it')
    .argument('<context>', 'NAME or NAME@VERSION; OWNER/NAME for a shared or market context')
    .requiredOption('--image <file>', 'Disk image to boot from')
    .option('--name <name>', 'VM name (default: the context name)')
    .option('--cpus <number>', 'Number of CPUs', integerOption(1, 256), Math.min(2, processors().length))
    .option('--memory <MiB>', 'Memory size', integerOption(256, 1_048_576), 2048)
    .option('--disk <GiB>', 'Disk size (thin-provisioned)', integerOption(1, 65_536), 20)
    .option('--emulate', 'Use software emulation, for hosts where KVM does not work')
    .option('--kernel <file>', 'Kernel for an image without a boot loader')
    .option('--channel <name>', 'Release channel to install the agent from', DEFAULT_CHANNEL)
    .option('--coordinator <url>', 'Coordinator URL for the machine (default: its public URL)')
    .option('--passphrase-file <file>', 'Read the passphrase for a sealed context from the first line of a file')
    .option('-y, --yes', 'Apply the plan without prompting')
    .addHelpText('after', EXAMPLES)
  command.action((context: string, options: RunOptions) => host.run(command, (deps) => run(deps, context, options)))
}

async function run(deps: CliDeps, context: string, options: RunOptions): Promise<ExitCode> {
  // Do everything that can fail early before creating the VM.
  const api = await openServer(deps)
  const proposal = await fillInRequired(deps, await readProposal(deps, api, { ...options, context }))
  const client = await openOwnerClient(deps, api)
  const userData = await makeUserData(deps, options)
  const image = await openImage(deps, options.image)
  const vm = await createVmFolder(deps, newRecord(context, options))
  const claimed = await deleteVmOnFailure(deps, vm, async () => {
    await boot(deps, vm, { image, diskGiB: options.disk, userData })
    return await connect(deps, api, parsePin(await waitForPin(deps, vm)))
  })
  const { terminal } = deps
  try {
    const owned = await claimed.introduce(client)
    const { name } = vm.record
    await writeVm({ ...vm, record: { ...vm.record, server: api.baseUrl, machineId: owned.machineId } })
    terminal.note(`Paired. ${name} is now one of your machines.\n${formatUsageHints(vm)}\n`)
    const work = { machine: { id: owned.machineId, name }, proposal, needsConfirmation: options.yes !== true }
    return reportApply(deps, work, await applyToMachine(deps, owned, work))
  } finally {
    await claimed.close()
  }
}

/** Builds user-data that installs the agent. The VM reaches the host's loopback at `HOST_ADDRESS`. */
async function makeUserData(deps: CliDeps, { channel, coordinator }: RunOptions): Promise<string> {
  const request = { channel, ...(coordinator === undefined ? {} : { coordinator }) }
  const { release, releaseKeys, coordinatorUrl } = await chooseRelease(deps, request)
  const url = new URL(coordinatorUrl)
  if (isLoopback(coordinatorUrl)) url.hostname = HOST_ADDRESS
  return renderUserData({ coordinatorUrl: url.href, release, releaseKeys, format: 'cloud-config' }).text
}

function newRecord(context: string, { cpus, memory, name, emulate = false, kernel }: RunOptions): VmRecord {
  return {
    ...{ version: 1, name: name ?? vmNameFor(context), context },
    ...{ cpus, memoryMiB: memory, isEmulated: emulate },
    // Store an absolute path, since the VM may be restarted from another directory.
    ...(kernel === undefined ? {} : { kernel: resolve(kernel) }),
  }
}

interface BootOptions {
  readonly image: BaseImage
  readonly diskGiB: number
  readonly userData: string
}

async function boot(deps: CliDeps, vm: Vm, { image, diskGiB, userData }: BootOptions): Promise<void> {
  await createDisk(deps, vm, image, diskGiB)
  await createSeed(deps, vm, { userData })
  await startVm(deps, vm)
}

/** Claims the machine that shows the PIN and completes the mutual PIN proof. */
async function connect({ random, clock, signal }: CliDeps, api: ApiClient, pin: Pin): Promise<ClaimedMachine> {
  const claimed = await claimMachine({ api, pin, random, clock, signal })
  try {
    await claimed.connect()
    return claimed
  } catch (error) {
    await claimed.close()
    throw error
  }
}

/** Runs `task` and deletes the VM if it fails, since an unpaired VM is useless. */
async function deleteVmOnFailure<T>(deps: CliDeps, vm: Vm, task: () => Promise<T>): Promise<T> {
  try {
    return await task()
  } catch (error) {
    // Use a fresh signal so that cleanup also runs after Ctrl-C.
    await stopVm({ ...deps, signal: new AbortController().signal }, vm, true)
    await removeVm(vm)
    throw error
  }
}
