import { plainScriptOf } from '@muster/contexts/bootstrap/launch-script.ts'
import type {
  CreateRequest,
  Flavor,
  Instance,
  InstanceFailure,
  InstanceState,
  InstanceTags,
} from '../../cloud/cloud.ts'
import { CloudError, sanitizeCloudMessage } from '../../cloud/cloud-error.ts'
import { isInstanceName, isVolumeName } from '../../cloud/instance-name.ts'
import { devicesFor, type GpuDevice } from '../settings/gpu-settings.ts'
import { failureOf } from './opennebula-error.ts'
import type { OpennebulaSettings } from './opennebula-settings.ts'
import { childAt, numberAt, textAt, type XmlElement } from './xml.ts'

const PENDING = 1
const ACTIVE = 3
const DONE = 6

/** Maps VM states other than ACTIVE, PENDING and DONE. HOLD and CLONING precede the first boot. */
const STATES: Readonly<Record<number, InstanceState>> = {
  0: 'starting',
  2: 'starting',
  4: 'stopped',
  5: 'stopped',
  7: 'failed',
  8: 'stopped',
  9: 'stopped',
  10: 'starting',
  11: 'failed',
}

/**
 * The LCM states of an ACTIVE VM, numbered as in `enum LcmState` of OpenNebula's `include/VirtualMachine.h`. All
 * unlisted ones are operations on a running VM.
 */
const LCM_STATES: readonly (readonly [InstanceState, readonly number[]])[] = [
  // LCM_INIT, CLEANUP_RESUBMIT, and the PROLOG and BOOT states of a first boot or a resume.
  ['starting', [0, 1, 2, 9, 15, 19, 20, 21, 22, 31, 32]],
  // The SAVE, SHUTDOWN and EPILOG states of a stop, suspend, power-off or undeploy.
  ['stopping', [5, 6, 10, 18, 29, 30]],
  // Operations on a VM that is not running. It cannot be resumed until they end.
  ['stopping', [27, 28, 33, 34, 43, 45, 51, 52, 53, 54, 55, 56, 63, 64, 65, 67, 68, 70, 71]],
  // EPILOG, SHUTDOWN and CLEANUP_DELETE.
  ['ending', [11, 12, 23]],
  // UNKNOWN and PROLOG_MIGRATE_UNKNOWN.
  ['unknown', [16, 60]],
  // All states that end in _FAILURE.
  ['failed', [36, 37, 38, 39, 40, 41, 42, 44, 46, 47, 48, 49, 50, 61]],
]

/** An instance with the last error that OpenNebula has recorded for it, in whatever state it is now. */
export interface OpennebulaInstance extends Instance {
  readonly lastError: string | undefined
  /** The images of the volumes whose changes are saved only when the VM releases them in an orderly way. */
  readonly unsavedVolumes: readonly string[]
}

/** Whether a disk, or the template of a datastore, works on a copy of a persistent image rather than on the image. */
export function usesCopy(element: XmlElement | undefined): boolean {
  return textAt(element, 'LN_TARGET')?.toUpperCase() === 'SYSTEM'
}

/** Converts a VM to an instance, or returns undefined if it is gone. @throws {CloudError} unavailable */
export function instanceOf(vm: XmlElement): OpennebulaInstance | undefined {
  const id = textAt(vm, 'ID')
  const state = numberAt(vm, 'STATE')
  if (id === undefined || state === undefined) {
    throw new CloudError('unavailable', `The cloud returned a <${vm.name}> without an ID or state`)
  }
  if (state === DONE) return undefined
  const error = textAt(vm, 'USER_TEMPLATE', 'ERROR')
  const seconds = numberAt(vm, 'STIME')
  return {
    id,
    tags: tagsOf(vm),
    ...stateOf(vm, state),
    lastError: error === undefined ? undefined : sanitizeCloudMessage(error),
    unsavedVolumes: (childAt(vm, 'TEMPLATE')?.children ?? [])
      .filter((disk) => disk.name === 'DISK' && isVolumeName(textAt(disk, 'IMAGE') ?? '') && usesCopy(disk))
      .map((disk) => textAt(disk, 'IMAGE_ID') ?? ''),
    addresses: addressesOf(vm),
    createdAt: seconds === undefined ? undefined : seconds * 1000,
  }
}

function tagsOf(vm: XmlElement): InstanceTags | undefined {
  const name = textAt(vm, 'USER_TEMPLATE', 'MUSTER_NAME')
  const agent = textAt(vm, 'USER_TEMPLATE', 'MUSTER_AGENT')
  return name === undefined || agent === undefined || !isInstanceName(name) ? undefined : { name, agent }
}

