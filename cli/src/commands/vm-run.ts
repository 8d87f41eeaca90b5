import { cpus as processors } from 'node:os'
import { resolve } from 'node:path'
import { renderUserData } from '@muster/contexts/bootstrap/user-data.ts'
import type { ApiClient } from '@muster/protocol/api/client.ts'
import { type ClaimedMachine, claimMachine } from '@muster/protocol/pairing/claimant.ts'
import { type Pin, parsePin } from '@muster/protocol/pairing/pin.ts'
import { DEFAULT_CHANNEL } from '@muster/protocol/wire/release-manifest.ts'
import type { ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { applyToMachine, reportApply } from '../apply-to-machine.ts'
import type { CommandHost } from '../command-host.ts'
import { fillInRequired, type ParameterOptions, withParameterOptions } from '../context-parameters.ts'
import { readProposal } from '../machine-context.ts'
import { openOwnerClient } from '../owner-client.ts'
import { openServer } from '../server.ts'
import { chooseRelease, isLoopback } from '../user-data.ts'
import { type BaseImage, createDisk, createSeed, openImage } from '../vm/disks.ts'
import { integerOption } from '../vm/integer-option.ts'
import { HOST_ADDRESS, startVm, stopVm } from '../vm/run-vm.ts'
import { createVmFolder, removeVm, type Vm, type VmRecord, vmNameFor, writeVm } from '../vm/vm-folder.ts'
import { wayIn } from '../vm/vm-words.ts'
import { waitForPin } from '../vm/wait-for-pin.ts'
import type { CliWorld } from '../world.ts'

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

The image is any for clouds with cloud-init, for x86-64; it is not changed. The machine installs the agent from the
coordinator, and is paired with this account. It goes on when this command has ended: see "muster vm list".`

/** `muster vm run` */
export function addVmRun(parent: Command, host: CommandHost): void {
  const command = withParameterOptions(parent.command('run'))
    .description('start a virtual machine on this computer, and apply a context there')
    .argument('<context>', 'NAME, or NAME@VERSION; OWNER/NAME of somebody else')
    .requiredOption('--image <file>', 'image of a disk to start from')
    .option('--name <name>', 'name of the machine (default: that of the context)')
    .option('--cpus <number>', 'processors', integerOption(1, 256), Math.min(2, processors().length))
    .option('--memory <MiB>', 'memory', integerOption(256, 1_048_576), 2048)
    .option('--disk <GiB>', 'size of its disk, of which only what is written takes room', integerOption(1, 65_536), 20)
    .option('--emulate', 'do without the help of the processor, for computers on which that does not work')
    .option('--kernel <file>', 'kernel of an image without a boot loader')
    .option('--channel <name>', 'channel of the agent to install', DEFAULT_CHANNEL)
    .option('--coordinator <url>', 'where the machine finds the coordinator (default: as the coordinator says)')
    .option('--passphrase-file <file>', 'passphrase of a sealed context, in the first line of a file')
    .option('-y, --yes', 'do not ask: what the plan says is wanted')
    .addHelpText('after', EXAMPLES)
  command.action((context: string, options: RunOptions) => host.run(command, (world) => run(world, context, options)))
}

async function run(world: CliWorld, context: string, options: RunOptions): Promise<ExitCode> {
  // All that can go wrong without a machine comes before it.
  const api = await openServer(world)
  const proposal = await fillInRequired(world, await readProposal(world, api, { ...options, context }))
  const client = await openOwnerClient(world, api)
  const userData = await makeUserData(world, options)
  const image = await openImage(world, options.image)
  const vm = await createVmFolder(world, newRecord(context, options))
  const claimed = await orRemove(world, vm, async () => {
    await boot(world, vm, { image, diskGiB: options.disk, userData })
    return await connect(world, api, parsePin(await waitForPin(world, vm)))
  })
  const { terminal } = world
  try {
    const owned = await claimed.introduce(client)
    const { name } = vm.record
    await writeVm({ ...vm, record: { ...vm.record, server: api.baseUrl, machineId: owned.machineId } })
    terminal.note(`Connected: ${name} is one of your machines.\n${wayIn(vm)}\n`)
    const work = { machine: { id: owned.machineId, name }, proposal, isAsked: options.yes !== true }
    return reportApply(world, work, await applyToMachine(world, owned, work))
  } finally {
    await claimed.close()
  }
}

/** For an image without the agent; a machine of this computer reaches what listens on its loopback at another address. */
async function makeUserData(world: CliWorld, { channel, coordinator }: RunOptions): Promise<string> {
  const wish = { channel, ...(coordinator === undefined ? {} : { coordinator }) }
  const { release, releaseKeys, coordinatorUrl } = await chooseRelease(world, wish)
  const url = new URL(coordinatorUrl)
  if (isLoopback(coordinatorUrl)) url.hostname = HOST_ADDRESS
  return renderUserData({ coordinatorUrl: url.href, release, releaseKeys, format: 'cloud-config' }).text
}

function newRecord(context: string, { cpus, memory, name, emulate = false, kernel }: RunOptions): VmRecord {
  return {
    ...{ version: 1, name: name ?? vmNameFor(context), context },
    ...{ cpus, memoryMiB: memory, isEmulated: emulate },
    // It is started again from other folders.
    ...(kernel === undefined ? {} : { kernel: resolve(kernel) }),
  }
}

interface BootWish {
  readonly image: BaseImage
  readonly diskGiB: number
  readonly userData: string
}

async function boot(world: CliWorld, vm: Vm, { image, diskGiB, userData }: BootWish): Promise<void> {
  await createDisk(world, vm, image, diskGiB)
  await createSeed(world, vm, { userData })
  await startVm(world, vm)
}

/** Claims the machine that shows a PIN, and proves it to each other. */
async function connect({ random, clock, signal }: CliWorld, api: ApiClient, pin: Pin): Promise<ClaimedMachine> {
  const claimed = await claimMachine({ api, pin, random, clock, signal })
  try {
    await claimed.connect()
    return claimed
  } catch (error) {
    await claimed.close()
    throw error
  }
}

/** Removes a machine that does not come so far that it can be paired: it is of no use. */
async function orRemove<T>(world: CliWorld, vm: Vm, task: () => Promise<T>): Promise<T> {
  try {
    return await task()
  } catch (error) {
    // Also after Ctrl-C.
    await stopVm({ ...world, signal: new AbortController().signal }, vm, true)
    await removeVm(vm)
    throw error
  }
}