function stateOf(vm: XmlElement, state: number): Pick<Instance, 'state' | 'failure'> {
  const schedulerMessage = textAt(vm, 'USER_TEMPLATE', 'SCHED_MESSAGE')
  if (state === PENDING) {
    // A scheduler message means that no host has capacity. The VM would stay pending indefinitely.
    const failure: InstanceFailure = { code: 'capacity', message: sanitizeCloudMessage(schedulerMessage ?? '') }
    return schedulerMessage === undefined ? { state: 'starting', failure: undefined } : { state: 'failed', failure }
  }
  const lcmState = numberAt(vm, 'LCM_STATE') ?? 0
  const [activeState = 'running'] = LCM_STATES.find(([, numbers]) => numbers.includes(lcmState)) ?? []
  const instanceState = state === ACTIVE ? activeState : STATES[state]
  const failure = instanceState === 'failed' ? failureOf(textAt(vm, 'USER_TEMPLATE', 'ERROR')) : undefined
  return { state: instanceState ?? 'unknown', failure }
}

function addressesOf(vm: XmlElement): readonly string[] {
  const nics = childAt(vm, 'TEMPLATE')?.children.filter(({ name }) => name === 'NIC') ?? []
  return nics.flatMap((nic) => ['IP', 'IP6_GLOBAL', 'IP6', 'EXTERNAL_IP'].flatMap((name) => textAt(nic, name) ?? []))
}

/**
 * Builds the attributes to merge into the VM template, in OpenNebula's syntax. Each replaces all template attributes
 * with the same name, including CONTEXT and, if networks are configured, the NICs.
 */
export function extraTemplate(
  { tags, flavor, userData, isPublic }: Pick<CreateRequest, 'tags' | 'flavor' | 'userData' | 'isPublic'>,
  {
    sizes,
    gpu_devices,
    network,
    public_network,
  }: Pick<OpennebulaSettings, 'sizes' | 'gpu_devices' | 'network' | 'public_network'>,
): string {
  const size = sizes.find(({ id }) => id === flavor)
  if (size === undefined) {
    throw new CloudError('invalid', `There is no size ${flavor}`, { hint: 'Add it to the "sizes" setting.' })
  }
  const script = plainScriptOf(userData.reveal())
  // No SET_HOSTNAME: one-context would apply it at every boot, and so undo the name that the cluster gives the machine.
  const context = {
    NETWORK: 'YES',
    USER_DATA: Buffer.from(userData.reveal()).toString('base64'),
    USERDATA_ENCODING: 'base64',
    // OpenNebula's own images have one-context instead of cloud-init. It runs this script at every boot.
    ...(script === undefined ? {} : { START_SCRIPT_BASE64: Buffer.from(script).toString('base64') }),
  }
  const networks = [network, isPublic ? public_network : undefined].filter((id) => id !== undefined)
  return [
    attribute('CPU', String(size.cpus)),
    attribute('VCPU', String(size.cpus)),
    attribute('MEMORY', String(size.memoryMiB)),
    attribute('MUSTER_NAME', tags.name),
    attribute('MUSTER_AGENT', tags.agent),
    vector('CONTEXT', context),
    ...pciDevices(size, gpu_devices),
    // The default route must be that of the public network, or responses to the outside would take the wrong way.
    ...networks.map((id, index) =>
      vector('NIC', { NETWORK_ID: id, ...(index < networks.length - 1 && { METRIC: '1000' }) }),
    ),
  ].join('\n')
}

function pciDevices({ name, gpus }: Flavor, devices: readonly GpuDevice[]): readonly string[] {
  if (gpus === undefined) return []
  const [VENDOR, DEVICE] = devicesFor(gpus, devices)[0]?.id.split(':') ?? []
  if (VENDOR === undefined || DEVICE === undefined)
    throw new CloudError('invalid', `The setting "gpu_devices" lists no GPU for the size ${name}`)
  return Array.from({ length: gpus.count }, () => vector('PCI', { VENDOR, DEVICE }))
}

/** Formats an attribute with several parts, in OpenNebula's template syntax. */
export function vector(name: string, values: Readonly<Record<string, string>>): string {
  const pairs = Object.entries(values).map(([key, value]) => attribute(key, value))
  return `${name}=[${pairs.join(',')}]`
}

/** Formats an attribute. */
export function attribute(name: string, value: string): string {
  return `${name}="${value.replaceAll('"', '\\"')}"`
}
